package alert

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Merge returns what some nodes of one cluster see together. It prefers no node's view: each problem says who sees it, and
// each trouble is listed once. It leaves out only what another view disproves or explains, as that there is no leader.
// The result of Merge is a view too. The views are not changed.
func Merge(views ...*weirv1.DiagnoseResponse) *weirv1.DiagnoseResponse {
	all := &weirv1.DiagnoseResponse{Leader: commonLeader(views)}
	var troubles []*weirv1.NodeTrouble
	for _, view := range views {
		all.NodeId = cmp.Or(all.GetNodeId(), view.GetNodeId())
		all.Nodes, all.Missing = union(all.GetNodes(), view.GetNodes()), union(all.GetMissing(), view.GetMissing())
		troubles = withTroubles(troubles, slices.Concat(TroublesOf(view), notedTroubles(view)))
		for _, p := range view.GetProblems() {
			if !isDisproved(p, all.GetLeader()) && !isDerived(p) {
				all.Problems = withProblem(all.GetProblems(), p, view.GetNodeId())
			}
		}
	}
	troubles, all.Notes = separateNotes(views, troubles)
	all.Notes = append(notesOfRules(views), all.GetNotes()...)
	running := runningNodes(all)
	all.Missing = slices.DeleteFunc(all.GetMissing(), func(id string) bool { return slices.Contains(all.GetNodes(), id) })
	links := dialProblems(views)
	if len(links) == 0 {
		links = linkProblems(failingLinks(views, all.GetNodes(), running, troubles), all.GetMissing())
	}
	// The links between incompatible releases fail although the network works.
	if len(links) > 0 && !RefuseEachOther(all) {
		follows := func(p *weirv1.ClusterProblem) bool { return followsFromLinks(p.GetName(), nodeOf(p), running) }
		all.Problems = append(links, slices.DeleteFunc(all.GetProblems(), follows)...)
	}
	all.Problems = placeTroubles(ranked(all.GetProblems()), troubles, running)
	sortProblems(all.GetProblems())
	all.Promises = mergePromises(views, all)
	return all
}

// RefuseEachOther reports whether a view is that of a node which others refuse for its release. The others may not list it as
// a member. A view may be nil.
func RefuseEachOther(views ...*weirv1.DiagnoseResponse) bool {
	return slices.ContainsFunc(views, func(view *weirv1.DiagnoseResponse) bool {
		return slices.ContainsFunc(view.GetProblems(), func(p *weirv1.ClusterProblem) bool { return p.GetName() == incompatibleRelease })
	})
}

// isDerived reports whether [Merge] makes a problem from the troubles of all views, instead of taking it from one.
func isDerived(p *weirv1.ClusterProblem) bool {
	return slices.Contains([]string{troubleRule.name, linksRule.name, dialRule.name}, p.GetName())
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// commonLeader returns the leader that most views name, or "" if none names any.
func commonLeader(views []*weirv1.DiagnoseResponse) (leader string) {
	named := map[string]int{}
	for _, view := range views {
		if id := view.GetLeader(); id != "" {
			named[id]++
			if named[id] > named[leader] {
				leader = id
			}
		}
	}
	return leader
}

// isDisproved reports whether a problem says that there is no leader, although another node knows one.
func isDisproved(p *weirv1.ClusterProblem, leader string) bool {
	return p.GetName() == "WeirNoLeader" && leader != ""
}

// withProblem adds a copy of a problem without its troubles, or adds its observers to the same problem of another view.
func withProblem(all []*weirv1.ClusterProblem, p *weirv1.ClusterProblem, seenBy string) []*weirv1.ClusterProblem {
	i := slices.IndexFunc(all, func(other *weirv1.ClusterProblem) bool {
		// A cause may hold a figure, which differs from moment to moment. Only a missing quorum looks different from each node.
		sameCause := p.GetName() != "WeirNoLeader" || other.GetCause() == p.GetCause()
		return other.GetName() == p.GetName() && maps.Equal(other.GetLabels(), p.GetLabels()) && sameCause
	})
	if i < 0 {
		i, all = len(all), append(all, proto.CloneOf(p))
		all[i].Troubles = nil
	} else if p.GetSeverity() == critical && all[i].GetSeverity() != critical {
		all[i].Severity, all[i].Cause = critical, p.GetCause()
	}
	if seenBy != "" {
		all[i].SeenBy = union(all[i].GetSeenBy(), []string{seenBy})
	}
	return all
}

// mergePromises returns the worst state that a view reports for each promise. A state that is unknown in one view is known
// if another has heard all nodes.
func mergePromises(views []*weirv1.DiagnoseResponse, merged *weirv1.DiagnoseResponse) (all []*weirv1.ClusterPromise) {
	weight := func(p *weirv1.ClusterPromise) int {
		return slices.Index([]string{Unknown, Skipped, Holds, Pending, Broken}, p.GetState())
	}
	for _, view := range views {
		for _, p := range view.GetPromises() {
			disproved := func(found *weirv1.ClusterProblem) bool {
				return found.GetCause() == p.GetNote() && isDisproved(found, merged.GetLeader())
			}
			if slices.ContainsFunc(view.GetProblems(), disproved) {
				p = &weirv1.ClusterPromise{Text: p.GetText(), State: Unknown, Note: "not reported by " + view.GetNodeId()}
			}
			i := slices.IndexFunc(all, func(other *weirv1.ClusterPromise) bool { return other.GetText() == p.GetText() })
			if i < 0 {
				all = append(all, proto.CloneOf(p))
			} else if weight(p) > weight(all[i]) {
				all[i] = proto.CloneOf(p)
			}
		}
	}
	markPromises(all, Broken, merged.GetProblems())
	return all
}
