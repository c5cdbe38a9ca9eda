package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

func createOrCheck(root string) error {
	if err := os.MkdirAll(root, 0o755); err != nil {
		return err
	}
	info, err := os.Stat(root)
	if err == nil && info.Mode()&0o002 != 0 {
		return fmt.Errorf("every user can write to it (mode %04o); it must be a folder of its own, with mode 0755", info.Mode()&fs.ModePerm)
	}
	return err
}

func rename(from, to string) error { return os.Rename(from, to) }

func syncFolder(name string) error {
	folder, err := os.Open(name)
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
