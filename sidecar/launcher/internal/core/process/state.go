package process

import (
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/app/appfiles"
	"hotupgrade.io/launcher/internal/app/program"
	"hotupgrade.io/launcher/internal/app/sdnotify"
	"hotupgrade.io/launcher/internal/app/spawn"
	"hotupgrade.io/launcher/internal/app/succession"
	"hotupgrade.io/launcher/internal/kernel/pidfd"
	"hotupgrade.io/launcher/internal/kernel/savedstate"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/connections"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockopt"
)

// byDescriptor is the saved form of spawn.Image.ByDescriptor.
const byDescriptor = "verified"

// GenerationState is the saved form of a Generation.
type GenerationState struct {
	Number         int                   `json:"Number"`
	Spec           program.SpecState     `json:"Spec"`
	Executable     executableState       `json:"Image"`
	PID            int                   `json:"PID"`
	State          protocol.ProcessState `json:"State"`
	Weight         int                   `json:"Weight"`
	StartedAt      time.Time             `json:"StartAt"`
	ListenedAt     time.Time             `json:"ListenAt"`
	Exit           string                `json:"Exit"`
	Status         uint32                `json:"Status"`
	Reaped         bool                  `json:"Reaped"`
	Stopped        bool                  `json:"Stopped"`
	FlowsEnded     bool                  `json:"FlowsOver,omitempty"`
	Remote         bool                  `json:"Remote,omitempty"`
	BlockedPorts   []uint16              `json:"Barred,omitempty"`
	LongSlices     bool                  `json:"LongTurns,omitempty"`
	WhyNoTrace     string                `json:"Untraced"`
	Marked         []uint32              `json:"Marked,omitempty"`
	Drain          drainState            `json:"Drain"`
	DrainMS        float64               `json:"DrainMS"`
	CPUSeconds     float64               `json:"CPU"`
	StartCPU       *float64              `json:"StartCPU,omitempty"`
	Accepted       float64               `json:"Accepted,omitempty"`
	Moved          int64                 `json:"Moved,omitempty"`
	Peers          peersState            `json:"Peers,omitzero"`
	NextMain       int                   `json:"Successor"`
	NotifyStatus   string                `json:"Says"`
	ExtendedUntil  time.Time             `json:"Patience"`
	ReloadingUntil time.Time             `json:"ReloadsUntil,omitzero"`
	Listener       int                   `json:"Listener"`
	Options        []optionState         `json:"Options"`
	Notify         sdnotify.SessionState `json:"Activation"`
	ForkedAt       uint64                `json:"ForkedAt"`
	Groups         []int                 `json:"Groups"`
	Lineage        *lineageState         `json:"Self,omitempty"` // only in mode Signal
	PIDFiles       []pidFileState        `json:"PIDFiles,omitempty"`
}

type executableState struct {
	Argv   []string     `json:"Argv"`
	Env    []string     `json:"Env"`
	Path   string       `json:"Path"` // byDescriptor or ""
	SHA256 string       `json:"SHA256"`
	Target *targetState `json:"Program,omitempty"`
}

// targetState is a program.LinkTarget. Its path names a process ID and a descriptor, and a reexec keeps both.
type targetState struct {
	Path     string `json:"Target"`
	Device   uint64 `json:"Device"`
	Inode    uint64 `json:"Inode"`
	IsScript bool   `json:"Script"`
	FD       int    `json:"FD"`
}

type drainState struct {
	Handoff     program.HandoffState `json:"As"`
	BeganAt     time.Time            `json:"Began"`
	EmptyAt     time.Time            `json:"Quiet"`
	SignalledAt time.Time            `json:"Told"`
	Cut         int                  `json:"Cut,omitempty"`
	Retired     bool                 `json:"Retired,omitempty"`
	Held        bool                 `json:"Held,omitempty"`
}

type peersState struct {
	Ports      []uint16 `json:"Ports"`
	Kubernetes bool     `json:"Kubernetes"`
	Kept       int      `json:"Kept"`
	Connects   int64    `json:"Connects"`
}

type optionState struct {
	Inode uint64 `json:"Inode"`
	Level int    `json:"Level"`
	Name  int    `json:"Name"`
	Value []byte `json:"Value"`
}

type lineageState struct {
	Epoch      int       `json:"Epoch"`
	Successors []int     `json:"Heirs"`
	Handle     int       `json:"Handle"`
	RetiredAt  time.Time `json:"RetiredAt"`
}

type pidFileState struct {
	Path    string                 `json:"Path"`
	Content []byte                 `json:"Content"`
	Mode    uint32                 `json:"Mode"`
	User    savedstate.Credentials `json:"Who"`
}

// SaveLocked returns the saved form of all process generations. It includes removed ones that still make trapped calls,
// and those that the caller's state refers to.
func (t *Table) SaveLocked(
	kept *savedstate.Descriptors, referenced []*Generation, withLineage bool,
) ([]GenerationState, error) {
	removed := slices.DeleteFunc(slices.Clone(t.removed), func(g *Generation) bool { return !g.Calls.IsServing() })
	for _, g := range referenced {
		if g != nil && !slices.Contains(t.All, g) && !slices.Contains(removed, g) {
			removed = append(removed, g)
		}
	}
	slices.Reverse(removed)
	var all []GenerationState
	for i, g := range append(removed, t.All...) {
		saved, err := g.save(kept)
		if err == nil && withLineage {
			err = g.saveLineage(&saved, kept, i >= len(removed)) // the target of a removed one is closed
		}
		if err != nil {
			return nil, err
		}
		all = append(all, saved)
	}
	return all, nil
}

func (g *Generation) save(kept *savedstate.Descriptors) (GenerationState, error) {
	if !g.HasExecuted() {
		return GenerationState{}, savedstate.BusyError(fmt.Sprintf("process generation %d is being started", g.Number))
	}
	if len(g.afterTracer) > 0 { // its stop signal, for example, would be lost
		return GenerationState{},
			savedstate.BusyError(fmt.Sprintf("the launcher is attaching to process generation %d", g.Number))
	}
	s := GenerationState{
		Number: g.Number, PID: g.PID, State: g.State, Weight: g.Weight, StartedAt: g.StartedAt,
		ListenedAt: g.ListenedAt, FlowsEnded: g.FlowsEnded, Remote: g.Remote,
		Spec: g.Spec.Save(), Executable: executableState{
			Argv: g.Executable.Argv, Env: g.Executable.Env, SHA256: g.Executable.SHA256,
		},
		Exit: g.Exit, Status: uint32(g.Status), Reaped: g.Reaped, Stopped: g.Terminating, LongSlices: g.LongSlices,
		Drain: drainState{
			program.HandoffState(g.Drain.Handoff), g.Drain.BeganAt, g.Drain.EmptyAt, g.Drain.SignalledAt,
			g.Drain.CutConnections, g.Drain.Retired, g.Drain.Deferred,
		}, DrainMS: g.Drain.DurationMS,
		CPUSeconds: g.cpuSeconds, StartCPU: g.startCPU, Accepted: g.accepted, NextMain: g.NextMain,
		ForkedAt: g.forkedAt, Groups: g.groups,
		NotifyStatus: g.Notify.Status, ExtendedUntil: g.Notify.ExtendedUntil, ReloadingUntil: g.Notify.ReloadingUntil,
		Notify:     g.Notify.Save(kept, !g.Alive()),
		WhyNoTrace: g.Calls.WhyNoTrace, Marked: g.Calls.Marked, Listener: kept.Keep(g.Calls.Listener()),
		Moved: g.Mover.Moved.Load(), Peers: peersState(g.Calls.Peers.Seen()),
	}
	s.BlockedPorts = g.BlockedPorts
	if g.Executable.ByDescriptor {
		s.Executable.Path = byDescriptor
	}
	if !g.Alive() {
		return s, nil
	}
	for _, f := range g.pidFiles {
		s.PIDFiles = append(s.PIDFiles, pidFileState{f.Path, f.Content, f.Mode, savedstate.SaveCredentials(f.User)})
	}
	g.Calls.Options.Each(func(inode uint64, o sockopt.Setting) {
		s.Options = append(s.Options, optionState{inode, o.Level, o.Name, o.Value})
	})
	return s, nil
}

func (g *Generation) saveLineage(s *GenerationState, kept *savedstate.Descriptors, withTarget bool) (err error) {
	s.Lineage = &lineageState{
		Epoch: g.Lineage.Epoch, Successors: g.Lineage.Successors, Handle: netfd.None, RetiredAt: g.Lineage.RetiredAt,
	}
	if g.Lineage.Handle != nil && g.Alive() {
		if s.Lineage.Handle, err = kept.KeepFile(g.Lineage.Handle.File); err != nil {
			return err
		}
	}
	if t := g.Executable.Target; t.Path != "" && withTarget {
		s.Executable.Target = &targetState{Path: t.Path, Device: t.ID.Device, Inode: t.ID.Inode, IsScript: t.IsScript}
		s.Executable.Target.FD, err = kept.KeepFile(t.File)
	}
	return err
}

// RestoreLocked fills an empty table. The argument serving is the number of a process generation, or 0.
func (t *Table) RestoreLocked(all []GenerationState, serving int) (err error) {
	for _, saved := range all {
		t.All = append(t.All, saved.Restore())
	}
	t.Serving, err = t.NumberedLocked(serving)
	return err
}

// Restore returns what was saved. It touches no descriptor; see Reopen.
func (s GenerationState) Restore() *Generation {
	image := spawn.Image{
		Argv: s.Executable.Argv, Env: s.Executable.Env, ByDescriptor: s.Executable.Path == byDescriptor,
	}
	g := New(s.Number, s.Spec.Restore(), program.Executable{Image: image, SHA256: s.Executable.SHA256}, s.Weight,
		s.StartedAt)
	g.PID, g.State, g.ListenedAt, g.FlowsEnded = s.PID, s.State, s.ListenedAt, s.FlowsEnded
	g.Exit, g.Status, g.Reaped, g.Terminating, g.LongSlices =
		s.Exit, unix.WaitStatus(s.Status), s.Reaped, s.Stopped, s.LongSlices
	g.Drain = Drain{
		protocol.Handoff(s.Drain.Handoff), s.Drain.BeganAt, s.Drain.EmptyAt, s.Drain.SignalledAt, s.DrainMS,
		s.Drain.Cut, s.Drain.Retired, s.Drain.Held,
	}
	g.cpuSeconds, g.accepted, g.NextMain, g.forkedAt, g.groups =
		s.CPUSeconds, s.Accepted, s.NextMain, s.ForkedAt, s.Groups
	g.Remote, g.Notify, g.startCPU = s.Remote, s.Notify.Restore(), s.StartCPU
	g.BlockedPorts = s.BlockedPorts
	g.Mover.Moved.Store(s.Moved)
	g.Calls.Peers.Restore(connections.Destinations(s.Peers))
	g.Notify.Status, g.Notify.ExtendedUntil, g.Notify.ReloadingUntil = s.NotifyStatus, s.ExtendedUntil, s.ReloadingUntil
	g.Calls.PID, g.Calls.Image, g.Calls.WhyNoTrace, g.Calls.Marked = s.PID, image, s.WhyNoTrace, s.Marked
	g.Calls.SetListener(s.Listener)
	close(g.ExecDone)
	if !g.Alive() {
		close(g.Exited)
	}
	for _, o := range s.Options {
		g.Calls.Options.Record(o.Inode,
			sockopt.Setting{Option: sockopt.Option{Level: o.Level, Name: o.Name}, Value: o.Value})
	}
	for _, f := range s.PIDFiles {
		g.pidFiles = append(g.pidFiles,
			appfiles.PIDFile{Path: f.Path, Content: f.Content, Mode: f.Mode, User: f.User.Restore()})
	}
	g.Lineage = Lineage{savedHandle: netfd.None, savedTarget: netfd.None}
	if l := s.Lineage; l != nil {
		g.Lineage.Epoch, g.Lineage.Successors, g.Lineage.RetiredAt, g.Lineage.savedHandle =
			l.Epoch, l.Successors, l.RetiredAt, l.Handle
	}
	if t := s.Executable.Target; t != nil {
		g.Executable.Target = program.LinkTarget{
			Path: t.Path, ID: succession.FileID{Device: t.Device, Inode: t.Inode}, IsScript: t.IsScript,
		}
		g.Lineage.savedTarget = t.FD
	}
	return g
}

// Reopen takes ownership of the descriptors of a restored process generation in mode Signal.
func (g *Generation) Reopen() (err error) {
	if fd := g.Lineage.savedTarget; fd != netfd.None {
		g.Executable.Target.File = os.NewFile(uintptr(fd), g.Executable.Target.Path)
	}
	if fd := g.Lineage.savedHandle; fd != netfd.None {
		g.Lineage.Handle, err = pidfd.FromFD(fd)
	}
	return err
}
