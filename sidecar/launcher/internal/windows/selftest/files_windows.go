package selftest

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"strings"

	"hotupgrade.io/launcher/internal/control/cmdpipe"
	"hotupgrade.io/launcher/internal/host/store"
	"hotupgrade.io/launcher/internal/image/artifact"
	"hotupgrade.io/launcher/internal/kernel/access"
	"hotupgrade.io/launcher/internal/protocol"
)

// This file checks the store and the command pipe.

func accessLists(root string) error {
	if _, err := store.Open(root); err != nil {
		return err
	}
	return access.CheckFolder(root)
}

func stage(root, content string) (s store.Store, p protocol.Program, err error) {
	p.SHA256 = fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	if s, err = store.Open(root); err == nil {
		p.File, err = s.Stage(strings.NewReader(content), p.SHA256, "version")
	}
	return s, p, err
}

func lockedFile(root string) error {
	_, p, err := stage(root, "verified")
	if err != nil {
		return err
	}
	verified, err := artifact.OpenVerified(p.File, p.SHA256)
	if err != nil {
		return err
	}
	defer verified.Close()
	if os.WriteFile(p.File, nil, 0o600) == nil || os.Rename(p.File, p.File+".moved") == nil || os.Remove(p.File) == nil {
		return errors.New("it can be written, renamed or deleted while it is open")
	}
	return nil
}

func rename(root string) error {
	for _, content := range []string{"first", "second"} {
		s, p, err := stage(root, content)
		if err == nil {
			err = s.Commit(&protocol.RevisionRecord{Revision: store.Revision(p.SHA256), Program: p})
		}
		if err != nil {
			return err
		}
		if current, err := s.Current(); err != nil || current == nil || current.Program.SHA256 != p.SHA256 {
			return errors.Join(errors.New("the committed version is not read back"), err)
		}
	}
	return nil
}

func pipe() error {
	name := "selftest-" + rand.Text()
	listener, err := cmdpipe.Listen(name)
	if err != nil {
		return err
	}
	defer listener.Close()
	client, err := cmdpipe.Dial(name, checkTimeout)
	if err != nil {
		return err
	}
	defer client.Close()
	server, pid, err := listener.Accept()
	if err != nil {
		return err
	}
	defer server.Close()
	if int(pid) != os.Getpid() {
		return errors.New("it does not tell which process its client is")
	}
	return nil
}
