package moving

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/app/intercept"
	"hotupgrade.io/launcher/internal/kernel/kernelfile"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
	"hotupgrade.io/launcher/internal/kernel/reaper"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

var (
	errOthersRan = errors.New(
		"a system call in the app could not be interrupted, and the other threads have run meanwhile")
	errClosed = errors.New("the app has closed the socket")
)

// A swap asks to replace one socket of a process.
type swap struct {
	inode uint64
	// choose gets a copy of the socket while the process is stopped. It returns the replacement, or false to leave the
	// socket.
	choose func(current int) (replacement int, ok bool)
	// done is called after choose has returned true. Its argument says whether the process has the replacement.
	done func(replaced bool)
	// postpone is called in place of choose if the stop has no time left.
	postpone func()
}

// An ownedSocket is a socket that a stopped process has at exactly one descriptor.
type ownedSocket struct {
	swap
	fd         int
	registered []procfs.Registration
}

// whileStopped runs work while all threads of the process are stopped. Otherwise a thread could close a descriptor, and
// reuse its number for another file.
func whileStopped(pid int, work func(ptrace.Caller) error) (err error) {
	defer intercept.Pause()() // a thread cannot stop while its trapped call is being handled
	defer reaper.Pause()()
	defer kernelfile.SuspendYield()()
	ptrace.DoWithStops(func() {
		var process *ptrace.Process
		if process, err = ptrace.StopProcess(pid); err == nil {
			defer process.Resume()
			defer process.PinToSameCPU()()
			err = work(process)
		}
	})
	return err
}

// exchange replaces sockets of a stopped process. After an error, each descriptor has either its original socket or the
// replacement, with all of its epoll registrations. If even the undo fails, the connection is shut down. The argument
// before was read just before the stop. endOf returns when to postpone the remaining swaps, given the start of the
// first one.
func exchange(
	process ptrace.Caller, pid int, before procfs.DescriptorSnapshot, swaps []swap,
	endOf func(first time.Time) time.Time,
) error {
	sockets, err := findOwnedSockets(before, swaps)
	if err != nil || len(sockets) == 0 {
		return err
	}
	c, err := openChannel(process, pid)
	if err != nil {
		return err
	}
	defer c.close()
	var fds []int
	for _, s := range sockets {
		fds = append(fds, s.fd)
	}
	copies, err := c.receiveCopies(fds)
	if err != nil {
		return err
	}
	defer netfd.CloseAll(copies)
	end := endOf(time.Now())
	for first := 0; first < len(sockets); first += minPerStop {
		batch := sockets[first:min(first+minPerStop, len(sockets))]
		if first > 0 && time.Now().After(end) {
			for _, s := range batch {
				s.postpone()
			}
		} else if err == nil {
			err = c.swap(batch, copies[first:])
		}
	}
	return err
}

// findOwnedSockets returns those of the sockets that can be replaced.
func findOwnedSockets(before procfs.DescriptorSnapshot, swaps []swap) (sockets []ownedSocket, err error) {
	table, sets, err := before.Reread()
	if err != nil {
		return nil, err
	}
	for _, s := range swaps {
		if fds := table.Sockets[s.inode]; len(fds) == 1 {
			registered, all := sets.Registrations(fds[0], s.inode)
			// An operation of an io_uring would continue on the old socket. A server that polls the socket uses none.
			if all && (len(table.Rings) == 0 || len(registered) > 0) {
				sockets = append(sockets, ownedSocket{s, fds[0], registered})
			}
		}
	}
	return sockets, nil
}

// swap replaces some sockets, of which the launcher has the copies. The process gets all replacements with one call.
func (c *channel) swap(sockets []ownedSocket, copies []int) error {
	if c.process.OthersRan() {
		return errOthersRan
	}
	var chosen, replacements []int
	for i, s := range sockets {
		if replacement, ok := s.choose(copies[i]); ok {
			chosen, replacements = append(chosen, i), append(replacements, replacement)
		}
	}
	if len(chosen) == 0 {
		return nil
	}
	err := c.sendToProcess(replacements...)
	for n, i := range chosen {
		intact := true
		if err == nil && c.process.OthersRan() {
			err = errOthersRan
		}
		if err == nil {
			intact, err = c.replace(sockets[i], copies[i], replacements[n], c.process.OthersRan)
		}
		if !intact {
			_, _ = unix.Shutdown(copies[i], unix.SHUT_RDWR), unix.Shutdown(replacements[n], unix.SHUT_RDWR)
			err = fmt.Errorf("%w, so the connection was closed", err)
		}
		sockets[i].done(err == nil)
	}
	return err
}

// replace puts a socket at the descriptor of s, with its registrations. intact is false if an error could not be
// undone. used reports whether the app may have read or written since the replacement was chosen.
func (c *channel) replace(s ownedSocket, current, replacement int, used func() bool) (intact bool, err error) {
	_, closeOnExec := procfs.DescriptorFlags(uint32(c.pid), s.fd)
	c.expected = []int{current, replacement}
	// An epoll registration belongs to the socket. It would remain for as long as the launcher has that socket open.
	removed, err := c.unregister(s.fd, s.registered)
	if err == nil && used() {
		err = errOthersRan
	}
	placed := false
	if err == nil {
		err = c.install(replacement, s.fd, closeOnExec)
		placed = err == nil
	}
	if placed && used() { // it is not known which of the two sockets has the app's bytes
		return false, errors.Join(errOthersRan, c.register(s.fd, removed))
	}
	if err == nil {
		err = c.register(s.fd, removed)
	}
	if err != nil {
		var undone error
		if placed {
			_, _ = c.unregister(s.fd, removed)
			undone = c.install(current, s.fd, closeOnExec)
		}
		undone = errors.Join(undone, c.register(s.fd, removed))
		if undone != nil {
			return false, fmt.Errorf("%w; cannot undo that: %w", err, undone)
		}
	}
	return true, err
}

// callOn injects a call that changes a descriptor of the app. If the app has run meanwhile, the descriptor may refer to
// another file by now, which must not be touched.
func (c *channel) callOn(fd int, nr uintptr, args ...uintptr) error {
	if c.process.OthersRan() {
		found, err := procfs.SocketInode(uint32(c.pid), fd)
		isFound := func(socket int) bool { inode, _ := procfs.OwnInode(socket); return inode == found }
		if err != nil || !slices.ContainsFunc(c.expected, isFound) {
			return errClosed
		}
	}
	_, err := c.process.Call(nr, args...)
	return err
}

// unregister returns the registrations that it has removed. Two descriptors may name the same epoll set; the second is
// left out.
func (c *channel) unregister(fd int, registered []procfs.Registration) (removed []procfs.Registration, err error) {
	for _, r := range registered {
		switch err := c.callOn(fd, unix.SYS_EPOLL_CTL, uintptr(r.Epoll), unix.EPOLL_CTL_DEL, uintptr(fd), 0); {
		case err == nil:
			removed = append(removed, r)
		case !errors.Is(err, unix.ENOENT):
			return removed, fmt.Errorf("cannot remove a socket from epoll: %w", err)
		}
	}
	return removed, nil
}

func (c *channel) register(fd int, registered []procfs.Registration) error {
	for _, r := range registered {
		err := c.process.Write(c.memory, r.Event())
		if err == nil {
			err = c.callOn(fd, unix.SYS_EPOLL_CTL, uintptr(r.Epoll), unix.EPOLL_CTL_ADD, uintptr(fd), c.memory)
		}
		if err != nil {
			return fmt.Errorf("cannot add a socket to epoll: %w", err)
		}
	}
	return nil
}

// install puts a socket of the launcher at a descriptor of the process.
func (c *channel) install(socket, fd int, closeOnExec bool) error {
	if _, has := c.staged[socket]; !has {
		if err := c.sendToProcess(socket); err != nil {
			return err
		}
	}
	received := c.staged[socket]
	delete(c.staged, socket)
	defer c.closeInProcess(received)
	flags := uintptr(0)
	if closeOnExec {
		flags = unix.O_CLOEXEC
	}
	if err := c.callOn(fd, unix.SYS_DUP3, uintptr(received), uintptr(fd), flags); err != nil {
		return fmt.Errorf("cannot replace a socket: %w", err)
	}
	return nil
}

// WithCopies stops a process, and calls use with a copy of each of these descriptors. A descriptor may have got another
// file before the stop. The copy is closed afterwards, because it would keep a connection open that the process closes.
func WithCopies(pid int, fds []int, use func(copied int)) error {
	if hasOwnFilter(pid) {
		return errOwnFilter
	}
	for batch := range slices.Chunk(fds, maxPerStop) {
		err := whileStopped(pid, func(process ptrace.Caller) error {
			c, err := openChannel(process, pid)
			if err != nil {
				return err
			}
			defer c.close()
			copies, err := c.receiveCopies(batch)
			defer netfd.CloseAll(copies)
			for _, copied := range copies {
				use(copied)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// hasOwnFilter reports whether the app has its own seccomp filter, which might kill the process for an injected call.
func hasOwnFilter(pid int) bool {
	return slices.ContainsFunc(procfs.Threads(pid), func(tid int) bool {
		return procfs.HasOwnSeccompFilter(uint32(tid))
	})
}
