package alert

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// linksRule is the problem of nodes that run, but do not reach each other in time. [Merge] finds it.
var linksRule = rule{
	name: "WeirLinksFail", severity: critical, page: "runbooks.md#a-node-that-half-works",
	remedy: remedy{
		atOnce: true,
		effect: "Checks may be slow or degraded, and changes of policies may fail.",
		next: "Check the firewall in both directions, packet loss, the MTU and the processor. `weir cluster members` shows the " +
			"addresses. If you cannot repair a node now, stop it.",
	},
}

// linkSymptoms are the rules whose conditions follow from failing links, at either end.
var linkSymptoms = strings.Fields(`WeirNodeDown WeirNodeMissing WeirPeerUnreachable WeirSlowNode WeirQuorumAtRisk WeirDegraded
	WeirNodesDisagree WeirReplicasLag WeirForwardsSlow`)

// followsFromLinks reports whether failing links explain a rule's problem about a node, or about none if node is "".
func followsFromLinks(rule, node string, running []string) bool {
	return slices.Contains(linkSymptoms, rule) && (node == "" || slices.Contains(running, node))
}

// runningNodes returns the members that are known to run: those that have answered, and the leader. If the only node that
// has answered follows another, the others have a quorum without it, and it is not they that have failed.
func runningNodes(all *weirv1.DiagnoseResponse) []string {
	switch nodes, leader := all.GetNodes(), all.GetLeader(); {
	case leader == "":
		return nodes
	case len(nodes) == 1 && nodes[0] != leader:
		return union(nodes, all.GetMissing())
	default:
		return union(nodes, []string{leader})
	}
}

// A link is one node's calls to another.
type link struct {
	from, to string
	late     bool // the calls are answered, but often late
}

// failingLinks returns the links to running nodes that fail. A node says so in its troubles, or has got no answer from a
// member that has answered another node.
func failingLinks(views []*weirv1.DiagnoseResponse, answered, running []string, troubles []*weirv1.NodeTrouble) (links []link) {
	for _, t := range troubles {
		late := t.GetAlert() == "WeirForwardsSlow"
		if (late || t.GetAlert() == "WeirPeerUnreachable") && slices.Contains(running, t.GetPeer()) {
			links = append(links, link{from: t.GetNodeId(), to: t.GetPeer(), late: late})
		}
	}
	for _, view := range views {
		for _, id := range view.GetMissing() {
			if slices.Contains(answered, id) && slices.Contains(answered, view.GetNodeId()) {
				links = append(links, link{from: view.GetNodeId(), to: id})
			}
		}
	}
	return links
}

// linkProblems blames the node that failing links have in common. The remaining links are one problem that blames no node.
// Links that get no answers decide first, because a busy machine makes all of its links late.
func linkProblems(links []link, missing []string) (problems []*weirv1.ClusterProblem) {
	for len(links) > 0 {
		silent := slices.DeleteFunc(slices.Clone(links), func(l link) bool { return l.late })
		node := cmp.Or(commonEnd(silent, missing), commonEnd(links, missing))
		var own, others []link
		for _, l := range links {
			if node == "" || l.from == node || l.to == node {
				own = append(own, l)
			} else {
				others = append(others, l)
			}
		}
		p := linksRule.problem("links between running nodes fail: " + describeLinks(own))
		if node != "" {
			p.Cause, p.Labels = node+" runs, but its links fail: "+describeLinks(own), map[string]string{instance: node}
		}
		for _, l := range own {
			p.SeenBy = union(p.GetSeenBy(), []string{l.from})
		}
		problems, links = append(problems, p), others
	}
	return problems
}

// commonEnd returns the node that has failing links with more nodes than any other has, or "" if there is none. Among equals,
// it is the one that is missing from the diagnosis.
func commonEnd(links []link, missing []string) (node string) {
	partners := map[string][]string{}
	for _, l := range links {
		partners[l.from], partners[l.to] = union(partners[l.from], []string{l.to}), union(partners[l.to], []string{l.from})
	}
	most := 0
	for id, others := range partners {
		score := 2 * len(others)
		if slices.Contains(missing, id) {
			score++
		}
		if score > most {
			node, most = id, score
		} else if score == most {
			node = ""
		}
	}
	return node
}

// describeLinks returns a text like "from n1 to n3; from n3 to n1, n2".
func describeLinks(links []link) string {
	targets := map[string][]string{}
	for _, l := range links {
		targets[l.from] = union(targets[l.from], []string{l.to})
	}
	var parts []string
	for _, from := range slices.Sorted(maps.Keys(targets)) {
		parts = append(parts, "from "+from+" to "+strings.Join(targets[from], ", "))
	}
	return strings.Join(parts, "; ")
}
