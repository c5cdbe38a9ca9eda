package succession

import "golang.org/x/sys/unix"

// FileID identifies a file independently of its name.
type FileID struct{ Device, Inode uint64 }

// FileAt returns the ID of the file at path.
func FileAt(path string) (FileID, error) {
	var stat unix.Stat_t
	err := unix.Stat(path, &stat)
	return FileID{stat.Dev, stat.Ino}, err
}
