package pairing

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/netfd"
)

const (
	packetBytes  = 16 << 10
	packetFiles  = 253 // SCM_MAX_FD
	messageBytes = 64 << 20
)

// The first byte of a packet says whether its message ends with it.
const (
	morePackets byte = iota
	lastPacket
)

// A link is one end of the socket pair between two launchers. A message is JSON and descriptors, in as many packets as they
// need. One goroutine reads without the launcher's lock, so that a send never waits for the other launcher's lock.
//
// A link has no timeout. If it ended while both launchers run, both would steer.
type link struct {
	file *os.File
	raw  syscall.RawConn

	mu      sync.Mutex
	arrived sync.Cond
	inbox   []message
	ended   bool // no more messages arrive
}

// openLink uses a copy of the descriptor. It calls wake after each message, and at the link's end.
func openLink(attached int, wake func()) (*link, error) {
	domain, _ := unix.GetsockoptInt(attached, unix.SOL_SOCKET, unix.SO_DOMAIN)
	if style, _ := unix.GetsockoptInt(attached, unix.SOL_SOCKET, unix.SO_TYPE); domain != unix.AF_UNIX || style != unix.SOCK_SEQPACKET {
		return nil, errors.New("the attached descriptor is no link; one end of a SOCK_SEQPACKET socket pair is right")
	}
	fd, err := unix.FcntlInt(uintptr(attached), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	k := &link{}
	k.arrived.L = &k.mu
	if k.file, k.raw, err = netfd.Pollable(fd, "link"); err != nil {
		return nil, err
	}
	go k.read(wake)
	return k, nil
}

func (k *link) read(wake func()) {
	packet, control := make([]byte, 1+packetBytes), make([]byte, unix.CmsgSpace(4*packetFiles))
	for more := true; more; wake() {
		m, err := k.receive(packet, control)
		k.mu.Lock()
		if more = err == nil && !k.ended; more {
			k.inbox = append(k.inbox, m)
		} else {
			netfd.CloseAll(m.files)
			k.ended = true
		}
		k.arrived.Broadcast()
		k.mu.Unlock()
		if err != nil && !errors.Is(err, io.EOF) {
			logging.Event("cannot read from the other launcher", "error", err.Error())
		}
	}
}

// receive returns the descriptors that have arrived also with an error.
func (k *link) receive(packet, control []byte) (m message, err error) {
	for text := []byte(nil); len(text) < messageBytes; {
		var n, controlBytes, flags int
		closed := k.raw.Read(func(fd uintptr) bool {
			n, controlBytes, flags, _, err = unix.Recvmsg(int(fd), packet, control, unix.MSG_CMSG_CLOEXEC)
			return !errors.Is(err, unix.EAGAIN)
		})
		if closed != nil || errors.Is(err, unix.ECONNRESET) || err == nil && n == 0 {
			return m, io.EOF
		} else if err != nil {
			return m, err
		}
		_, files := netfd.ParseControlMessages(control[:controlBytes])
		m.files, text = append(m.files, files...), append(text, packet[1:n]...)
		if flags&(unix.MSG_TRUNC|unix.MSG_CTRUNC) != 0 {
			return m, errors.New("a packet is too long, or the limit of open files is reached")
		}
		if packet[0] == lastPacket {
			err = json.Unmarshal(text, &m)
			return m, err
		}
	}
	return m, fmt.Errorf("a message has more than %d bytes", messageBytes)
}

// send ends the link if it fails. The descriptors stay the caller's. Only one goroutine may send at a time.
func (k *link) send(m message) {
	text, err := json.Marshal(m)
	for files, last := m.files, false; err == nil && !last; {
		bytes, count := min(len(text), packetBytes), min(len(files), packetFiles)
		packet, control := append([]byte{morePackets}, text[:bytes]...), []byte(nil)
		if count > 0 {
			control = unix.UnixRights(files[:count]...)
		}
		text, files = text[bytes:], files[count:]
		if last = len(text)+len(files) == 0; last {
			packet[0] = lastPacket
		}
		closed := k.raw.Write(func(fd uintptr) bool {
			err = unix.Sendmsg(int(fd), packet, control, nil, unix.MSG_NOSIGNAL)
			return !errors.Is(err, unix.EAGAIN)
		})
		err = errors.Join(closed, err)
	}
	if err != nil {
		k.shutDown()
	}
}

// next returns the oldest message. With wait, it returns false only at the link's end.
func (k *link) next(wait bool) (m message, ok bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for wait && len(k.inbox) == 0 && !k.ended {
		k.arrived.Wait()
	}
	if len(k.inbox) == 0 {
		return m, false
	}
	m, k.inbox = k.inbox[0], k.inbox[1:]
	return m, true
}

// isOver reports whether the link has ended, and next has returned all messages.
func (k *link) isOver() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.ended && len(k.inbox) == 0
}

// shutDown ends the link at both ends, even if another process has a copy of it.
func (k *link) shutDown() {
	_ = k.raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RDWR) })
}

// close also drops the messages that were not read.
func (k *link) close() {
	k.shutDown()
	_ = k.file.Close()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, m := range k.inbox {
		netfd.CloseAll(m.files)
	}
	k.inbox, k.ended = nil, true
	k.arrived.Broadcast()
}
