// Package settle tells whether a cluster has settled: it has a leader, no partition moves, and every one has its
// replica. A [Gate] keeps a node that has just started out of service until then, and [Probe] asks it
// for a running node.
//
// The package starts no goroutine. A Gate is safe for concurrent use, and takes the time as an argument.
package settle

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/weir-io/weir/internal/api/body"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	// Calm is how long nothing must be pending. Members tell of their copies four times a second, and only
	// of those that have begun.
	Calm   = time.Second
	maxLag = 2 * time.Second // replicas that are so far behind are not in sync
)

// NoLeader says why a node knows no leader. One of an earlier release gives no reason.
func NoLeader(r *weirv1.ListMembersResponse) string {
	return "no leader: " + cmp.Or(r.GetQuorumWarning(), "policies and the partition table cannot change until most voters see each other")
}

// CountUp returns how many members of a table are up.
func CountUp(table *weirv1.GetTableResponse) (up int) {
	for _, m := range table.GetMembers() {
		if m.GetState() == weirv1.Member_STATE_UP {
			up++
		}
	}
	return up
}

// Pending returns what keeps a cluster from being settled with at least so many members up.
func Pending(list *weirv1.ListMembersResponse, table *weirv1.GetTableResponse, least int) (what []string) {
	switch {
	case list.GetLeader() == "":
		return []string{NoLeader(list)}
	case len(table.GetRows()) != ring.Partitions:
		return []string{"the cluster has no table yet"}
	}
	for _, m := range slices.Concat(list.GetMembers(), list.GetOthers()) {
		switch {
		case m.GetAbsence() == body.Joining:
			what = append(what, m.GetNodeId()+" is joining")
		case m.Filling == nil && (m.GetState() == weirv1.Member_STATE_UP || m.GetOwned()+m.GetReplicated() > 0):
			what = append(what, m.GetNodeId()+" is unreachable")
		case m.GetState() == weirv1.Member_STATE_SILENT && m.Filling != nil:
			what = append(what, m.GetNodeId()+" is coming back")
		case m.GetFilling() > 0:
			what = append(what, fmt.Sprintf("%s is getting %s", m.GetNodeId(), partitions(int(m.GetFilling()))))
		case m.GetReplicaLagSeconds() >= maxLag.Seconds():
			what = append(what, fmt.Sprintf("the replicas of %s are %gs behind", m.GetNodeId(), m.GetReplicaLagSeconds()))
		}
	}
	up := CountUp(table)
	if least = max(least, 1); up < least {
		return append(what, fmt.Sprintf("%d of %d members are up", up, least))
	}
	members := make([]ring.Member, len(table.GetMembers()))
	for i, m := range table.GetMembers() {
		members[i] = ring.Member{ID: m.GetNodeId(), Zone: m.GetZone(), State: ring.MemberState(m.GetState())}
	}
	// The table shows only the moves that have begun, so it is compared with where partitions belong.
	want, moving, bare := ring.Place(members), 0, 0
	for p, row := range table.GetRows() {
		switch to := want.Rows[p]; {
		case row.GetReplica() < 0 && to.Replica != ring.None:
			bare++
		case row.GetTarget() >= 0 || row.GetOwner() != int32(to.Owner) || row.GetReplica() != int32(to.Replica):
			moving++
		}
	}
	if moving > 0 {
		what = append(what, partitions(moving)+" to move")
		what = append(what, resting(table, want)...)
	}
	if bare > 0 {
		what = append(what, partitions(bare)+" without a replica")
	}
	return what
}

// resting returns a sentence for each member that should own partitions, but neither owns nor receives any. Only the leader
// knows the reason, which is usually a rest.
func resting(table *weirv1.GetTableResponse, want *ring.Table) (what []string) {
	for place, m := range table.GetMembers() {
		receives := slices.ContainsFunc(table.GetRows(), func(r *weirv1.Row) bool { return r.GetTarget() == int32(place) })
		if m.GetOwned() == 0 && !receives && want.Owned(m.GetNodeId()) > 0 {
			what = append(what, m.GetNodeId()+" gets no partitions yet (after a failure, a node rests for 10s to 32m: see weir doctor)")
		}
	}
	return what
}

// PendingVoters returns a sentence if one more failure would cost the quorum although three members are up. It
// accepts a single voter, which a setting may ask for.
func PendingVoters(list *weirv1.ListMembersResponse, table *weirv1.GetTableResponse) []string {
	voters := 0
	for _, m := range slices.Concat(list.GetMembers(), list.GetOthers()) {
		if m.GetRaftSuffrage() == "voter" {
			voters++
		}
	}
	if list.GetLeader() == "" || list.GetQuorumWarning() == "" || voters < 2 || CountUp(table) < 3 {
		return nil
	}
	return []string{list.GetQuorumWarning()}
}

func partitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return humanize.Comma(int64(n)) + " partitions"
}
