package program

import (
	"os"

	"hotupgrade.io/launcher/internal/image/podsettings"
	"hotupgrade.io/launcher/internal/kernel/environ"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/protocol"
)

// Configure returns the Configured of the version that follows s, the serving one. It returns an error if only a new pod
// would get what the pod's spec asks for.
func (s Spec) Configure(c *protocol.Configuration) ([]string, error) {
	if c == nil {
		return nil, nil
	}
	container := environ.ForApp(os.Environ(), nil)
	err := podsettings.CheckExpected(c, container, s.Configured)
	if err == nil && c.Settings != nil {
		var mounts []procfs.Mount
		if mounts, err = procfs.Mounts(); err == nil {
			err = podsettings.CheckRestart(c, container, mounts)
		}
	}
	var kept []string
	if c.Keep {
		if s.Program != nil && s.Program.Settings != nil {
			kept = environ.FromMap(s.Program.Settings.Values)
		}
		kept = environ.Override(kept, s.Configured)
	}
	return environ.Override(kept, environ.FromMap(c.Variables)), err
}
