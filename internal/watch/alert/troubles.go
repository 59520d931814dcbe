package alert

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// troubleRule is the problem of each lasting trouble that no other problem explains.
var troubleRule = rule{
	name: "WeirTrouble", severity: warning, page: "runbooks.md#lasting-troubles",
	remedy: remedy{
		effect: "The node has logged this, and it still lasts.",
		next:   "Remove the cause that the line names. The log has more, as with `journalctl -u weir -p warning`.",
	},
}

// troubles returns the lasting troubles of all nodes that have answered. Unless domains is nil, it leaves out
// those that are about anything else.
func (r *round) troubles(domains []string) (all []*weirv1.NodeTrouble) {
	foreign := func(name string) bool { return !slices.Contains(domains, name) }
	for _, id := range slices.Sorted(maps.Keys(r.notes)) {
		for _, t := range slices.Concat(r.notes[id].Troubles, r.notes[id].Harmless) {
			ofOthers := len(t.Domains) == 0 || slices.ContainsFunc(t.Domains, foreign)
			if (domains != nil && ofOthers) || r.isReplaced(t.Peer) {
				continue
			}
			one := &weirv1.NodeTrouble{
				NodeId: id, Severity: warning, Message: t.Message, Details: t.Details, Peer: t.Peer, Since: timestamppb.New(t.Since),
			}
			if t.Error {
				one.Severity = critical
			}
			if t.Alert != "" {
				one.Alert = "Weir" + t.Alert
			}
			if t.Note || (isLateLink(one) && len(degradedChecks.eval(r)) == 0) {
				one.Severity = noteSeverity
			}
			all = append(all, one)
		}
	}
	return all
}

// TroublesOf returns the troubles of all problems of a view.
func TroublesOf(view *weirv1.DiagnoseResponse) (all []*weirv1.NodeTrouble) {
	for _, p := range view.GetProblems() {
		all = append(all, p.GetTroubles()...)
	}
	return all
}

// withTroubles adds the troubles of one view to those of others. Views differ in details that have changed meanwhile.
func withTroubles(all, more []*weirv1.NodeTrouble) []*weirv1.NodeTrouble {
	known := all
	for _, t := range more {
		same := func(other *weirv1.NodeTrouble) bool {
			return other.GetNodeId() == t.GetNodeId() && other.GetMessage() == t.GetMessage() && other.GetPeer() == t.GetPeer() &&
				other.GetSince().AsTime().Equal(t.GetSince().AsTime())
		}
		if !slices.ContainsFunc(known, same) {
			all = append(all, t)
		}
	}
	return all
}

// placeTroubles adds each trouble to the problem that explains it. Each message that is left becomes a problem.
func placeTroubles(problems []*weirv1.ClusterProblem, troubles []*weirv1.NodeTrouble, running []string) []*weirv1.ClusterProblem {
	for _, t := range troubles {
		i := slices.IndexFunc(problems, func(p *weirv1.ClusterProblem) bool { return belongsTo(t, p, running) })
		if i < 0 {
			p := troubleRule.problem("")
			p.Labels, p.Since = map[string]string{"what": t.GetMessage()}, t.GetSince()
			if t.GetPeer() != "" {
				p.Labels["peer"] = t.GetPeer()
			}
			i, problems = len(problems), append(problems, p)
		}
		p := problems[i]
		p.Troubles = append(p.Troubles, t)
		if p.GetName() != troubleRule.name {
			continue
		}
		p.SeenBy = union(p.GetSeenBy(), []string{t.GetNodeId()})
		p.Cause = "at " + strings.Join(p.GetSeenBy(), ", ") + ": " + t.GetMessage()
		if t.GetPeer() != "" {
			p.Cause = "about " + t.GetPeer() + ": " + t.GetMessage()
		}
		if t.GetSeverity() == critical {
			p.Severity = critical
		}
	}
	return problems
}

// belongsTo reports whether a trouble is the state that a problem reports, or follows from it.
func belongsTo(t *weirv1.NodeTrouble, p *weirv1.ClusterProblem, running []string) bool {
	switch p.GetName() {
	case troubleRule.name:
		return p.GetLabels()["what"] == t.GetMessage() && p.GetLabels()["peer"] == t.GetPeer()
	case linksRule.name:
		return t.GetAlert() == "WeirNoLeader" || followsFromLinks(t.GetAlert(), t.GetPeer(), running)
	}
	node := cmp.Or(t.GetPeer(), t.GetNodeId())
	if p.GetName() != t.GetAlert() {
		return explains(p, &weirv1.ClusterProblem{Name: t.GetAlert(), Labels: map[string]string{instance: node}})
	}
	for _, value := range p.GetLabels() { // such as the domain and the name of a list
		if value != node && !strings.Contains(t.GetDetails()+" ", "="+value+" ") {
			return false
		}
	}
	return true
}

// TroubleLines returns the troubles of a problem as lines like "n1, n2: node does not answer (peer=n3)".
func TroubleLines(p *weirv1.ClusterProblem) (lines []string) {
	nodes := map[string][]string{}
	for _, t := range p.GetTroubles() {
		line := t.GetMessage()
		if t.GetDetails() != "" {
			line += " (" + t.GetDetails() + ")"
		}
		if nodes[line] == nil {
			lines = append(lines, line)
		}
		nodes[line] = union(nodes[line], []string{t.GetNodeId()})
	}
	for i, line := range lines {
		lines[i] = strings.Join(nodes[line], ", ") + ": " + line
	}
	return lines
}
