package alert

import (
	"github.com/weir-io/weir/internal/base/condition"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// dialRule is the problem of nodes that form no cluster because they cannot dial each other. [Merge] finds it.
var dialRule = rule{
	name: "WeirCannotDial", severity: critical, page: "runbooks.md#nodes-that-cannot-dial-each-other",
	remedy: remedy{
		atOnce: true, explains: "NoLeader NodeDown NotReady PeerUnreachable PolicyFilesDiffer",
		effect: "These nodes do not become ready, and give no verdicts.",
		next: "Each node must be reachable at the address above. Correct its `--advertise` and `--peer-addr`, or open that port " +
			"in the firewall. A port cannot be mapped to another number.",
	},
}

// CannotFormCluster reports whether the views are those of nodes without a cluster, of which one cannot dial a peer.
// Such nodes know no members, so only this tells that they belong together. A view may be nil.
func CannotFormCluster(views []*weirv1.DiagnoseResponse) bool { return len(dialProblems(views)) > 0 }

// dialProblems returns one problem for all failed dials of nodes that have no cluster yet, or none.
func dialProblems(views []*weirv1.DiagnoseResponse) []*weirv1.ClusterProblem {
	var links []link
	for _, view := range views {
		if view.GetLeader() != "" || len(view.GetMissing()) > 0 {
			return nil
		}
		for _, t := range TroublesOf(view) {
			if t.GetMessage() == condition.CannotDial {
				links = append(links, link{from: t.GetNodeId(), to: t.GetPeer()})
			}
		}
	}
	if len(links) == 0 {
		return nil
	}
	return []*weirv1.ClusterProblem{dialRule.problem("nodes without a cluster cannot dial their peers: " + describeLinks(links))}
}
