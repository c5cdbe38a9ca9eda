package service

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/svc/eventlog"
	"golang.org/x/sys/windows/svc/mgr"

	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/kernel/access"
)

const (
	// Windows' default for a service. In addition, the account may query and start it, as it does after a repair.
	serviceAccess = "D:(A;;CCLCSWRPWPDTLOCRRC;;;SY)(A;;CCDCLCSWRPWPDTLOCRSDRCWDWO;;;BA)(A;;CCLCSWLOCRRC;;;IU)(A;;CCLCSWLOCRRC;;;SU)(A;;CCLCRP;;;%v)"
	// It does not have the installing user, whom the service would not trust.
	storeAccess = "O:BAD:P(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)(A;OICI;FA;;;%v)"
)

// install removes what it has created if a step fails.
func install(p plan) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	s, err := create(p, self)
	if err != nil {
		return explain(err)
	}
	defer s.Close()
	if err := configure(s, p, self); err != nil {
		_ = eventlog.Remove(ownName(p.name))
		return errors.Join(err, s.Delete())
	}
	warnOfOpenFolders(p.account, filepath.Dir(self), filepath.Dir(p.config.Argv[0]))
	fmt.Printf("installed %s with the account %s and the store %s; `service start %[1]s` starts it\n", p.name, p.account.name, p.config.Store)
	fmt.Println("allow the ports in the firewall: the launcher listens on them, so a rule for the server's program does not apply")
	return nil
}

func create(p plan, self string) (*mgr.Service, error) {
	manager, err := connect(windows.SC_MANAGER_CREATE_SERVICE)
	if err != nil {
		return nil, err
	}
	defer manager.Disconnect()
	c := mgr.Config{
		StartType: mgr.StartAutomatic, ErrorControl: mgr.ErrorNormal, DisplayName: p.name,
		Description:      filepath.Base(p.config.Argv[0]) + ", run by hotupgrade-launcher",
		ServiceStartName: p.account.name, Password: p.account.password,
	}
	if p.start == "manual" {
		c.StartType = mgr.StartManual
	}
	return manager.CreateService(p.name, self, c, "service", runVerb, p.name)
}

func configure(s *mgr.Service, p plan, self string) error {
	for _, step := range []struct {
		what string
		do   func() error
	}{
		{"save its settings", func() error { return p.settings.save(p.name, p.account) }},
		{"set its recovery actions", func() error { return setRecovery(s, self) }},
		{"count an exit status as a failure", func() error { return s.SetRecoveryActionsOnNonCrashFailures(true) }},
		{"delay its start", func() error {
			if p.start != "delayed" {
				return nil
			}
			return setNumber(s, windows.SERVICE_CONFIG_DELAYED_AUTO_START_INFO, 1)
		}},
		{"let its account start it", func() error { return allowStart(s, p.account) }},
		{"give it time to drain at a shutdown", func() error {
			return setNumber(s, windows.SERVICE_CONFIG_PRESHUTDOWN_INFO, uint32(stopTime(p.config).Milliseconds()))
		}},
		{"register it with the Event Log", func() error { return registerEvents(p.name) }},
		{"use " + p.config.Store + " as the store", func() error { return createStore(p.config.Store, p.account) }},
	} {
		if err := step.do(); errors.Is(err, windows.ERROR_INVALID_LEVEL) { // as under Wine
			fmt.Printf("warning: cannot %s: this service manager has no such setting\n", step.what)
		} else if err != nil {
			return fmt.Errorf("cannot %s: %w", step.what, err)
		}
	}
	return nil
}

// setNumber changes a setting whose structure has only one field.
func setNumber(s *mgr.Service, setting, value uint32) error {
	return windows.ChangeServiceConfig2(s.Handle, setting, (*byte)(unsafe.Pointer(&value)))
}

func allowStart(s *mgr.Service, a account) error {
	descriptor, err := a.descriptor(serviceAccess)
	if err != nil {
		return err
	}
	list, _, err := descriptor.DACL()
	if err != nil {
		return err
	}
	return windows.SetSecurityInfo(s.Handle, windows.SE_SERVICE, windows.DACL_SECURITY_INFORMATION, nil, nil, list, nil)
}

// createStore only checks a store that exists. The account may have put links there, through which a new access list
// would reach other files.
func createStore(root string, a account) error {
	var missing []string
	for folder := root; !slices.Contains(missing, folder); folder = filepath.Dir(folder) {
		if _, err := os.Lstat(folder); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, folder)
	}
	err := store.CreateFor(root, a.sid)
	if err == nil && len(missing) == 0 {
		fmt.Printf("the store exists, and keeps its versions and its access list; %s must be able to write there\n", a.name)
	} else if err == nil {
		err = handOver(root, a)
	}
	if err != nil {
		for _, folder := range missing {
			_ = os.Remove(folder)
		}
	}
	return err
}

func handOver(root string, a account) error {
	descriptor, err := a.descriptor(storeAccess)
	if err != nil {
		return err
	}
	owner, _, ownerErr := descriptor.Owner()
	list, _, err := descriptor.DACL()
	err = errors.Join(err, ownerErr)
	if err != nil {
		return err
	}
	const parts = windows.OWNER_SECURITY_INFORMATION | windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
	return windows.SetNamedSecurityInfo(root, windows.SE_FILE_OBJECT, parts, owner, nil, list, nil)
}

// warnOfOpenFolders is needed because all users can change a new folder in C:\.
func warnOfOpenFolders(a account, folders ...string) {
	installer, err := serviceSID("TrustedInstaller") // owns Program Files
	for _, folder := range slices.Compact(folders) {
		if err == nil && access.CheckFolder(folder, a.sid, installer) != nil {
			fmt.Printf("warning: other accounts may be able to change %s, and so to run their code as %s; Program Files is safer\n", folder, a.name)
		}
	}
}

func uninstall(name string) error {
	s, err := open(name, windows.SERVICE_STOP|windows.DELETE)
	if err != nil {
		return err
	}
	defer s.Close()
	_, c, loadErr := load(name) // an install that was killed may have left no settings
	if err := s.stop(stopTime(c)); err != nil {
		return err
	}
	if err := s.Delete(); err != nil {
		return explain(err)
	}
	_ = eventlog.Remove(ownName(name))
	fmt.Println("uninstalled", name)
	if loadErr == nil {
		fmt.Printf("the program stays, and so do the versions and the log in %s\n", c.Store)
	}
	return nil
}
