package launcher

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
)

// The model of a pod with a twin runs two real launchers, with the kernel's sockets and its lock on the store. It acts
// as the agent and the kubelet. A number in a violation is that of an invariant in doc.go.

// maxSteps bounds each loop that runs until nothing changes.
const maxSteps = 50

// A budget says how often each of these can still happen.
type budget struct {
	moves   int
	crashes int  // of a process
	kills   int  // of a container, also between any two messages, and by the link's timeout
	races   int  // any other event happens while a message is on its way
	retires bool // the command "retire" is sent, which makes several times as many states
}

type pod struct {
	address    sockaddr.Address
	store      string
	dry        bool // see model
	stopsFirst bool // see keeperPod
	app, twin  *container
	steers     *container // attached the last program
	time       *modelTime
	left       budget
	violation  error
}

// newPod returns a pod in which the app serves in the container with the given role.
func newPod(a sockaddr.Address, store string, serves protocol.Role, b budget, dry bool) *pod {
	p := &pod{address: a, store: store, dry: dry, time: newModelTime(), left: budget{moves: b.moves + 1}}
	p.app, p.twin = &container{pod: p, role: protocol.RoleApp}, &container{pod: p, role: protocol.RoleTwin}
	p.app.start()
	p.twin.start()
	p.settle()
	p.do("app: process 1 binds and listens")
	if serves == protocol.RoleTwin {
		p.doAll("move to the twin", "twin: process 2 binds and listens", fmt.Sprint("twin: promote ", b.moves+1),
			"app: process 1 exits")
	}
	p.left = b
	return p
}

func (p *pod) containers() []*container { return []*container{p.app, p.twin} }

func (p *pod) running() []*container {
	return slices.DeleteFunc(p.containers(), func(c *container) bool { return c.killed })
}

func (p *pod) close() {
	p.app.end()
	p.twin.end()
}

// isQuiet reports whether no message is on its way.
func (p *pod) isQuiet() bool { return !p.app.hasNews() && !p.twin.hasNews() }

func (p *pod) events() map[string]func() {
	events := map[string]func(){}
	for _, c := range p.containers() {
		name := string(c.role) + ": "
		if c.hasNews() {
			events[name+"receives"] = c.proceed
		}
		if !c.killed && p.left.kills > 0 {
			events[name+"is killed"] = func() { p.left.kills--; c.end() }
			if c.waits() || c.hasNews() || c.l.sockets.AwaitsTurnLocked() {
				events[name+"the link times out"] = func() {
					c.link.stalled()
					if c.killed {
						p.left.kills--
					}
				}
			}
		}
		if c.waits() || !p.isQuiet() && p.left.races == 0 {
			continue
		}
		for event, f := range p.eventsOf(c) {
			events[name+event] = func() {
				if !p.isQuiet() {
					p.left.races--
				}
				f()
			}
		}
	}
	if p.isQuiet() {
		events["an hour passes"] = func() { p.time.pass(time.Hour) }
		for taker, giver := range map[*container]*container{p.app: p.twin, p.twin: p.app} {
			if p.left.moves > 0 && !taker.killed && !taker.hasApp() && giver.hasApp() {
				events["move to the "+string(taker.role)] = func() { p.move(giver, taker) }
			}
		}
	}
	return events
}

// eventsOf returns the events of a single launcher.
func (p *pod) eventsOf(c *container) map[string]func() {
	if c.killed {
		return map[string]func(){"starts again": func() { c.start(); c.proceed() }}
	}
	c.crashes = modelCrashes - p.left.crashes
	events := c.events()
	c.crashes = 0
	for _, u := range c.l.upgrades.active() {
		if p.left.retires {
			events["retire "+u.id] = func() { c.l.changeUpgrade(protocol.Command{Command: "retire", Upgrade: u.id}) }
		}
	}
	for event, f := range events {
		events[event] = func() {
			c.run(f)
			p.left.crashes, c.crashes = p.left.crashes-c.crashes, 0
		}
	}
	return events
}

// move sends the commands "give" and "start". The upgrade's ID is the number of moves that were left.
func (p *pod) move(giver, taker *container) {
	giver.link, taker.link = &modelLink{owner: giver, gives: true, closed: true}, &modelLink{owner: taker}
	giver.link.peer, taker.link.peer = taker.link, giver.link
	c := protocol.Command{Upgrade: fmt.Sprint(p.left.moves), Attached: []int{netfd.None}, IgnoreMemory: true}
	giver.run(func() { giver.l.pair.Give(c, &giver.l.starting) })
	if giver.link.closed { // refused
		taker.link.Close()
		return
	}
	p.left.moves--
	taker.run(func() { taker.l.start(c) })
}

func (p *pod) do(event string) {
	events := p.events()
	if events[event] == nil {
		panic(fmt.Sprintf("%q cannot happen, only %q", event, slices.Sorted(maps.Keys(events))))
	}
	events[event]()
	if p.isQuiet() || p.left.kills+p.left.races == 0 {
		p.settle()
	}
}

func (p *pod) doAll(events ...string) {
	for _, event := range events {
		p.do(event)
	}
}

// settle delivers all messages, and lets both launchers poll.
func (p *pod) settle() {
	for range maxSteps {
		wasQuiet := p.isQuiet()
		for _, c := range slices.Backward(p.running()) {
			// The app's launcher then sees whether the twin has released the store.
			c.proceed()
		}
		if wasQuiet && p.isQuiet() {
			for _, c := range p.running() {
				p.require(!c.waits() && !c.l.sockets.AwaitsTurnLocked(), "the %s waits for a message that nobody sends",
					c.role)
			}
			return
		}
	}
	p.require(false, "the launchers never stop sending")
}

func (p *pod) signature() string {
	text := fmt.Sprint(p.left, p.violation)
	for _, c := range p.running() {
		text += fmt.Sprint("\n", c.role, c.model.signature(), c.waits(), c.link.closed,
			c.l.pair.StoreLockLocked() == netfd.None, c.l.sockets.AwaitsTurnLocked())
		for _, m := range c.link.inbox {
			text += fmt.Sprint(m.Kind, len(m.Sockets.Groups))
			if m.Report != nil {
				text += fmt.Sprint(m.Report.Order)
			}
		}
	}
	return text
}

// require records the first violation.
func (p *pod) require(holds bool, format string, args ...any) {
	if !holds && p.violation == nil {
		p.violation = fmt.Errorf(format, args...)
	}
}

// check checks the state, then the one after all messages have arrived, and then that the pod recovers.
func (p *pod) check() error {
	p.left = budget{}
	p.checkAlways()
	p.settle()
	for range maxSteps {
		p.checkAlways()
		if err := p.checkQuiet(); err != nil || p.serves() {
			return err
		}
		p.do(p.recovery())
	}
	return errors.New("no process serves, and none is ever started")
}

func (p *pod) serves() bool {
	return slices.ContainsFunc(p.running(), func(c *container) bool {
		return slices.ContainsFunc(c.processes(), c.serves)
	})
}

// recovery returns an event that needs no command of the agent.
func (p *pod) recovery() string {
	for _, event := range slices.Sorted(maps.Keys(p.events())) {
		for _, word := range []string{"starts again", "listens", "exits", restartTimer} {
			if strings.Contains(event, word) {
				return event
			}
		}
	}
	return "an hour passes"
}

// checkAlways checks what also holds while messages are on their way.
func (p *pod) checkAlways() {
	for _, c := range p.running() {
		info, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", c.l.pair.StoreLockLocked())) // see proc_pid_fdinfo(5)
		locks := strings.Contains(string(info), "FLOCK") && strings.Contains(string(info), "READ")
		p.require(locks || !c.hasApp(), "13: the %s has the app, but no shared lock on the store", c.role)
		idle := c.l.pair.StatusLocked().Part == protocol.PartIdle
		p.require(!idle || !locks && !c.hasApp(), "13: the %s is idle, and has the app or the lock", c.role)
		for _, g := range c.l.generations.All {
			// Signals and measurements go to the PID, which means another process in this container.
			p.require(g.PID == 0 || g.Spec.Revision == string(c.role),
				"12: the %s has a PID for process %d of the other container", c.role, g.Number)
		}
		for _, g := range c.processes() {
			s := c.slotOf(g)
			p.require(g.Terminating || g.State == protocol.ProcessStarting || s != nil && listeners.IsListening(s.fd),
				"11: process %d has lost its listener", g.Number)
		}
	}
	p.require(!p.app.hasApp() || !p.twin.hasApp() || !p.app.link.closed && !p.twin.link.closed,
		"11: both launchers have the app, and no link")
	if c := p.steers; c.hasApp() && c.program != nil {
		p.violation = cmp.Or(p.violation, c.checkUnproven())
	}
}

// checkQuiet checks what holds when all messages have arrived.
func (p *pod) checkQuiet() error {
	if p.app.hasApp() && p.twin.hasApp() {
		p.require(p.app.view() == p.twin.view(), "11: the app's launcher has %s, and the twin's %s", p.app.view(),
			p.twin.view())
	}
	for _, c := range p.running() {
		if c.hasApp() && !c.gives() && p.violation == nil {
			p.violation = cmp.Or(c.checkProgram(), c.checkKernel())
		}
	}
	return cmp.Or(p.violation, p.app.lateTimer, p.twin.lateTimer)
}

// view describes the slots, on which linked launchers must agree.
func (c *container) view() (text string) {
	slots, order := c.group()
	for _, s := range slots {
		text += fmt.Sprintf("[socket %d at %d, process %d, serves %v]", s.inode, slices.Index(order, s),
			numberOf(s.owner), c.serves(s.owner))
	}
	return text
}
