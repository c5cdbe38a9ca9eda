package store

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/protocol"
)

// This file binds a version to the file that it replaces. When that file changes, as after an installation by other means, the
// version no longer applies.

// StageFile copies the record's file to the store, under the name of original. It returns the record of the copy.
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

// Intact returns the committed record, or nil if there is none. It returns nil and the reason if the record's file is damaged, or
// if the file that it replaces has changed. original returns the path of that for Program.Replaces.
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
