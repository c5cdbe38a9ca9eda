package protocol

import (
	"slices"
	"strings"
)

// Mode is the way in which the launcher hands over from one process generation to the next.
type Mode string

const (
	ModeTransparent Mode = "transparent"
	ModeActivation  Mode = "activation"
	ModeSignal      Mode = "signal"
	ModePlain       Mode = "plain"

	// The modes of Windows. No agent in a pod sees them.
	ModePass  Mode = "pass"
	ModeRelay Mode = "relay"
)

// HandsOver reports whether the mode supports hot upgrades.
func (m Mode) HandsOver() bool { return m != ModePlain }

// ProcessState is the state of a process generation.
type ProcessState string

const (
	ProcessStarting  ProcessState = "starting"
	ProcessListening ProcessState = "listening"
	ProcessServing   ProcessState = "serving"
	ProcessWarm      ProcessState = "warm"
	ProcessDraining  ProcessState = "draining"
	ProcessExited    ProcessState = "exited"
)

// Steering is the method by which traffic to one address is divided among the process generations.
type Steering string

const (
	SteeringWeight  Steering = "weight"
	SteeringName    Steering = "name"
	SteeringShared  Steering = "shared"
	SteeringFlows   Steering = "flows"
	SteeringSources Steering = "sources"
)

type SocketStatus struct {
	Address string `json:"address"`
	Slots   []int  `json:"slots,omitempty"`
	// ProbePath reaches only this process. It is a Unix socket, or on Windows a TCP address.
	ProbePath string   `json:"probePath,omitempty"`
	Steering  Steering `json:"steering,omitempty"`
	Queued    int      `json:"queued,omitempty"`
	// UnixDatagram is set for a Unix datagram socket, whose address looks like that of a stream socket.
	UnixDatagram bool `json:"unixDatagram,omitempty"`
}

type ProbeMark struct {
	TOS int `json:"tos"`
	TTL int `json:"ttl"`
}

type ProcessGeneration struct {
	Number    int            `json:"number"`
	State     ProcessState   `json:"state"`
	PID       int            `json:"pid,omitempty"`
	Revision  string         `json:"revision,omitempty"`
	Version   string         `json:"version,omitempty"`
	SHA256    string         `json:"sha256,omitempty"`
	Weight    int            `json:"weight,omitempty"`
	StartedAt float64        `json:"startedAt,omitempty"`
	RSSBytes  int64          `json:"rssBytes,omitempty"`
	Sockets   []SocketStatus `json:"sockets,omitempty"`
	Probe     *ProbeMark     `json:"probe,omitempty"`
	Exit      string         `json:"exit,omitempty"`
	Says      string         `json:"says,omitempty"` // the last STATUS from sd_notify
	Reloading bool           `json:"reloading,omitempty"`
	Stored    int            `json:"stored,omitempty"`
	DrainMS   float64        `json:"drainMs,omitempty"`
	// Cut counts the connections that were still open at the stop signal of its drain.
	Cut    int   `json:"cut,omitempty"`
	Hidden int   `json:"hidden,omitempty"` // processes that the launcher may not inspect
	Moved  int64 `json:"moved,omitempty"`  // kept connections whose client was asked to reconnect

	Connections int     `json:"connections,omitempty"` // as of the last measurement
	CPUSeconds  float64 `json:"cpuSeconds,omitempty"`  // as of the last measurement
	// Accepted is up to date in an upgrade, and otherwise as of the last measurement. It is nil if unknown.
	Accepted *int64 `json:"accepted,omitempty"`

	// Since its start; see connections.Destinations.
	ConnectsTo      []uint16 `json:"connectsTo,omitempty"`
	CallsKubernetes bool     `json:"callsKubernetes,omitempty"`
	Outgoing        int      `json:"outgoing,omitempty"`
	Connects        int64    `json:"connects,omitempty"`

	BlockedPorts []uint16 `json:"barred,omitempty"` // TCP ports on which it gets no client at any weight

	Remote bool `json:"remote,omitempty"` // it runs in the other container, and PID is 0

	PeakBytes       int64    `json:"peakBytes,omitempty"`       // the most that was resident; 0 if unknown
	StartCPUSeconds *float64 `json:"startCpuSeconds,omitempty"` // until it listened; nil if unknown
}

// ProbeOutcome is the result of the command "probe".
type ProbeOutcome struct {
	Failure string `json:"failure,omitempty"` // "" after exit status 0
	Output  string `json:"output,omitempty"`  // its beginning, after a failure
	Reached bool   `json:"reached,omitempty"` // it connected to the new process generation, and to no other
}

type UpgradeStatus struct {
	ID         string         `json:"id"`
	State      UpgradeState   `json:"state"`
	Revision   string         `json:"revision,omitempty"`
	Generation int            `json:"generation,omitempty"`
	Reason     RollbackReason `json:"reason,omitempty"`
	Message    string         `json:"message,omitempty"`
	// Conflict is evidence that the new process failed only because the old one runs.
	Conflict   string  `json:"conflict,omitempty"`
	ListenMS   float64 `json:"listenMs,omitempty"`
	FlipMS     float64 `json:"flipMs,omitempty"`
	RollbackMS float64 `json:"rollbackMs,omitempty"`

	ReadyTimeoutSeconds float64 `json:"readyTimeoutSeconds,omitempty"`

	Renews bool `json:"renews,omitempty"` // the launcher has begun it, for a fresh process of the serving version

	Replaces int `json:"replaces,omitempty"` // the number of the old process generation
	// As of the last measurement; see connections.Usage.
	Staying  int `json:"staying,omitempty"`
	Unproven int `json:"unproven,omitempty"`
	Streams  int `json:"streams,omitempty"`
	Arrived  int `json:"arrived,omitempty"`

	UnprovenPorts []uint16 `json:"unprovenPorts,omitempty"`
	ArrivedPorts  []uint16 `json:"arrivedPorts,omitempty"`

	// After the switch; see connections.Work.
	OldTalks   bool `json:"oldTalks,omitempty"`
	OldServes  bool `json:"oldServes,omitempty"`
	OldClients int  `json:"oldUsers,omitempty"`
	OldWaits   bool `json:"oldWaits,omitempty"` // its drain is deferred

	StopFirst  bool    `json:"stopFirst,omitempty"`
	StoppedOld bool    `json:"stoppedOld,omitempty"` // the old process does not serve again after a rollback
	GapMS      float64 `json:"gapMs,omitempty"`
	Waited     int     `json:"waited,omitempty"`
	HookRuns   bool    `json:"hookRuns,omitempty"` // the postStart hook of the new process has not succeeded yet
}

type Base struct {
	Image   string `json:"image,omitempty"`
	SHA256  string `json:"sha256,omitempty"`
	Program string `json:"program,omitempty"`
}

// A SharedFile is a file of the serving version that the next one would use too.
type SharedFile struct {
	Path string `json:"path"`
	// Written says that the file is open for writing, without O_APPEND. Otherwise it was made in a temporary folder.
	Written  bool `json:"written,omitempty"`
	InVolume bool `json:"inVolume,omitempty"`
}

type LauncherStatus struct {
	Sequence        int64  `json:"sequence"`
	Mode            Mode   `json:"mode"`
	Reason          string `json:"reason,omitempty"`
	HotCapable      *bool  `json:"hotCapable,omitempty"` // nil means true
	LauncherVersion string `json:"launcherVersion,omitempty"`
	StopsFirst      bool   `json:"stopsFirst,omitempty"`
	NoListener      bool   `json:"noListener,omitempty"`
	Architecture    string `json:"architecture,omitempty"`
	Revision        string `json:"revision,omitempty"`
	Version         string `json:"version,omitempty"`
	Base            Base   `json:"base,omitzero"`
	Superseded      string `json:"superseded,omitempty"`
	// Starting says that the first process has yet to start, so Revision is not known.
	Starting bool `json:"starting,omitempty"`
	Stopping bool `json:"stopping,omitempty"`
	// VersionUnused says that no process runs the serving version's file.
	VersionUnused       bool                `json:"versionUnused,omitempty"`
	Restarts            int                 `json:"restarts,omitempty"`
	Generations         []ProcessGeneration `json:"generations,omitempty"`
	Upgrade             *UpgradeStatus      `json:"upgrade,omitempty"`
	Beside              []UpgradeStatus     `json:"beside,omitempty"`      // the upgrades other than Upgrade
	LockedFile          string              `json:"lockedFile,omitempty"`  // only in the answer to FindLock
	SharedFiles         []SharedFile        `json:"sharedFiles,omitempty"` // only in the answer to FindShared
	KeptPorts           []uint16            `json:"keptPorts,omitempty"`   // only in the answer to FindKept
	OtherStopSignal     string              `json:"otherStopSignal,omitempty"`
	MemoryBytes         int64               `json:"memoryBytes,omitempty"`
	MemoryLimitBytes    int64               `json:"memoryLimitBytes,omitempty"`
	CPULimitMillicores  int64               `json:"cpuLimitMillicores,omitempty"`
	ShowsWrittenLimits  bool                `json:"showsWrittenLimits,omitempty"`
	NeedsEnlargedMemory bool                `json:"needsEnlargedMemory,omitempty"` // a process has sized itself for it
	Pairing             *Pairing            `json:"pairing,omitempty"`             // nil if the pod has no twin
	Probed              *ProbeOutcome       `json:"probed,omitempty"`              // only in the answer to "probe"
	V                   int                 `json:"v,omitempty"`
}

// UpgradeByID returns the upgrade with the given ID. It returns the zero value if the status no longer includes that
// upgrade.
func (s *LauncherStatus) UpgradeByID(id string) UpgradeStatus {
	for _, u := range s.Upgrades() {
		if u.ID == id {
			return u
		}
	}
	return UpgradeStatus{}
}

// Upgrades returns all upgrades in the status, with s.Upgrade last.
func (s *LauncherStatus) Upgrades() []UpgradeStatus {
	if s.Upgrade == nil {
		return nil
	}
	return append(slices.Clone(s.Beside), *s.Upgrade)
}

// IsTCP reports whether the socket is a TCP socket.
func (s SocketStatus) IsTCP() bool {
	return !strings.HasPrefix(s.Address, "unix:") && !strings.HasPrefix(s.Address, "udp:")
}
