package cmdsocket

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// PeersVariable has the same syntax as the option --peer-uid. The operator sets it in a pod.
const PeersVariable = "HOTUPGRADE_PEER_UIDS"

// Peers lists the users that may send commands, in addition to root and the launcher's own user.
type Peers struct {
	any  bool
	uids []uint32
}

// Set reads "any", or UIDs that are separated by commas.
func (p *Peers) Set(text string) error {
	for word := range strings.SplitSeq(text, ",") {
		if word == "any" {
			p.any = true
			continue
		}
		uid, err := strconv.ParseUint(word, 10, 32)
		if err != nil {
			return fmt.Errorf("%q is neither a UID nor `any`", word)
		}
		p.uids = append(p.uids, uint32(uid))
	}
	return nil
}

// ReadVariable adds the users in PeersVariable.
func (p *Peers) ReadVariable(getenv func(string) string) error {
	if text := getenv(PeersVariable); text != "" {
		if err := p.Set(text); err != nil {
			return fmt.Errorf("cannot read %s: %w", PeersVariable, err)
		}
	}
	return nil
}

func (p Peers) allow(uid uint32) bool {
	return p.any || uid == 0 || int(uid) == os.Getuid() || slices.Contains(p.uids, uid)
}
