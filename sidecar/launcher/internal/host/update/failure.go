package update

import (
	"context"
	"errors"
	"fmt"

	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

// An audit line has these reasons, besides those for which the launcher rolls back. Where the agent of a pod has the
// same failure, it has the same name. docs/hosts.md explains them.
const (
	reasonAudit         = "AuditFailed"
	reasonBusy          = string(protocol.CodeBusy)
	reasonDigest        = "DigestMismatch"
	reasonDownload      = "FetchFailed"
	reasonInterrupted   = "Interrupted"
	reasonLauncher      = "LauncherFailed"
	reasonNotHotCapable = string(protocol.RollbackNotHotCapable)
	reasonProbe         = string(protocol.RollbackProbeFailed)
	reasonRejected      = "Rejected"
	reasonStore         = "StoreFailed"
	reasonStoreFull     = "StoreFull"
	reasonTooLarge      = "ArtifactTooLarge"
)

// A failure is an error with a reason, which scripts can act on.
type failure struct{ reason, message string }

func (f *failure) Error() string { return f.reason + ": " + f.message }

func fail(reason, format string, args ...any) error {
	return &failure{reason, fmt.Sprintf(format, args...)}
}

var errOtherRun = fail(reasonBusy, "another update of this server is under way")

// storeFailure gives a reason to an error of a host. It returns nil for nil.
func storeFailure(err error) error {
	switch _, hasReason := errors.AsType[*failure](err); {
	case err == nil || hasReason:
		return err
	case errors.Is(err, artifact.ErrVerification):
		return fail(reasonDigest, "%v", err)
	case isDiskFull(err):
		return fail(reasonStoreFull, "%v", err)
	}
	return fail(reasonStore, "%v", err)
}

// explain returns the failure in err. An error without a reason comes from a command to the launcher.
func explain(ctx context.Context, err error) *failure {
	f, hasReason := errors.AsType[*failure](err)
	refusal, isRefusal := errors.AsType[*protocol.LauncherError](err)
	switch {
	case errors.Is(err, context.Canceled) || ctx.Err() != nil && hasReason && f.reason == reasonDownload:
		return &failure{reasonInterrupted, "the update was told to stop"}
	case hasReason:
		return f
	case isRefusal && refusal.Code == protocol.CodeBusy:
		return &failure{reasonBusy, err.Error()}
	}
	return &failure{reasonLauncher, err.Error()}
}
