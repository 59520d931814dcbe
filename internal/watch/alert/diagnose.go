package alert

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Facts are what a diagnosis needs to know besides the metrics.
type Facts struct {
	// Quorum says why there is no leader, or that one more failure would lose the quorum.
	Quorum string
	// Incompatible is set if this node has no leader because other nodes refuse its release.
	Incompatible error
	// Regions says what is wrong with each other region, by its name.
	Regions map[string]string
	// LedgerMarked is set if the ledger may lack hits of today or yesterday.
	LedgerMarked bool
	// Incidents has the severities of the open incidents in the domains of a caller who is limited to some.
	Incidents []string
}

// freshFor is how long the metrics that were read for one diagnosis serve for others.
const freshFor = time.Second

// Diagnose asks all members until ctx ends, and evaluates the rules once at this node. It changes no alert. facts is
// called after the members have answered.
func (a *Alerter) Diagnose(ctx context.Context, facts func() Facts) (*weirv1.DiagnoseResponse, error) {
	domains, err := watch.Domains(ctx, "")
	if err != nil {
		return nil, err
	}
	answers, err := askTopic.Gather(ctx, a.asker, &question{Asker: a.cfg.NodeID, Has: math.MaxUint64, Fresh: true})
	if err != nil {
		return nil, err
	}
	known, leader := facts(), a.cfg.Leader()
	a.mu.Lock()
	s, silenced := a.state, a.silences
	a.mu.Unlock()
	r := &round{now: a.now(), readings: map[string]readings{}, notes: map[string]*Notes{}, facts: known, receivers: s.Receivers}
	for _, id := range answers.Nodes() {
		said := answers.Of[id]
		r.readings[id] = said.Readings
		if said.Notes != nil {
			r.notes[id], leader = said.Notes, cmp.Or(leader, said.Notes.Leader) // the leader may not reach this node
		}
	}
	r.led, r.stateless = leader != "", a.cfg.Stateless
	s.Roll.next(r, a.cfg.Table())
	problems, pending := r.problems(s.Verdict)
	notes := slices.DeleteFunc(slices.Clone(problems), func(p *weirv1.ClusterProblem) bool { return !isNote(p) })
	problems = slices.DeleteFunc(problems, func(p *weirv1.ClusterProblem) bool { return isNote(p) || r.isReplaced(nodeOf(p)) })
	notes = append(notes, r.replacementNotes()...)
	for _, p := range problems {
		p.Silenced = silenced.until(p.GetName(), p.GetLabels()).After(a.corrected(r.now))
	}
	troubles := &weirv1.ClusterProblem{Name: troubleRule.name, Troubles: r.troubles(domains)} // Merge gives each its place
	if domains != nil {
		foreign := func(p *weirv1.ClusterProblem) bool {
			if OfIncidents(p) {
				p.Since = nil // it may be that of another domain's incident
				return !slices.Contains(known.Incidents, p.GetSeverity())
			}
			name, ofDomain := p.GetLabels()[domain]
			return !ofDomain || !watch.Covers(domains, name)
		}
		return Merge(&weirv1.DiagnoseResponse{Problems: append(ranked(slices.DeleteFunc(problems, foreign)), troubles)}), nil
	}
	return Merge(&weirv1.DiagnoseResponse{
		NodeId: a.cfg.NodeID, Nodes: answers.Nodes(), Missing: answers.Missing(), Leader: leader, Notes: notes,
		Problems: append(ranked(problems), troubles), Promises: r.promises(problems, pending, answers.Missing()),
	}), nil
}

// OfIncidents reports whether a problem tells of open incidents, which have its severity.
func OfIncidents(p *weirv1.ClusterProblem) bool {
	return p.GetName() == "WeirAttack" || p.GetName() == "WeirSuspicion"
}

// readFresh returns the readings of this node as of now: its gauges are read again, and its counters' windows get what
// they have gained since the last sample.
func (a *Alerter) readFresh() readings {
	a.read()
	a.sampling.Lock()
	defer a.sampling.Unlock()
	if time.Since(a.freshAt) < freshFor {
		return a.fresh
	}
	families, _ := a.cfg.Registry.Gather() // with an error, it returns the metrics that it could collect
	sinceSample := history{counters: a.history.counters}
	a.fresh, a.freshAt = sinceSample.sample(a.now(), families, queries), time.Now()
	for _, q := range queries {
		if name := q.name(); q.over > 0 && len(a.readings[name]) > 0 {
			sum := maps.Clone(a.readings[name])
			for l, gain := range a.fresh[name] {
				sum[l] += gain
			}
			a.fresh[name] = sum
		}
	}
	return a.fresh
}

// diagnosed are the rules that can be problems.
var diagnosed = append(slices.DeleteFunc(slices.Concat(rules, doctorRules), func(r rule) bool { return r.severity == info }), zoneRule, unevenRule)

// remedyOf returns the remedy of a problem's rule. A node of a later release may report a rule that this one lacks.
func remedyOf(p *weirv1.ClusterProblem) remedy {
	switch p.GetName() {
	case linksRule.name:
		return linksRule.remedy
	case dialRule.name:
		return dialRule.remedy
	}
	if i := slices.IndexFunc(diagnosed, func(r rule) bool { return r.name == p.GetName() }); i >= 0 {
		return diagnosed[i].remedy
	}
	return remedy{}
}

// problem returns a problem of a rule that has no condition.
func (r *rule) problem(cause string) *weirv1.ClusterProblem {
	return &weirv1.ClusterProblem{
		Name: r.name, Severity: r.severity, Cause: cause, Effect: r.remedy.effect, Next: r.remedy.next, RunbookUrl: r.runbook(),
	}
}

// problems returns the instances whose conditions hold, if they name a cause, have become steady or fire in the last
// verdict. pending are the announced ones that are not steady yet.
func (r *round) problems(last verdict) (all, pending []*weirv1.ClusterProblem) {
	for _, rl := range diagnosed {
		values := rl.when.eval(r)
		for _, l := range slices.Sorted(maps.Keys(values))[:min(len(values), maxInstances)] {
			seen, known := last.Active[rl.id()][l]
			steady := rl.remedy.steady && known && r.now.Sub(seen.Since) >= steadyAfter
			due := rl.remedy.atOnce || steady || seen.Firing
			if !due && !rl.remedy.announced {
				continue
			}
			pairs := l.pairs()
			p := &weirv1.ClusterProblem{
				Name: rl.name, Severity: rl.severity, Labels: pairs, Cause: expand(rl.summary, pairs, values[l]),
				Effect: rl.remedy.effect, Next: expand(rl.remedy.next, pairs, values[l]), RunbookUrl: rl.runbook(),
			}
			if r.stateless && rl.remedy.statelessNext != "" {
				p.Next = rl.remedy.statelessNext
			}
			if rl.remedy.cause != "" {
				p.Cause = rl.remedy.cause
			}
			if detail := rl.remedy.detail; detail != nil {
				p.Cause = strings.TrimSuffix(p.GetCause()+": "+detail(r, pairs), ": ")
			}
			if known {
				p.Since = timestamppb.New(seen.Since)
			}
			if due {
				all = append(all, p)
			} else {
				pending = append(pending, p)
			}
		}
	}
	return all, pending
}

// ranked leaves out the problems that others explain, and sorts the rest. A cause of something critical is critical.
func ranked(all []*weirv1.ClusterProblem) (kept []*weirv1.ClusterProblem) {
	for _, p := range all {
		cause := slices.IndexFunc(all, func(other *weirv1.ClusterProblem) bool { return explains(other, p) })
		if cause < 0 {
			kept = append(kept, p)
		} else if p.GetSeverity() == critical {
			all[cause].Severity = critical
		}
	}
	sortProblems(kept)
	return kept
}

// sortProblems puts critical problems first, and among equals causes before symptoms.
func sortProblems(all []*weirv1.ClusterProblem) {
	place := func(p *weirv1.ClusterProblem) int {
		severe, atOnce := p.GetSeverity() == critical, remedyOf(p).atOnce
		return slices.Index([]bool{severe && atOnce, severe, atOnce, true}, true)
	}
	slices.SortStableFunc(all, func(a, b *weirv1.ClusterProblem) int { return cmp.Compare(place(a), place(b)) })
}

// explains reports whether one problem follows from another, or is a milder form of it.
func explains(cause, p *weirv1.ClusterProblem) bool {
	if cause.GetName() == p.GetName() {
		return cause.GetSeverity() == critical && p.GetSeverity() == warning && maps.Equal(cause.GetLabels(), p.GetLabels())
	}
	a, b := nodeOf(cause), nodeOf(p)
	otherNode := a != "" && b != "" && a != b
	return !otherNode && slices.Contains(strings.Fields(remedyOf(cause).explains), strings.TrimPrefix(p.GetName(), "Weir"))
}

// nodeOf returns the node that a problem blames, or "". A node's replicas lag because of other nodes.
func nodeOf(p *weirv1.ClusterProblem) string {
	if p.GetName() == "WeirReplicasLag" {
		return ""
	}
	return cmp.Or(p.GetLabels()[instance], p.GetLabels()["peer"], p.GetLabels()["member"])
}

func incompatibleDetail(r *round, _ map[string]string) string { return r.facts.Incompatible.Error() }

func quorumDetail(r *round, _ map[string]string) string { return r.facts.Quorum }

// riskDetail leaves out the advice, which the problem has too.
func riskDetail(r *round, _ map[string]string) string {
	risk, _, _ := strings.Cut(r.facts.Quorum, ":")
	return risk
}

// votersDetail says which voters there are, without the advice.
func votersDetail(r *round, _ map[string]string) string {
	_, voters, _ := strings.Cut(r.facts.Quorum, ": ")
	voters, _, _ = strings.Cut(voters, "; start ")
	return cmp.Or(voters, "the cluster has fewer nodes than bootstrap_expect")
}

func regionDetail(r *round, pairs map[string]string) string {
	return r.facts.Regions[pairs["peer_region"]]
}

func receiverDetail(r *round, pairs map[string]string) string {
	for _, status := range r.receivers {
		if status.Name == pairs["receiver"] {
			return status.Failure
		}
	}
	return ""
}

func certificateDetail(r *round, pairs map[string]string) string {
	left := certificateLeft.eval(r)[label(instance, pairs[instance])+label("use", pairs["use"])]
	if left <= 0 {
		return "it has expired"
	}
	return "it expires in " + spanText(left)
}

func versionsDetail(r *round, _ map[string]string) string {
	var all []string
	for l := range versions.eval(r) {
		all = append(all, l.pairs()["version"])
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}
