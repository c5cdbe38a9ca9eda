package steer

import (
	"net/netip"

	"golang.org/x/sys/unix"

	"hotupgrade.io/launcher/internal/bpf"
)

// Callers names the connections that come from the pod itself, by their addresses. Each value includes those before it.
type Callers int

const (
	Nobody   Callers = iota
	Loopback         // from 127.0.0.1 to 127.0.0.1, or from ::1 to ::1
	Local            // from any address to the same one, which only this host can send
)

const loopback4 = 127<<24 | 1

// Include reports what the code of ProgramWithCallers decides for a connection.
func (c Callers) Include(source, destination netip.Addr) bool {
	source, destination = source.Unmap(), destination.Unmap()
	isLoopback := source == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || source == netip.IPv6Loopback()
	return source.IsValid() && source == destination && (c == Local || c == Loopback && isLoopback)
}

// ProgramWithCallers is like Program, but selects the member with the given index for the callers.
func ProgramWithCallers(shares []Share, probes []Probe, callers Callers, index int) []unix.SockFilter {
	a := &bpf.Classic{}
	findProbe(a, probes, true)
	if callers != Nobody {
		findCaller(a, callers, index)
	}
	drawMember(a, shares, func() { a.Op(bpf.LdWordAbs, bpf.AdRandom) })
	return a.Finish()
}

// findCaller emits code that returns the index for a packet of the callers. Other packets continue after this code.
func findCaller(a *bpf.Classic, callers Callers, index int) {
	const others = "not a caller"
	check := func(source, destination uint32, loopback ...uint32) {
		for i, word := range loopback {
			offset := bpf.NetOff + 4*uint32(i)
			sameWord(a, offset+source, offset+destination, others)
			if callers == Loopback {
				a.SkipUnless(bpf.JeqK, word, others)
			}
		}
		a.Op(bpf.RetK, uint32(index))
	}
	a.Op(bpf.LdByteAbs, bpf.NetOff)
	a.Op(bpf.RshK, 4)
	a.JumpIf(bpf.JeqK, 4, "caller4", "caller6")
	a.Label("caller6")
	check(8, 24, 0, 0, 0, 1)
	a.Label("caller4")
	check(12, 16, loopback4)
	a.Label(others)
}
