// Package agentrestart makes a pod with a twin unready after the kubelet has restarted its app, as for a liveness probe.
//
// The agent's container has the readiness probe, which still counts as passed. After a crash, the kubelet reports the
// container's end, and a postStart hook delays the next report until the app is ready. But if the kubelet stops the
// container itself, it starts the next one without a report. The pod would stay in its Services until the probe has failed
// often enough. So the hook ends the agent's container: the probe of a new one begins as failed.
//
// The launcher, the hook and the supervisor use files beside the launcher's socket. They may run as different users, so
// none removes another container's file.
package agentrestart

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

const (
	stopFile    = "stopped"       // the last launcher got a stop signal
	requestFile = "agent.restart" // the hook waits for the end of the agent's container
	offerFile   = "agent.lock"    // the supervisor locks it while it would end on request

	// The kubelet delays a container's restart unless the one before is this old. The pod would be unready for that time.
	backOffReset = 10*time.Minute + 10*time.Second
	patience     = 3 * time.Second // for a request; an older one was left by a hook that was killed
	pause        = 50 * time.Millisecond
)

func beside(socket, name string) string { return filepath.Join(filepath.Dir(socket), name) }

// NoteStop records that the launcher got a stop signal while it ran the app.
func NoteStop(socket string) { _ = os.WriteFile(beside(socket, stopFile), nil, 0o444) }

// TakeStop reports whether the last launcher got a stop signal, and forgets that.
func TakeStop(socket string) bool { return os.Remove(beside(socket, stopFile)) == nil }

// Request asks the agent's container to end, and reports whether it has.
func Request(socket string) bool {
	offer, err := os.Open(beside(socket, offerFile))
	if err != nil {
		return false
	}
	defer offer.Close()
	request := beside(socket, requestFile)
	_ = os.Remove(request)
	if tryLock(offer) || os.WriteFile(request, nil, 0o444) != nil {
		return false
	}
	defer os.Remove(request)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(pause) {
		if tryLock(offer) {
			return true
		}
	}
	return false
}

func tryLock(file *os.File) bool { return unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil }

// Offer is the supervisor's part. The methods of a nil Offer do nothing.
type Offer struct {
	file    *os.File
	request string
	from    time.Time // when the kubelet would restart this container at once
}

// NewOffer returns nil if the file cannot be opened.
func NewOffer(socket string, now time.Time) *Offer {
	path, from := beside(socket, offerFile), now
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o444)
	if errors.Is(err, os.ErrExist) { // this container is a restart
		from = now.Add(backOffReset)
		// The app can write this folder, and a pipe there would keep the agent from starting.
		file, err = os.OpenFile(path, unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	}
	if err != nil {
		return nil
	}
	_ = file.Chmod(0o444) // whatever the umask is
	return &Offer{file: file, request: beside(socket, requestFile), from: from}
}

// IsRequested reports whether the container is to end now. The supervisor must call it several times within `patience`.
func (o *Offer) IsRequested(now time.Time) bool {
	if o == nil || now.Before(o.from) || !tryLock(o.file) {
		return false
	}
	request, err := os.Stat(o.request)
	return err == nil && now.Sub(request.ModTime()) < patience
}
