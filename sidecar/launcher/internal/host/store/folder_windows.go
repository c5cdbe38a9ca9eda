package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/windows"

	"hotupgrade.io/launcher/internal/kernel/access"
)

const (
	renameTries = 20
	renamePause = 100 * time.Millisecond
)

func createOrCheck(root string) error { return CreateFor(root) }

// CreateFor creates the folder of a store that the given accounts may use besides the trusted ones, or checks an
// existing one.
func CreateFor(root string, accounts ...*windows.SID) error {
	attributes, err := access.OnlyTrusted(accounts...)
	path, pathErr := windows.UTF16PtrFromString(root)
	err = errors.Join(err, pathErr, os.MkdirAll(filepath.Dir(root), 0o755))
	if err != nil {
		return err
	}
	if err := windows.CreateDirectory(path, attributes); !errors.Is(err, windows.ERROR_ALREADY_EXISTS) {
		return err
	}
	return access.CheckFolder(root, accounts...)
}

// Pin keeps the store's folder open until the process exits, and checks it again. This prevents a user with write
// access to a parent folder from replacing it.
func (s Store) Pin() error {
	const shared = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE
	path, err := windows.UTF16PtrFromString(s.Root)
	if err == nil {
		_, err = windows.CreateFile(path, windows.GENERIC_READ, shared, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
	}
	if err == nil {
		err = access.CheckFolder(s.Root)
	}
	if err != nil {
		return fmt.Errorf("cannot use %s as the store: %w", s.Root, err)
	}
	return nil
}

// rename returns when the change is on the disk. It tries again while another process has one of the files open, as
// virus scanners do.
func rename(from, to string) error {
	source, sourceErr := windows.UTF16PtrFromString(from)
	target, targetErr := windows.UTF16PtrFromString(to)
	if err := errors.Join(sourceErr, targetErr); err != nil {
		return err
	}
	for try := 1; ; try++ {
		err := windows.MoveFileEx(source, target, windows.MOVEFILE_REPLACE_EXISTING|windows.MOVEFILE_WRITE_THROUGH)
		if err == nil {
			return nil
		}
		if isBusy := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED); !isBusy || try == renameTries {
			return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
		}
		time.Sleep(renamePause)
	}
}

// syncFolder does nothing: Windows has no such call, and rename writes through.
func syncFolder(string) error { return nil }
