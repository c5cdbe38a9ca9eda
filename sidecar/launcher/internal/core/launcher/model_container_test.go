package launcher

import (
	"errors"
	"iter"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/control/config"
	"hotupgrade.io/launcher/internal/core/pairing"
	"hotupgrade.io/launcher/internal/core/process"
	"hotupgrade.io/launcher/internal/kernel/clock"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
)

// A container is one of the two launchers of a pod. Its code runs in a coroutine, which returns to the model whenever
// it waits for a message. So the search decides when each message arrives, and nothing depends on Go's scheduler.
type container struct {
	*model
	pod       *pod
	role      protocol.Role
	link      *modelLink   // of the last move
	earlier   []*modelLink // a keeper's link lasts until the next one is in use
	killed    bool
	startsApp bool // the launcher has decided to start the app

	resume func() (struct{}, bool) // nil unless it waits for a message
	yield  func(struct{}) bool
	stop   func()
}

// errKilled unwinds the coroutine of a container that is killed while it waits.
var errKilled = errors.New("the container was killed")

// start starts the container, also after a kill. Its revision is its role.
func (c *container) start() {
	p := c.pod
	settings := config.Config{
		Role: c.role, Store: p.store, OnExit: config.RestartOnce,
		Container: protocol.ContainerVersion{Revision: string(c.role)},
	}
	*c = container{model: idleModel(p.address, p.time, settings), pod: p, role: c.role, link: &modelLink{closed: true}}
	c.dry, c.first = p.dry, p.stopsFirst
	c.starts = modelUpgrades // it upgrades only by moves
	l, spawn, attach := c.l, c.l.spawnLocked, c.l.sockets.AttachTCP
	l.spawnLocked = func(g *process.Generation) error {
		p.require(g.Spec.Revision == string(c.role), "12: the %s starts the version of the other container", c.role)
		return spawn(g)
	}
	l.sockets.AttachTCP = func(fd int, code []unix.SockFilter) error {
		p.require(!c.gives(), "11: the giver attaches a steering program")
		p.steers = c
		return attach(fd, code)
	}
	l.sockets.AwaitTurn = func(done <-chan struct{}) {
		for l.pair.Step(); !clock.IsClosed(done); l.pair.Step() {
			if !c.yield(struct{}{}) {
				panic(errKilled)
			}
		}
	}
	l.pair.StartApp = func() {
		p.require(c == p.app && !p.twin.hasApp(), "13: the %s starts the app, and must not", c.role)
		c.startsApp = true
	}
	l.pair.OpenLink = func(_ int, events pairing.LinkEvents) (pairing.Link, error) {
		c.link.closed, c.link.stalled = false, events.Stalled
		return c.link, nil
	}
	l.generations.InvalidTransition = func(err error) { p.require(false, "the %s: %w", c.role, err) }
	l.pair.Core.Abort = func() {
		p.require(!slices.ContainsFunc(c.processes(), func(g *process.Generation) bool {
			return g.Weight > 0
		}), "the %s exits at a timeout, and has weight", c.role)
		c.end()
	}
}

// run calls f, and then does what the launcher's own goroutines would do at once. It returns early if the launcher
// waits.
func (c *container) run(f func()) {
	c.resume, c.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if c.killed {
				_ = recover()
			}
		}()
		c.yield = yield
		f()
		for range maxSteps {
			before := c.l.sequence
			c.settle()
			c.l.pair.Step()
			if c.startsApp {
				c.startsApp = false
				must(c.l.StartServing(c.l.container.Own))
			}
			if c.l.sequence == before {
				return
			}
		}
		c.pod.require(false, "the %s never stops changing", c.role)
	})
	c.proceed()
}

// proceed lets the launcher handle the messages that have arrived.
func (c *container) proceed() {
	if !c.waits() {
		c.run(func() {})
		return
	}
	if _, waits := c.resume(); !waits {
		c.resume = nil
	}
	if len(c.l.exitCode) > 0 {
		c.end()
	}
}

// end closes what the kernel closes when a container ends.
func (c *container) end() {
	if c.killed {
		return
	}
	c.killed = true
	for _, k := range c.earlier {
		k.Close()
	}
	c.link.Close()
	if c.waits() {
		c.stop()
		c.resume = nil
	}
	_ = unix.Close(c.l.pair.StoreLockLocked())
	netfd.CloseAll(slices.Concat(c.l.pair.KeptFilesLocked(), c.l.sockets.SparesLocked()))
	c.close()
}

func (c *container) waits() bool { return c.resume != nil }
func (c *container) gives() bool { return c.link.gives && !c.link.closed }

// hasNews reports whether a message or the link's end has arrived.
func (c *container) hasNews() bool {
	return c.link.hasNews() || slices.ContainsFunc(c.earlier, (*modelLink).hasNews)
}

// processes returns the process generations that run in the container.
func (c *container) processes() []*process.Generation {
	return slices.DeleteFunc(slices.Clone(c.l.generations.All), func(g *process.Generation) bool {
		return g.Remote || !g.Alive()
	})
}

func (c *container) hasApp() bool {
	return !c.killed && (!c.l.sockets.IsEmptyLocked() || len(c.processes()) > 0)
}

// A modelLink is a pairing.Link in memory.
type modelLink struct {
	owner   *container
	peer    *modelLink
	gives   bool
	inbox   []pairing.Message
	closed  bool
	stalled func()
}

func (k *modelLink) Send(m pairing.Message) {
	if k.closed || k.peer.closed {
		return
	}
	k.owner.pod.require(!k.gives || len(m.Sockets.Groups) == 0 || k.peer.owner.waits(),
		"11: the giver has changed slots while the taker did not wait")
	m.Files = slices.Clone(m.Files)
	for i, fd := range m.Files {
		var err error
		m.Files[i], err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		must(err)
	}
	k.peer.inbox = append(k.peer.inbox, m)
}

func (k *modelLink) Next(wait bool) (m pairing.Message, ok bool) {
	for wait && len(k.inbox) == 0 && !k.IsOver() {
		if !k.owner.yield(struct{}{}) {
			panic(errKilled)
		}
	}
	if len(k.inbox) == 0 {
		return m, false
	}
	m, k.inbox = k.inbox[0], k.inbox[1:]
	return m, true
}

func (k *modelLink) First(time.Duration) pairing.Message {
	m, _ := k.Next(true)
	return m
}

func (k *modelLink) hasNews() bool { return !k.closed && (len(k.inbox) > 0 || k.peer.closed) }

func (k *modelLink) IsOver() bool { return k.closed || k.peer.closed && len(k.inbox) == 0 }

func (k *modelLink) Close() {
	for _, m := range k.inbox {
		netfd.CloseAll(m.Files)
	}
	k.inbox, k.closed = nil, true
}
