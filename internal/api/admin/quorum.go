package admin

import (
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/api/body"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A Quorum knows whom a node reaches. If [Members] is one, the list of members shows that.
type Quorum interface {
	// Answers returns the process of a node that answers, and false if none does.
	Answers(id string) (ring.Boot, bool)
	// QuorumWarning says why there is no leader, or that one more failure would lose the quorum; else it is empty.
	QuorumWarning() string
}

// addQuorum adds to a list of members who answers, the nodes that the table lacks, and the warning.
func (a *Admin) addQuorum(out *weirv1.ListMembersResponse) {
	q, ok := a.cfg.Members.(Quorum)
	if !ok {
		return
	}
	out.QuorumWarning = q.QuorumWarning()
	servers, _ := a.cfg.Log.Servers() // none if raft is down
	if !slices.ContainsFunc(servers, func(s ring.Server) bool { return s.ID == a.cfg.NodeID }) {
		servers = append(slices.Clip(servers), ring.Server{ID: a.cfg.NodeID})
	}
	for _, s := range servers {
		listed := slices.ContainsFunc(out.Members, func(m *weirv1.Member) bool { return m.GetNodeId() == s.ID })
		if _, answers := q.Answers(s.ID); listed || !answers && !s.Voter {
			continue
		}
		m := &weirv1.Member{NodeId: s.ID, PeerAddr: s.Addr, RaftSuffrage: "non-voter", Version: a.cfg.Members.Version(s.ID)}
		switch {
		case s.Voter:
			m.RaftSuffrage = "voter"
		case s.Addr == "":
			m.RaftSuffrage = "none"
		}
		out.Others = append(out.Others, m)
	}
	slices.SortFunc(out.Others, func(a, b *weirv1.Member) int { return strings.Compare(a.GetNodeId(), b.GetNodeId()) })
	for _, m := range slices.Concat(out.Members, out.Others) {
		if a.hasResigned(m.GetNodeId()) && m.GetRaftSuffrage() == "voter" {
			m.RaftSuffrage = "non-voter"
		}
		switch boot, answers := q.Answers(m.GetNodeId()); {
		case !answers:
			m.Absence = body.Unreachable
		case uint64(boot) != m.GetBoot():
			m.Absence = body.Joining
		}
	}
}

// hasResigned reports whether a node says that it has passed its vote on. The log of a node that stopped earlier lacks that change.
func (a *Admin) hasResigned(id string) (resigned bool) {
	if members, ok := a.cfg.Members.(interface{ Abstains(id string) (bool, bool) }); ok {
		_, resigned = members.Abstains(id)
	}
	return resigned
}
