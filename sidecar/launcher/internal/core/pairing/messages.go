package pairing

import (
	"time"

	"hotupgrade.io/launcher/internal/app/sdnotify"
	"hotupgrade.io/launcher/internal/core/listeners"
	"hotupgrade.io/launcher/internal/protocol"
	"hotupgrade.io/launcher/internal/sockets/connections"
)

// linkVersion must be the same in both launchers. They differ if one was replaced, and the other has not restarted
// since.
const linkVersion = 1

// keeperVersion replaces linkVersion in a request for the parking sockets, so that a launcher that supports only moves
// refuses the request.
const keeperVersion = 2

type kind string

const (
	kindRequest  kind = "ask"      // the taker's first message
	kindOffer    kind = "offer"    // the giver's answer
	kindUpdate   kind = "update"   // the sender's report, or the taker's sockets, have changed
	kindTurn     kind = "turn"     // the giver wants to change the sockets
	kindGrant    kind = "grant"    // the taker allows that, and waits
	kindDone     kind = "done"     // the giver has made its changes
	kindMeasure  kind = "measure"  // asks for measurements
	kindMeasured kind = "measured" // the answer to kindMeasure
	kindMemory   kind = "memory"   // the giver's use of memory has changed

	kindParkedSockets kind = "parcel"   // the parking sockets, to or from a keeper
	kindReleased      kind = "released" // the keeper may close its sockets
)

// A Message has those fields that its kind needs.
type Message struct {
	Kind    kind
	Ask     *request       `json:",omitempty"`
	Offer   *offer         `json:",omitempty"`
	Parked  *parkedSockets `json:"Parcel,omitempty"`
	Report  *report        `json:",omitempty"`
	Sockets listeners.Changes
	Figures []measurement `json:",omitempty"`
	Memory  int64         `json:",omitempty"` // bytes in use in the sender's container

	// Files are the descriptors of Sockets. In an offer, the stored descriptors and the spares follow.
	Files []int `json:"-"`
}

type request struct {
	Version, LastNumber int
	User                int
	Handoff             protocol.Handoff // of the upgrade
	Keeps               bool             `json:",omitempty"` // the sender is a keeper
}

// parkedSockets is what a keeper passes from one launcher to the next. The descriptors of its message are the sockets,
// followed by the spares.
type parkedSockets struct {
	Gap
	Sockets []listeners.ParkedSocket
}

// A Gap describes the wait of the clients, and the app that they used before.
type Gap struct {
	BeganAt           time.Time // zero while the app serves
	Worker            bool      // the app has no listener
	Relayed           bool      // the pod's own callers may include clients
	Revision, Version string
	Configured        []string
}

type offer struct {
	Refused    *protocol.LauncherError
	LastNumber int
	Configured []string
	Stored     []sdnotify.StoredFile
	Spares     int
}

// A report has the state of the sender. It is not an event, so a later one replaces an earlier one.
type report struct {
	Generations []generation // the sender's own
	Serving     int          // the giver's last serving process generation
	Stopping    bool
	Order       order // only from the taker
}

type generation struct {
	Number                int
	State                 protocol.ProcessState
	Weight                int
	Revision, Version     string
	StartedAt, ListenedAt time.Time
	ReadyTimeout          time.Duration
	FlowsEnded, Closing   bool
	Exit, Says            string
	DrainMS               float64
	Cut                   int
	Moved                 int64
}

// An order says what the taker's upgrade means for the giver.
type order struct {
	Weight   int  // of the giver's serving process generation
	Serves   int  // the taker's serving process generation; 0 while that is the giver's
	Retired  int  // the giver's process generation that drains before the promotion
	Killed   int  // the giver's process generation that is killed to free its memory
	Promoted bool // all of the giver's process generations drain

	BlockedPorts []uint16 `json:"Barred,omitempty"`   // see listeners.Owner.BlockedPorts
	BlockedOwner int      `json:"BarredOf,omitempty"` // the giver's process generation whose ports are blocked
}

// A measurement describes the resources of one process generation.
type measurement struct {
	Status  protocol.ProcessGeneration
	Sockets map[uint64]bool // the inodes that its processes hold
	Relayed connections.Relayed
}
