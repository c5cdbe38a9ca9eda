package listeners

import (
	"path"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/kernel/procfs"
	"hotupgrade.io/launcher/internal/sockets/netfd"
	"hotupgrade.io/launcher/internal/sockets/sockaddr"
	"hotupgrade.io/launcher/internal/sockets/steer"
)

// While the app moves to another container, the Sets of two launchers have copies of the same sockets. One Set is the
// leader: it steers and watches the queues. The other Set is the follower, and changes a slot only in a turn that the
// leader has granted. So both agree on the kernel's order, and either can continue alone. Package pairing carries the
// messages, and turns.go has the follower's side of a turn.
//
// A path is shared only if both containers have the same directory there. Otherwise each Set has its own group.

// A Peer connects a Set to that of the other launcher.
type Peer interface {
	// PublishLocked sends the leader's changes.
	PublishLocked()
	// RequestTurnLocked asks the leader for a turn. It does not wait: Set.UseTurnLocked is called when the turn comes.
	RequestTurnLocked()
}

// sharedState is what a Set knows of its peer. The zero value means that it has none.
type sharedState struct {
	peer       Peer
	isFollower bool
	turns      turns
	known      map[sockaddr.Address]SharedGroup // what the peer knows
}

// Changes are the groups that differ from what the peer knows, and the descriptors that it lacks.
type Changes struct {
	Groups []SharedGroup
	Files  []int `json:"-"`
}

// A SharedGroup is a group in a message. SlotFiles and TableFile have positions in Changes.Files, counted from 1.
type SharedGroup struct {
	groupFacts
	Slots     []sharedSlot
	Order     []int       // slot numbers
	SlotFiles map[int]int // by slot number
	TableFile int
	Gone      bool
}

type groupFacts struct {
	Address                        sockaddr.Address
	Folder                         folderID
	OpenedAt                       int64
	Current                        uint64
	TableSize                      steer.TableSize
	Overflows, PerClient, Unlinked bool
}

type folderID struct{ Device, Inode uint64 }

type sharedSlot struct {
	Number, Owner, Sequence                        int
	Inode                                          uint64
	Member, Listening, Ephemeral, Private, Tainted bool
	Closed, Closing, Undecided                     bool
	Sharing                                        sharingState
	File                                           socketFileState
}

// ShareLocked connects the Set to its peer.
func (set *Set) ShareLocked(peer Peer, isFollower bool) {
	set.shared = sharedState{peer: peer, isFollower: isFollower, known: map[sockaddr.Address]SharedGroup{}}
	for a, g := range set.groups {
		g.steeredByPeer = isFollower && !a.IsPath()
		if u, ok := g.transport.(*udp); ok && isFollower {
			u.attach = nil // it would attach an outdated program
		}
	}
}

// UnshareLocked continues without the peer. The slots of the peer's processes become free.
func (set *Set) UnshareLocked() {
	for a, g := range set.groups {
		g.steeredByPeer, g.sharedPath = false, false
		for _, s := range g.slots {
			if s.owner != nil && s.owner.Remote {
				if a.Kind == sockaddr.TCP && !s.member && IsListening(s.fd) { // the peer exited before it reported this
					s.member, g.order = true, append(g.order, s)
				}
				s.free(set.Clock.Now())
			}
		}
	}
	set.forgetPeerLocked()
	set.spares.prune(true)
	set.ResumeLocked()
}

// LeaveLocked gives up all sockets. It closes this launcher's copies without a shutdown(2), which would stop the
// sockets for the peer, too.
func (set *Set) LeaveLocked() {
	for _, g := range set.groups {
		if p, ok := g.transport.(*unixPath); ok && !g.sharedPath {
			p.removeAll()
		}
		g.forgetAll()
	}
	clear(set.groups)
	set.index.rebuild(set.groups)
	set.forgetPeerLocked()
	set.retry.failed = false
	set.spares.closeAll()
}

// ChangesLocked returns the changes that the peer does not know yet. The Set still owns the descriptors.
func (set *Set) ChangesLocked() (c Changes) {
	known := set.shared.known
	if known == nil {
		return c
	}
	attach := func(fd int) int {
		c.Files = append(c.Files, fd)
		return len(c.Files)
	}
	for a, before := range known {
		if set.groups[a] == nil {
			c.Groups = append(c.Groups, SharedGroup{groupFacts: before.groupFacts, Gone: true})
			delete(known, a)
		}
	}
	for a, g := range set.groups {
		now, before := g.share(), known[a]
		if now.groupFacts == before.groupFacts && slices.Equal(now.Slots, before.Slots) &&
			slices.Equal(now.Order, before.Order) {
			continue
		}
		inodes := map[int]uint64{}
		for _, s := range before.Slots {
			inodes[s.Number] = s.Inode
		}
		for _, s := range g.slots {
			if inodes[s.number] != s.inode {
				now.SlotFiles[s.number] = attach(s.fd)
			}
		}
		if u, ok := g.transport.(*udp); ok && u.flows != nil &&
			(len(now.SlotFiles) > 0 || now.TableSize != before.TableSize) {
			now.TableFile = attach(u.flows.Descriptor())
		}
		known[a], c.Groups = now, append(c.Groups, now)
	}
	return c
}

func (g *group) share() SharedGroup {
	shared := SharedGroup{
		groupFacts: groupFacts{Address: g.address, Overflows: g.overflows, PerClient: g.perClient},
		SlotFiles:  map[int]int{},
	}
	if !g.openedAt.IsZero() {
		shared.OpenedAt = g.openedAt.UnixNano()
	}
	if u, ok := g.transport.(*udp); ok && u.flows != nil {
		shared.TableSize = u.flows.Size()
	}
	p, isPath := g.transport.(*unixPath)
	if isPath {
		shared.Folder, shared.Current, shared.Unlinked = folderOf(g.address), p.current, p.unlinked
	}
	for _, s := range g.slots {
		one := sharedSlot{
			Number: s.number, Sequence: s.sequence, Inode: s.inode, Member: s.member, Listening: s.listening,
			Ephemeral: s.ephemeral,
			Private:   s.private, Tainted: s.tainted, Closed: s.isClosed(), Closing: s.isClosing(),
			Undecided: s.isUndecided(), Sharing: s.sharing.save(),
		}
		if s.owner != nil {
			one.Owner = s.owner.Number
		}
		if isPath {
			one.File = p.files[s.number].save(s.number)
		}
		shared.Slots = append(shared.Slots, one)
	}
	for _, s := range g.order {
		shared.Order = append(shared.Order, s.number)
	}
	return shared
}

// folderOf returns the zero value if the directory of the path does not exist.
func folderOf(a sockaddr.Address) folderID {
	var stat unix.Stat_t
	if unix.Stat(path.Dir(a.Path), &stat) != nil {
		return folderID{}
	}
	return folderID{stat.Dev, stat.Ino}
}

// MergeLocked takes over the peer's changes, and the descriptors in them. The function ownerOf returns nil for 0.
func (set *Set) MergeLocked(c Changes, ownerOf func(number int) *Owner) {
	take := func(file int) (fd int) {
		if file < 1 || file > len(c.Files) {
			return netfd.None
		}
		fd, c.Files[file-1] = c.Files[file-1], netfd.None
		return fd
	}
	defer func() { netfd.CloseAll(c.Files) }()
	if set.shared.peer == nil || len(c.Groups) == 0 {
		return
	}
	for _, shared := range c.Groups {
		a := shared.Address
		if a.IsPath() && (shared.Folder == folderID{} || shared.Folder != folderOf(a)) {
			continue
		}
		g := set.groups[a]
		if g == nil {
			g = set.newGroup(a)
		}
		// The follower learns that a path is shared when the leader sends it back.
		if _, sent := set.shared.known[a]; sent || set.shared.isFollower || !a.IsPath() {
			set.shared.known[a] = shared
		}
		set.groups[a], g.steeredByPeer, g.sharedPath = g, set.shared.isFollower, a.IsPath()
		set.mergeGroupLocked(g, shared, take, ownerOf)
		if shared.Gone {
			delete(set.groups, a)
			delete(set.shared.known, a)
		}
	}
	set.index.rebuild(set.groups)
	set.spares.prune(false)
	set.queues.checkOftenLocked()
}

func (set *Set) mergeGroupLocked(g *group, shared SharedGroup, take func(file int) int, ownerOf func(int) *Owner) {
	inodes, byNumber := map[int]uint64{}, map[int]*slot{}
	for _, one := range shared.Slots {
		inodes[one.Number] = one.Inode
	}
	for _, s := range g.slots {
		if inodes[s.number] == s.inode {
			byNumber[s.number] = s
		} else {
			g.forget(s)
		}
	}
	g.slots, g.order, g.overflows, g.perClient = nil, nil, shared.Overflows, shared.PerClient
	if shared.OpenedAt != 0 {
		g.openedAt = time.Unix(0, shared.OpenedAt)
	}
	for _, one := range shared.Slots {
		s := byNumber[one.Number]
		if s == nil {
			s = &slot{number: one.Number, inode: one.Inode, fd: take(shared.SlotFiles[one.Number])}
			if s.fd == netfd.None {
				continue
			}
			g.adopt(s)
		}
		if one.Member && !s.member && !g.steeredByPeer && g.address.Kind != sockaddr.UDP {
			set.hangups.AwaitHangup(s.fd)
		}
		s.merge(one, ownerOf, set.Clock.Now())
		g.slots, byNumber[s.number] = append(g.slots, s), s
	}
	for _, number := range shared.Order {
		if s := byNumber[number]; s != nil {
			g.order = append(g.order, s)
		}
	}
	switch t := g.transport.(type) {
	case *unixPath:
		t.current, t.unlinked = shared.Current, shared.Unlinked
		for _, one := range shared.Slots {
			t.files[one.Number] = one.File.restore()
		}
	case *udp:
		hasGrown := t.flows != nil && g.steeredByPeer && shared.TableSize > t.flows.Size()
		if shared.TableFile != 0 && (hasGrown || t.flows == nil && mayUseFlowTables()) {
			if fd := take(shared.TableFile); fd != netfd.None {
				if hasGrown {
					t.flows.Close()
				}
				t.flows = t.tables.inherit(fd)
			}
		}
	}
}

// merge applies the peer's description to a slot. For a slot of a local process it takes over only the membership and
// the listening state, because this launcher knows the rest better.
func (s *slot) merge(one sharedSlot, ownerOf func(int) *Owner, now time.Time) {
	s.member, s.listening = one.Member, one.Listening
	if s.owner != nil && !s.owner.Remote && s.owner.Number == one.Owner {
		return
	}
	if s.owner != nil && one.Owner == 0 {
		s.free(now)
	}
	since := func(first time.Time, holds bool) time.Time {
		if !holds {
			return time.Time{}
		} else if first.IsZero() {
			return now
		}
		return first
	}
	s.owner, s.place, s.sequence, s.sharing =
		ownerOf(one.Owner), procfs.Descriptor{}, one.Sequence, one.Sharing.restore()
	s.ephemeral, s.private, s.tainted, s.replaced = one.Ephemeral, one.Private, one.Tainted, one.Closing
	s.closedAt, s.boundAt = since(s.closedAt, one.Closed), since(s.boundAt, one.Undecided)
}

// mayUseFlowTables reports whether this launcher may load the BPF programs for a flow table. The peer may have more
// capabilities.
func mayUseFlowTables() bool {
	table, err := steer.NewFlowTable(steer.SmallTable)
	if err == nil {
		table.Close()
	}
	return err == nil
}

// adopt tells the transport of a socket that the peer has opened.
func (g *group) adopt(s *slot) {
	switch t := g.transport.(type) {
	case *unixPath:
		_ = t.openFolder()
		if len(t.files) == 0 {
			t.user = procfs.Credentials{UID: unix.Geteuid(), GID: unix.Getegid()}
		}
		k, _ := kindOf(s.fd)
		user := int(k.user)
		t.peerUser = &user
	case *unixAbstract:
		t.copies++
		if t.fd < 0 {
			t.fd, _ = unix.FcntlInt(uintptr(s.fd), unix.F_DUPFD_CLOEXEC, 0)
		}
	case *udp:
		t.sockets, t.triedTable = t.sockets+1, true
	}
}

// forget closes this launcher's copy of a slot, and changes neither the socket nor its file.
func (g *group) forget(s *slot) {
	p, isPath := g.transport.(*unixPath)
	if !isPath {
		g.transport.close(s)
		return
	}
	delete(p.files, s.number)
	p.closeFolderIfUnused()
	_ = unix.Close(s.fd)
}

func (g *group) forgetAll() {
	for _, s := range g.slots {
		g.forget(s)
	}
	g.slots, g.order = nil, nil
}
