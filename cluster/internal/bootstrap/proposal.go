package bootstrap

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/ring"
)

// A proposal is a list of founders that a node has proposed or promised. The zero proposal is
// none.
type proposal struct {
	hash     uint64
	proposer event.Process // the only one that may found by it
	voters   []ring.Server
}

// newProposal returns what the first node of a list proposes in a round.
func newProposal(list []nodeinfo.Info, voters int, round uint32) proposal {
	p := proposal{proposer: event.Process{ID: list[0].ID, Boot: list[0].Boot}, voters: chooseVoters(list, voters)}
	var text strings.Builder
	fmt.Fprintf(&text, "round %d of %d founders", round, len(list))
	for _, n := range list {
		fmt.Fprintf(&text, "\n%q %d", n.ID, n.Boot)
	}
	for _, s := range p.voters {
		fmt.Fprintf(&text, "\nvoter %q %q", s.ID, s.Addr)
	}
	p.hash = max(xxh3.HashString(text.String()), 1) // 0 is none
	return p
}

// chooseVoters returns the first 1, 3 or 5 nodes of a list that keep what they vote in a data
// directory. A node that is alone need not have one.
func chooseVoters(list []nodeinfo.Info, voters int) []ring.Server {
	var able []ring.Server
	for _, n := range list {
		if n.Durable || len(list) == 1 {
			able = append(able, ring.Server{ID: n.ID, Addr: n.PeerAddr, Voter: true})
		}
	}
	most := min(voters, len(able))
	if most%2 == 0 {
		most--
	}
	return able[:max(most, 0)]
}

// hasVoter reports whether a node has the id and the address of one of the voters.
func (p proposal) hasVoter(n nodeinfo.Info) bool {
	return slices.ContainsFunc(p.voters, func(s ring.Server) bool { return s.ID == n.ID && s.Addr == n.PeerAddr })
}
