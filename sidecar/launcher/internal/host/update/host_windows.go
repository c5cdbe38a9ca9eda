package update

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/protocol"
)

// windowsHost only downloads, to a private temporary folder. The launcher copies the file to its store, commits at the
// promotion, and prunes.
type windowsHost struct {
	folder   string
	accounts []*windows.SID // that may use the folder, besides the trusted ones
	lock     windows.Handle
}

func openHost(socket string, pid int) (host, error) {
	sum := sha256.Sum256([]byte(strings.ToLower(cmdpipe.Path(socket))))
	name := fmt.Sprintf("hotupgrade-update-%x", sum[:8])
	// The lock is that the mutex exists. Windows removes it with the last handle, also after a kill.
	lock, err := windows.CreateMutex(nil, false, windows.StringToUTF16Ptr(`Global\`+name))
	if err == nil {
		return &windowsHost{filepath.Join(os.TempDir(), name), accountsOf(pid), lock}, nil
	}
	if lock != 0 {
		_ = windows.CloseHandle(lock)
	}
	if errors.Is(err, windows.ERROR_ALREADY_EXISTS) || errors.Is(err, windows.ERROR_ACCESS_DENIED) {
		return nil, errOtherRun
	}
	return nil, fail(reasonStore, "cannot lock out other updates: %v", err)
}

// accountsOf returns the account of a process, because a service may have one of its own. If that is hidden it returns
// none, and a launcher that cannot read the file says so.
func accountsOf(pid int) []*windows.SID {
	process, err := windows.OpenProcess(windows.PROCESS_QUERY_LIMITED_INFORMATION, false, uint32(pid))
	if err != nil {
		return nil
	}
	defer windows.CloseHandle(process)
	var token windows.Token
	if windows.OpenProcessToken(process, windows.TOKEN_QUERY, &token) != nil {
		return nil
	}
	defer token.Close()
	owner, err := token.GetTokenUser()
	if err != nil {
		return nil
	}
	return []*windows.SID{owner.User.Sid}
}

func (h *windowsHost) close() { _ = windows.CloseHandle(h.lock) }

func (h *windowsHost) stage(content io.Reader, v version, name string) (string, error) {
	if err := store.CreateFor(h.folder, h.accounts...); err != nil {
		return "", fmt.Errorf("cannot download to %s: %w", h.folder, err)
	}
	if v.replaces == "" && !strings.EqualFold(filepath.Ext(name), ".exe") {
		name += ".exe"
	}
	return store.Store{Root: h.folder}.Stage(content, v.digest, name)
}

func (*windowsHost) commit(*protocol.LauncherStatus, version, string) error { return nil }

func (*windowsHost) uncommit(*protocol.LauncherStatus) error { return nil }

func (*windowsHost) committed() string { return "" }

func (*windowsHost) isInstalled(s *protocol.LauncherStatus, v version) bool {
	return serving(s).SHA256 == v.digest
}

func (h *windowsHost) prune([]string) { store.Store{Root: h.folder}.Discard() }

func isDiskFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL)
}
