package intercept

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/app/seccomp"
	"hotupgrade.io/launcher/internal/kernel/pidfd"
	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/kernel/ptrace"
	"hotupgrade.io/launcher/internal/kernel/reaper"
	"hotupgrade.io/launcher/internal/logging"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
)

// A replacement puts a socket of the launcher at the descriptor of the app's socket, and answers the call.
//
// The new socket must get the options of the old one, and its epoll registrations. There are three ways, in this order:
//
//  1. With a copy of the app's descriptor, if it has no registrations. This takes 0.1 ms.
//  2. By tracing the calling thread, which then sends its socket and registers the new one. This takes 0.6 ms.
//  3. With only the options that were trapped and recorded.
type replacement struct {
	call
	registrations []procfs.Registration
	startsServing bool                       // the app needs no listen after this call
	open          func() (fd int, err error) // returns the new socket
	onReplaced    func()                     // is called when the app's socket is gone
}

// run reports whether the call was answered. An error says why the app cannot be upgraded hot. A failure of open is not
// returned as an error.
func (r replacement) run() (answered bool, err error) {
	if len(r.registrations) == 0 {
		if own, err := pidfd.CopyDescriptor(r.thread, r.fd); err == nil {
			defer unix.Close(own)
			r.replaceDirectly(func(socket int) { sockopt.CopyDifferingOptions(socket, own) })
			return true, nil
		}
	}
	whyNoTrace := errors.New(r.process.WhyNoTrace)
	switch {
	case r.process.WhyNoTrace != "":
	case procfs.HasOwnSeccompFilter(r.thread):
		whyNoTrace = errors.New(
			"the app has a seccomp filter of its own, which might end it for a call that it would be made to do")
	default:
		withPtrace(func() { answered, err = r.replaceByTracing() })
		if answered {
			return true, err
		}
		whyNoTrace = err
	}
	if len(r.registrations) > 0 {
		return false, fmt.Errorf(
			"the app registers its socket with epoll before bind, and the registration would be lost: %w", whyNoTrace)
	}
	if r.process.WhyNoTrace == "" { // otherwise the status has the reason
		logging.Event("cannot read the options of the app's socket: those that servers "+
			"set on connections, too, are not kept", "why", whyNoTrace.Error())
	}
	r.replaceDirectly(func(int) {})
	return true, nil
}

// replaceDirectly replaces the descriptor while the thread waits in its call.
func (r replacement) replaceDirectly(copyOptions func(socket int)) {
	_, closeOnExec := procfs.DescriptorFlags(r.thread, r.fd)
	socket, err := r.open()
	if err == nil {
		copyOptions(socket)
		err = seccomp.ReplaceDescriptor(r.listener, r.id, socket, r.fd, closeOnExec)
	}
	if err != nil {
		r.decline(err)
		return
	}
	r.onReplaced()
	if r.startsServing {
		r.answerAndStartServing()
	} else {
		r.answer(nil)
	}
}

// decline answers a call that gets no new socket.
func (r replacement) decline(why error) {
	if errors.Is(why, sockaddr.ErrInUse) {
		r.answer(why)
	} else {
		r.leaveToKernel()
	}
}

// replaceByTracing stops the thread at the end of its call, and has it replace the descriptor. If the call was not
// answered, nothing was done.
func (r replacement) replaceByTracing() (answered bool, err error) {
	var signals []unix.Signal
	if r.startsServing { // before the stop, during which all signals are blocked
		signals = r.signalsToIgnore()
	}
	thread, err := ptrace.Seize(int(r.thread))
	if err != nil {
		return false, err
	}
	_, closeOnExec := procfs.DescriptorFlags(r.thread, r.fd)
	socket, err := r.open()
	var added, appEnd int // descriptors in the app
	var pair [2]int       // over which the thread sends its own socket
	if err == nil {
		added, err = seccomp.AddDescriptor(r.listener, r.id, socket)
	}
	if err == nil {
		pair, err = unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	}
	if err == nil {
		defer netfd.CloseAll(pair[:])
		appEnd, err = seccomp.AddDescriptor(r.listener, r.id, pair[1])
	}
	if err != nil {
		r.decline(err) // first, because the thread can be detached only at the end of its call
		thread.Detach()
		return true, nil
	}
	r.answer(nil)
	if err := thread.Stop(); err != nil {
		thread.Detach()
		return true, ignoreThreadExit(err)
	}
	defer thread.Release()
	if err = thread.Send(r.fd, appEnd); err == nil {
		err = copyReceivedOptions(pair[0], socket)
	}
	err = errors.Join(err, thread.Close(appEnd))
	if err != nil {
		logging.Event("cannot read the options of the app's socket", "error", err.Error())
	}
	if err = thread.Replace(r.fd, added, closeOnExec); err == nil {
		r.onReplaced()
		err = thread.Register(r.fd, r.registrations)
	}
	if err == nil {
		err = thread.Ignore(signals)
	}
	return true, ignoreThreadExit(err)
}

// copyReceivedOptions receives the app's socket, and copies its options. It closes the socket at once, because its
// epoll registrations last until its last copy is closed.
func copyReceivedOptions(from, to int) error {
	oob := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(from, make([]byte, 1), oob, unix.MSG_CMSG_CLOEXEC|unix.MSG_DONTWAIT)
	if err != nil {
		return err
	}
	_, files := netfd.ParseControlMessages(oob[:n])
	defer netfd.CloseAll(files)
	if len(files) != 1 {
		return fmt.Errorf("cannot take the copy of the app's socket: got %d descriptors, want 1", len(files))
	}
	sockopt.CopyDifferingOptions(to, files[0])
	return nil
}

// withPtrace calls a function that uses ptrace(2).
func withPtrace(do func()) {
	defer reaper.Pause()()
	ptrace.Do(do)
}

// ignoreThreadExit drops an error that only means that the thread was killed meanwhile.
func ignoreThreadExit(err error) error {
	if err == nil || errors.Is(err, ptrace.ErrThreadExited) || errors.Is(err, unix.ESRCH) {
		return nil
	}
	return fmt.Errorf("the socket could not be put in place: %w", err)
}
