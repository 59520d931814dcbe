package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// An Outcome is what became of a policy in its group's contest.
type Outcome uint8

// The outcomes.
const (
	Wins     Outcome = iota + 1 // applies
	Reported                    // the shadow that would apply: reported only
	Loses                       // matches, but another of its group wins
	NoMatch                     // does not match the request
	IsOff                       // never matches
)

var outcomeNames = [...]string{Wins: "wins", Reported: "shadow", Loses: "loses", NoMatch: "no_match", IsOff: "off"}

// String returns a word for a person.
func (o Outcome) String() string { return outcomeNames[o] }

// A Contest is one group and what became of its policies.
type Contest struct {
	Domain, Group string
	Contenders    []Contender // who wins over whom first, those off last
}

// A Contender is a policy in a Contest.
type Contender struct {
	Policy  *CompiledPolicy
	Outcome Outcome
	Why     string
}

// Explain shows the contest of every group for a request, sorted by group, the domain's
// own before those of "*". It is for people: it walks all policies and allocates.
func (s *Snapshot) Explain(f Facts, domain string, attributes []Attribute) []Contest {
	var c Choice
	s.Choose(f, domain, attributes, &c)
	c.scratch.ask(f, domain, attributes)
	c.scratch.access(s, s.domains[domain])
	return s.explain(&c, domain)
}

// explain shows the contests for the request that c was chosen for. Under a rollout, each group has
// the contest of its deciding arm.
func (s *Snapshot) explain(c *Choice, domain string) []Contest {
	var contests []Contest
	sc := &c.scratch
	for _, d := range s.documents(domain) {
		if d == nil {
			continue
		}
		sc.load(d.index, &sc.memo[0])
		contests = append(contests, d.explain(sc)...)
		sc.forget()
	}
	contests = slices.DeleteFunc(contests, func(g Contest) bool { return !c.decides(g.Contenders[0].Policy) })
	for _, g := range contests {
		for i := range g.Contenders {
			c.correct(&g.Contenders[i])
		}
	}
	return contests
}

// correct changes the outcome of a policy's contest if another spelling of the path has changed the choice.
func (c *Choice) correct(p *Contender) {
	at := slices.IndexFunc(c.Winners, func(w Winner) bool { return w.Policy == p.Policy })
	switch {
	case c.Access != NoAccess:
	case at >= 0 && p.Outcome > Reported:
		w := &c.Winners[at]
		p.Outcome, p.Why = Wins, "a route matches another form of the request, and no better policy matches it as written"
		if path := w.pathOf(c.scratch.attributes); path != "" {
			p.Why = "some routers read the path as " + quoted(strings.ReplaceAll(path, urlpath.KeptSlash, "%2F"))
		}
		if w.Shadow {
			p.Outcome = Reported
		}
	case p.Outcome != Wins:
	case p.Policy.Unlimited && !c.Exempt:
		p.Outcome, p.Why = Loses, "another reading of the path is not exempt"
	case at < 0 && p.Policy.spec.Meter != nil:
		p.Outcome, p.Why = Loses, "a policy that matches another form of the path bills the request"
	case at < 0 && p.Policy.spec.Shares:
		p.Outcome, p.Why = Loses, "a policy with the same id matches another form of the path, and charges its buckets"
	}
}

// explain shows the contests of one document.
func (d *domainPolicies) explain(sc *choiceScratch) []Contest {
	groups := map[string][]*entry{}
	for i := range d.entries {
		e := &d.entries[i]
		groups[e.rank.policy.Group] = append(groups[e.rank.policy.Group], e)
	}
	contests := make([]Contest, 0, len(groups))
	for name, entries := range groups {
		contest := Contest{Domain: d.name, Group: name}
		var enforced, first *entry // the winner, and the first that matches at all
		var matched []int32
		for _, e := range entries {
			contender := Contender{Policy: &d.policies[e.doc]}
			why := d.misfit(e, sc)
			if why != "" && d.fitsStrippedPath(e, sc) {
				why = ""
			} else if why == "" && d.withholdsExemption(e, sc) {
				why = fmt.Sprintf("path is %s without its parameters, which an unlimited policy must match too", quoted(sc.path.value))
			}
			isSecond := false
			if why == "" && e.rank.policy.Mode != document.Off && sc.path.value != "" {
				matched = append(matched, d.place[e.doc])
				isSecond = d.secondWinner(matched, sc) == d.place[e.doc]
			}
			switch {
			case e.rank.policy.Mode == document.Off && e.rank.policy.By != "":
				contender.Outcome, contender.Why = IsOff, "bypassed by "+e.rank.policy.By
			case e.rank.policy.Mode == document.Off:
				contender.Outcome, contender.Why = IsOff, "mode is off"
			case why != "":
				contender.Outcome, contender.Why = NoMatch, why
			case first == nil && e.rank.bypassed():
				contender.Outcome, contender.Why = Reported, "bypassed by "+e.rank.policy.By+", and only metered"
			case e.shadow && first == nil:
				contender.Outcome, contender.Why = Reported, "would win if it were enforced"
			case e.shadow:
				contender.Outcome, contender.Why = Loses, better(first, e)
			case enforced == nil && first != nil && first.rank.metersFor(e.rank):
				contender.Outcome, contender.Why = Loses, fmt.Sprintf("%q is bypassed, and meters the request instead", first.rank.policy.Name)
				enforced = first
			case enforced == nil:
				contender.Outcome, contender.Why = Wins, "the first of its group that matches"
				enforced = e
			case isSecond:
				contender.Outcome, contender.Why = Wins, "the first of its group that matches the path without its parameters"
			default:
				contender.Outcome, contender.Why = Loses, better(enforced, e)
			}
			if first == nil && contender.Outcome <= Reported {
				first = e
			}
			contest.Contenders = append(contest.Contenders, contender)
		}
		contest.Contenders = oneForEachPolicy(contest.Contenders)
		contests = append(contests, contest)
	}
	slices.SortFunc(contests, func(a, b Contest) int { return cmp.Compare(a.Group, b.Group) })
	return contests
}

// oneForEachPolicy keeps the best outcome of the routes of each policy.
func oneForEachPolicy(all []Contender) (kept []Contender) {
	best := map[*CompiledPolicy]int{}
	for i, c := range all {
		at, seen := best[c.Policy]
		if !seen || c.Outcome < all[at].Outcome || (strings.HasSuffix(all[at].Why, noRoute) && !strings.HasSuffix(c.Why, noRoute)) {
			best[c.Policy] = i
		}
	}
	for i, c := range all {
		if best[c.Policy] == i {
			kept = append(kept, c)
		}
	}
	return kept
}

// noRoute ends the reason of an entry whose route does not match.
const noRoute = " matches none of its routes as written"

// routeMisfit says why the loaded request does not have an entry's route as written, "" if it does.
func (e *entry) routeMisfit(sc *choiceScratch) string {
	r := e.route
	if r == nil || (sc.values[r.path] != "" && r.matches(sc)) {
		return ""
	}
	path, method := sc.values[r.path], sc.sent(httpattr.NameMethod)
	if path == "" {
		return "routes need the attribute path, which the request lacks"
	}
	return quoted(strings.TrimSpace(method+" "+path)) + noRoute
}

// misfit says why an entry does not match as written, "" if it does.
func (d *domainPolicies) misfit(e *entry, sc *choiceScratch) string {
	why := d.misfitAsSent(e, sc)
	if why != "" && sc.usual.differs() {
		d.withUsualCase(sc, func() { why = d.misfitAsSent(e, sc) })
	}
	return why
}

// misfitAsSent is misfit for one letter case of the method and the host.
func (d *domainPolicies) misfitAsSent(e *entry, sc *choiceScratch) string {
	if why := e.routeMisfit(sc); why != "" {
		return why
	}
	for i := range e.conditions {
		c := &e.conditions[i]
		if c.attribute == d.folded {
			continue
		}
		value := sc.values[c.attribute]
		if value == "" && sc.hasSource(c.spec.Attribute) {
			return fmt.Sprintf("match names %q, which is not known of this request", c.spec.Attribute)
		}
		if value == "" {
			return fmt.Sprintf("match names %q, which the request lacks", c.spec.Attribute)
		}
		if c.kind == pattern.Named {
			if !sc.InList(c.spec.Values[0], value) {
				return fmt.Sprintf("%s is %s, which is not in list %q", c.spec.Attribute, quoted(value), c.spec.Values[0])
			}
		} else if !c.spec.Matches(value, &sc.ips[c.attribute]) && !sc.endsFit(c) {
			return fmt.Sprintf("%s is %s, which does not match %.200s", c.spec.Attribute, quoted(value), c.spec)
		}
	}
	for i := range e.keyer.parts {
		if part := &e.keyer.parts[i]; !sc.has(part) {
			return sc.lacks(part, d.names[part.attribute])
		}
	}
	switch g, failed := e.guard, sc.failed; {
	case g == nil:
	case !g.on(sc.facts.Date()):
		return fmt.Sprintf("the schedule is off at %s: %.200s", time.Unix(0, sc.facts.Date()).In(g.schedules[0].Zone).Format(time.RFC3339), g.schedules[0])
	case sc.holds(g):
	case sc.failed > failed:
		return fmt.Sprintf("when cannot be evaluated for this request: %.200s", g.condition)
	default:
		return fmt.Sprintf("the request does not meet when: %.200s", g.condition)
	}
	return ""
}

// lacks says why a request has no value for a part of a key.
func (sc *choiceScratch) lacks(p *keyPart, attribute string) string {
	switch value := sc.values[p.attribute]; {
	case value == "":
		return fmt.Sprintf("key names %q, which the request lacks", attribute)
	case p.canon.Templates() != nil:
		return fmt.Sprintf("no template of %s matches %s", attribute, quoted(value))
	default:
		return fmt.Sprintf("key names %q, whose value is white space", attribute)
	}
}

// better says why one of two entries of a group comes first.
func better(winner, loser *entry) string {
	w, l := winner.rank, loser.rank
	name := w.policy.Name
	for _, by := range []struct {
		what        string
		first, last int
	}{
		{"has the higher priority", w.policy.Priority, l.policy.Priority},
		{"is more specific by attributes named", w.attributes, l.attributes},
		{"is more specific by plain values", w.values, l.values},
		{"is more specific by lists", w.lists, l.lists},
		{"is more specific by literal characters and bits", w.literal, l.literal},
		{"is more specific by a condition in when", w.conditions, l.conditions},
		{"is more specific by a schedule", w.scheduled, l.scheduled},
	} {
		if by.first != by.last {
			return fmt.Sprintf("%q %s: %d against %d", name, by.what, by.first, by.last)
		}
	}
	if winner.rank.mode() != loser.rank.mode() {
		return fmt.Sprintf("%q is a shadow policy, which wins ties for reporting", name)
	}
	return fmt.Sprintf("%q comes first by name", name)
}

// quoted quotes a value for a message, shortened to what a person reads.
func quoted(value string) string {
	if len(value) > 64 {
		value = value[:61] + "..."
	}
	return strconv.Quote(value)
}
