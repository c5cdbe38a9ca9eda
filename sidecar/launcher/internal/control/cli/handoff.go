package cli

import (
	"flag"
	"time"

	"hotupgrade.io/launcher/internal/protocol"
)

// HandoffFlags defines the options with which one upgrade overrides those of `run`.
func HandoffFlags(flags *flag.FlagSet, h *protocol.LauncherHandoff) {
	flags.StringVar(&h.StopSignal, "stop-signal", "", "`SIGNAL`: as for run, whose value is the default")
	flags.Func("kept-connections", "`WHAT`: leave or move, as for run, whose value is the default", h.KeptConnections.Set)
	for name, field := range map[string]**float64{
		"ready-timeout": &h.ReadyTimeoutSeconds, "drain": &h.DrainSeconds,
		"lame-duck": &h.LameDuckSeconds, "rollback-window": &h.RollbackWindowSeconds,
	} {
		flags.Var(DurationFlag(0, func(d time.Duration) { seconds := d.Seconds(); *field = &seconds }), name, "`TIME`: as for run, whose value is the default")
	}
}
