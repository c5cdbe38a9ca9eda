// Package store keeps the versions of a program on a host without Kubernetes, and records which one is committed.
//
// It writes the part of a pod's store that a launcher reads; see api/hotupgrade_api/store_records.py:
//
//	blobs/SHA256/NAME   a verified file. Its name has its digest, so a running file is never overwritten
//	current             the record of the committed revision. It is replaced by rename
//
// Each change is complete on the disk or not visible at all, so its process may be killed at any time.
package store

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

const (
	blobsFolder     = "blobs"
	currentFile     = "current"
	temporaryPrefix = ".partial-"
	abandonedAfter  = time.Hour // without a write to a temporary file; another process may be writing a younger one
	revisionLength  = 16
)

// A Store is a folder that only trusted users can write to.
type Store struct{ Root string }

// Open creates the folder if it is missing. It refuses one that other users can write to.
func Open(root string) (Store, error) {
	root, err := filepath.Abs(root)
	if err == nil {
		err = createOrCheck(root)
	}
	if err != nil {
		return Store{}, fmt.Errorf("cannot use %s as the store: %w", root, err)
	}
	return Store{root}, nil
}

// CheckDigest returns an error unless text is a SHA-256 in hexadecimal.
func CheckDigest(text string) error {
	if raw, err := hex.DecodeString(text); err != nil || len(raw) != sha256.Size {
		return fmt.Errorf("%.80q is not %d hexadecimal digits", text, 2*sha256.Size)
	}
	return nil
}

// Revision returns the revision ID of a file with the digest.
func Revision(digest string) string {
	return strings.ToLower(digest[:min(revisionLength, len(digest))])
}

// Stage copies content into the store, and returns the path of the file, whose last part is name. If the store has that
// file intact, content is not read. If content has another digest, the error wraps artifact.ErrVerification.
func (s Store) Stage(content io.Reader, digest, name string) (string, error) {
	if err := CheckDigest(digest); err != nil {
		return "", fmt.Errorf("cannot stage %s: %w", name, err)
	}
	digest = strings.ToLower(digest)
	path := filepath.Join(s.Root, blobsFolder, digest, filepath.Base(name))
	if file, err := artifact.OpenVerified(path, digest); err == nil {
		return path, file.Close()
	}
	err := s.replace(path, 0o755, func(file io.Writer) error {
		hash := sha256.New()
		_, err := io.Copy(io.MultiWriter(file, hash), content)
		if got := hex.EncodeToString(hash.Sum(nil)); err == nil && got != digest {
			err = fmt.Errorf("%w: its sha256 is %s, not %s", artifact.ErrVerification, got, digest)
		}
		return err
	})
	if err != nil {
		return "", fmt.Errorf("cannot stage %s: %w", name, err)
	}
	return path, nil
}

// Find returns the path of a staged file with the digest, or "".
func (s Store) Find(digest string) string {
	folder := filepath.Join(s.Root, blobsFolder, strings.ToLower(digest))
	if files, _ := os.ReadDir(folder); len(files) > 0 && CheckDigest(digest) == nil {
		return filepath.Join(folder, files[0].Name())
	}
	return ""
}

// Commit makes the record the one that a launcher starts from now on. Its Program.File is a path that Stage returned.
// With nil, a launcher starts the program of its own command.
func (s Store) Commit(record *protocol.RevisionRecord) (err error) {
	path := filepath.Join(s.Root, currentFile)
	if record == nil {
		if err = os.Remove(path); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		err = errors.Join(err, syncFolder(s.Root))
	} else {
		stored := *record
		stored.V = protocol.Version
		if stored.Program.File, err = filepath.Rel(s.Root, record.Program.File); err == nil {
			err = s.replace(path, 0o644, func(file io.Writer) error { return json.NewEncoder(file).Encode(stored) })
		}
	}
	if err != nil {
		return fmt.Errorf("cannot commit the version: %w", err)
	}
	return nil
}

// Current returns the committed record with an absolute Program.File, or nil if there is none.
func (s Store) Current() (*protocol.RevisionRecord, error) {
	record, err := artifact.ReadCurrent(s.Root)
	if record != nil {
		record.Program.File = filepath.Join(s.Root, record.Program.File)
	}
	return record, err
}

// Prune removes all versions but the committed one and those with the given digests. A file that Windows keeps locked
// stays until a later call.
func (s Store) Prune(inUse []string, now time.Time) {
	current, err := s.Current()
	if err != nil {
		return
	}
	if current != nil {
		inUse = append(slices.Clone(inUse), current.Program.SHA256)
	}
	blobs, _ := os.ReadDir(filepath.Join(s.Root, blobsFolder))
	for _, blob := range blobs {
		isUsed := slices.ContainsFunc(inUse, func(digest string) bool { return strings.EqualFold(digest, blob.Name()) })
		if !isUsed && CheckDigest(blob.Name()) == nil {
			removeFolder(filepath.Join(s.Root, blobsFolder, blob.Name()))
		}
	}
	entries, _ := os.ReadDir(s.Root)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && strings.HasPrefix(entry.Name(), temporaryPrefix) && now.Sub(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(s.Root, entry.Name()))
		}
	}
}

// PruneAlone is Prune for the only process that writes to the store. It also removes young temporary files.
func (s Store) PruneAlone(inUse []string) { s.Prune(inUse, time.Now().Add(2*abandonedAfter)) }

// Discard removes a store in which nothing is committed, and which no other process writes to.
func (s Store) Discard() {
	s.PruneAlone(nil)
	_ = os.Remove(filepath.Join(s.Root, blobsFolder))
	_ = os.Remove(s.Root)
}

// removeFolder removes a folder of files. os.RemoveAll needs a call that Wine 8 does not have.
func removeFolder(folder string) {
	files, _ := os.ReadDir(folder)
	for _, file := range files {
		_ = os.Remove(filepath.Join(folder, file.Name()))
	}
	_ = os.Remove(folder)
}

// replace writes a temporary file, and renames it to path when all of it is on the disk.
func (s Store) replace(path string, mode fs.FileMode, write func(io.Writer) error) error {
	file, err := os.CreateTemp(s.Root, temporaryPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if err = write(file); err == nil {
		err = errors.Join(os.Chmod(file.Name(), mode), file.Sync())
	}
	err = errors.Join(err, file.Close())
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err == nil {
		err = rename(file.Name(), path)
	}
	for folder := path; err == nil && folder != s.Root; {
		folder = filepath.Dir(folder)
		err = syncFolder(folder)
	}
	return err
}

// StageFile copies the record's file to the store, under the name of original. It returns the record of the copy, which
// is bound to original: when that file changes, as after an installation by other means, the version no longer applies.
func (s Store) StageFile(record protocol.RevisionRecord, original string) (protocol.RevisionRecord, error) {
	if artifact.IsFolder(record.Program.File) {
		return record, fmt.Errorf("cannot stage %s: it is a folder, and a version must be one file", record.Program.File)
	}
	source, err := os.Open(record.Program.File)
	if err != nil {
		return record, fmt.Errorf("cannot open the artifact: %w", err)
	}
	defer source.Close()
	record.Program.SHA256 = strings.ToLower(record.Program.SHA256)
	if record.Base.SHA256, err = artifact.DigestOfPath(original); err == nil {
		record.Program.File, err = s.Stage(source, record.Program.SHA256, filepath.Base(original))
	}
	return record, err
}

// Intact returns the committed record, or nil if there is none. It returns nil and the reason if the record's file is
// damaged, or if the file that it replaces has changed. original returns the path of that for Program.Replaces.
func (s Store) Intact(original func(replaces string) (string, error)) (*protocol.RevisionRecord, error) {
	record, err := s.Current()
	if record == nil {
		return nil, err
	}
	path, err := original(record.Program.Replaces)
	if err != nil {
		return nil, err
	}
	digest, err := artifact.DigestOfPath(path)
	if err != nil {
		return nil, err
	}
	if digest != record.Base.SHA256 {
		return nil, fmt.Errorf("%s has changed since revision %s was committed", path, record.Revision)
	}
	file, err := artifact.OpenVerified(record.Program.File, record.Program.SHA256)
	if err != nil {
		return nil, err
	}
	return record, file.Close()
}
