package imagecopy

import (
	"archive/tar"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/workcopy"
)

type inode struct{ device, number uint64 }

// archive writes the folder's contents as a tar archive. It depends on the image alone, so every pod gets the same. It sets
// the result's Volumes and Writable. followed: as in Options.
func archive(folder string, to io.Writer, result *protocol.ImageCopy, followed bool) error {
	writer := tar.NewWriter(to)
	names := map[inode]string{} // of files with several links
	top, err := os.Stat(folder)
	if err != nil {
		return err
	}
	groups, err := os.Getgroups()
	if err != nil {
		return err
	}
	app := user{os.Geteuid(), append(groups, os.Getegid())}
	result.Writable = followed && (app.id == 0 || app.writes(top))
	result.Volumes, err = walk(folder, func(name string, info fs.FileInfo) error {
		if followed && checkReadable(name, info) != nil {
			return skip(info.IsDir())
		}
		header, err := headerOf(folder, name, info, names)
		if err != nil {
			return err
		}
		if followed && header.Typeflag != tar.TypeSymlink {
			if header.Mode &^= int64(workcopy.Writable); app.writes(info) {
				header.Mode |= int64(workcopy.Writable)
				result.Writable = true
			}
		}
		if err := writer.WriteHeader(header); err != nil || header.Typeflag != tar.TypeReg {
			return err
		}
		return copyFile(name, writer)
	})
	if err != nil {
		return err
	}
	return writer.Close()
}

type user struct {
	id     int
	groups []int
}

// writes says whether the user may write to the entry; access(2) would only tell that this container's files are
// read-only. Root may write to all. For it, this says whether a user may to which it changes.
func (u user) writes(info fs.FileInfo) bool {
	owner, mode := info.Sys().(*syscall.Stat_t), info.Mode()
	switch {
	case u.id == 0:
		return owner.Uid != 0 || mode&0o002 != 0 || owner.Gid != 0 && mode&0o020 != 0
	case int(owner.Uid) == u.id:
		return mode&0o200 != 0
	case slices.Contains(u.groups, int(owner.Gid)):
		return mode&0o020 != 0
	}
	return mode&0o002 != 0
}

// headerOf leaves out the owner and the set-ID bits: they have no effect in the store. Python's compiled modules are valid
// for a source file of the same time, in whole seconds.
func headerOf(folder, name string, info fs.FileInfo, names map[inode]string) (*tar.Header, error) {
	relative, err := filepath.Rel(folder, name)
	if err != nil {
		return nil, err
	}
	header := &tar.Header{
		Name: relative, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime().Truncate(time.Second), Typeflag: tar.TypeReg,
	}
	switch {
	case info.IsDir():
		header.Typeflag, header.Name = tar.TypeDir, relative+"/"
		return header, nil
	case info.Mode()&fs.ModeSymlink != 0:
		header.Typeflag = tar.TypeSymlink
		header.Linkname, err = os.Readlink(name)
		return header, err
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Nlink > 1 {
		file := inode{uint64(stat.Dev), stat.Ino}
		if first, known := names[file]; known {
			header.Typeflag, header.Linkname = tar.TypeLink, first
			return header, nil
		}
		names[file] = relative
	}
	header.Size = info.Size()
	return header, nil
}
