package service

import (
	"encoding/json"
	"errors"
	"fmt"
	"unsafe"

	"golang.org/x/sys/windows"
	"golang.org/x/sys/windows/registry"

	"hotupgrade.io/launcher/internal/control/config"
)

const (
	settingsValue = "Settings"
	// The system and administrators may do everything, and the account may read. The parent's list lets all users read.
	settingsAccess = "D:P(A;;KA;;;SY)(A;;KA;;;BA)(A;;KR;;;%v)"
)

var createKey = windows.NewLazySystemDLL("advapi32.dll").NewProc("RegCreateKeyExW")

// settings are kept as JSON below the service's key in the registry, which Windows removes with the service. A later
// release must be able to read them.
type settings struct {
	Run           []string `json:"run"` // the arguments of `run`
	RepairCommand string   `json:"repairCommand,omitempty"`
	NotifyCommand string   `json:"notifyCommand,omitempty"`
	Webhook       string   `json:"webhook,omitempty"`
}

func settingsKey(name string) string {
	return `SYSTEM\CurrentControlSet\Services\` + name + `\Parameters`
}

func (s settings) config() (config.Config, error) {
	return config.Parse(s.Run, func(string) string { return "" })
}

// save creates the key together with its access list, which registry.CreateKey cannot. A handle that somebody opened
// before the list was set would keep its rights.
func (s settings) save(name string, reader account) error {
	text, textErr := json.Marshal(s)
	path, pathErr := windows.UTF16PtrFromString(settingsKey(name))
	descriptor, err := reader.descriptor(settingsAccess)
	err = errors.Join(err, textErr, pathErr)
	if err != nil {
		return err
	}
	attributes := windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: descriptor}
	var key registry.Key
	if code, _, _ := createKey.Call(uintptr(registry.LOCAL_MACHINE), uintptr(unsafe.Pointer(path)), 0, 0, 0, registry.SET_VALUE,
		uintptr(unsafe.Pointer(&attributes)), uintptr(unsafe.Pointer(&key)), 0); code != 0 {
		return windows.Errno(code)
	}
	defer key.Close()
	return key.SetStringValue(settingsValue, string(text))
}

// load returns a service's settings, and its options of `run`.
func load(name string) (s settings, c config.Config, err error) {
	var text string
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, settingsKey(name), registry.QUERY_VALUE)
	if err == nil {
		defer key.Close()
		text, _, err = key.GetStringValue(settingsValue)
	}
	if err == nil {
		err = json.Unmarshal([]byte(text), &s)
	}
	if err == nil {
		c, err = s.config()
	}
	if err != nil {
		return s, c, fmt.Errorf("cannot read its settings: %w", explain(err))
	}
	return s, c, nil
}
