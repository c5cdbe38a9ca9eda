package service

import (
	"bufio"
	"crypto/sha1"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf16"

	"golang.org/x/sys/windows"
)

const virtualDomain = `NT SERVICE\`

// An account is what a service runs as.
type account struct {
	name     string // as CreateService wants it
	sid      *windows.SID
	password string // "" for built-in, virtual and managed accounts
}

// builtIn has the names that the service manager takes in every language, and their SIDs.
var builtIn = map[string][2]string{
	"localsystem":    {"LocalSystem", "S-1-5-18"},
	"localservice":   {`NT AUTHORITY\LocalService`, "S-1-5-19"},
	"networkservice": {`NT AUTHORITY\NetworkService`, "S-1-5-20"},
}

// findAccount resolves --account. The default is the service's virtual account, which needs no password and no setup.
func findAccount(text, service string) (a account, err error) {
	known, isBuiltIn := builtIn[strings.TrimPrefix(strings.ToLower(text), `nt authority\`)]
	switch {
	case text == "" || strings.EqualFold(text, virtualDomain+service):
		a.name = virtualDomain + service
		a.sid, err = serviceSID(service)
	case isBuiltIn:
		a.name = known[0]
		a.sid, err = windows.StringToSid(known[1])
	default:
		a.name = text
		if !strings.ContainsAny(text, `\@`) {
			a.name = `.\` + text
		}
		a.sid, _, _, err = windows.LookupSID("", strings.TrimPrefix(text, `.\`))
	}
	if err != nil {
		return a, fmt.Errorf("cannot find the account %s: %w", a.name, err)
	}
	return a, nil
}

// serviceSID computes what `sc showsid` prints. Windows can look it up only while the service exists.
func serviceSID(service string) (*windows.SID, error) {
	hash := sha1.New()
	_ = binary.Write(hash, binary.LittleEndian, utf16.Encode([]rune(strings.ToUpper(service))))
	text := "S-1-5-80"
	for sum := hash.Sum(nil); len(sum) > 0; sum = sum[4:] {
		text += fmt.Sprint("-", binary.LittleEndian.Uint32(sum))
	}
	return windows.StringToSid(text)
}

// readPassword reads a line. A console does not show it.
func readPassword() (string, error) {
	var mode uint32
	if input := windows.Handle(os.Stdin.Fd()); windows.GetConsoleMode(input, &mode) == nil {
		_ = windows.SetConsoleMode(input, mode&^windows.ENABLE_ECHO_INPUT)
		defer windows.SetConsoleMode(input, mode)
		fmt.Fprint(os.Stderr, "Password: ")
		defer fmt.Fprintln(os.Stderr)
	}
	lines := bufio.NewScanner(os.Stdin)
	if !lines.Scan() || lines.Text() == "" {
		return "", errors.New("cannot take --password-stdin: the standard input has no password")
	}
	return lines.Text(), nil
}

// descriptor fills the account's SID into a security descriptor in the text format SDDL.
func (a account) descriptor(format string) (*windows.SECURITY_DESCRIPTOR, error) {
	return windows.SecurityDescriptorFromString(fmt.Sprintf(format, a.sid))
}
