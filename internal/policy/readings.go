package policy

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// readingsOf returns the readings of a request's path that differ from its attribute path. ok is false if the request
// lacks that attribute or the raw path.
func readingsOf(attributes []Attribute) (others []string, ok bool) {
	path, raw := valueOf(attributes, httpattr.NamePath), valueOf(attributes, urlpath.RawAttribute)
	if path == "" || !strings.HasPrefix(raw, "/") {
		return nil, false
	}
	isSent := func(reading string) bool { return httpattr.PathValue(reading) == path }
	return slices.DeleteFunc(urlpath.Readings(raw), isSent), true
}

// withPath returns a copy of a request's attributes with another reading of its path.
func withPath(attributes []Attribute, reading string) []Attribute {
	other := slices.DeleteFunc(slices.Clone(attributes), func(a Attribute) bool {
		return a.Key == httpattr.NamePath || httpattr.IsEndsOf(a.Key, httpattr.NamePath)
	})
	other = append(other, Attribute{httpattr.NamePath, httpattr.PathValue(reading)})
	if name, ends, ok := httpattr.Ends(httpattr.NamePath, reading); ok {
		return append(other, Attribute{name, ends})
	}
	if escaped := valueOf(attributes, httpattr.EndsPrefix+urlpath.RawAttribute); escaped != "" { // see [urlpath.RawText]
		ends, _ := urlpath.Unescape(escaped)
		other = append(other, Attribute{httpattr.EndsPrefix + httpattr.NamePath, ends})
	}
	return other
}

// A readingChoice is what applies to one reading of a path.
type readingChoice struct {
	winners  []Winner
	access   Access
	by       string
	accessBy string
	exempt   bool
	// bill holds the winners that bill the request, the best-ranked first.
	bill   []Winner
	trials []Trial
}

// readingChoice returns a copy of what c has just chosen.
func (c *Choice) readingChoice(reading uint8) readingChoice {
	r := readingChoice{winners: slices.Clone(c.Winners), access: c.Access, by: c.By, accessBy: c.scratch.accessBy}
	r.exempt = c.Exempt || c.Access == Allow
	for i := range r.winners {
		r.winners[i].reading = reading
	}
	r.bill, r.trials = billOf(r.winners), slices.Clone(c.Trials)
	for i := range r.trials {
		r.trials[i].Winners = slices.Clone(r.trials[i].Winners)
	}
	return r
}

// billOf returns the winners that bill a request, the best-ranked first.
func billOf(winners []Winner) []Winner {
	bill := slices.DeleteFunc(slices.Clone(winners), func(w Winner) bool { return !w.bills() })
	slices.SortFunc(bill, compareRanks)
	return bill
}

// bills reports whether a winner is metered and no mere shadow. A policy that an emergency has bypassed still bills.
func (w *Winner) bills() bool {
	return w.Policy.spec.Meter != nil && (!w.Shadow || w.entry.rank.bypassed())
}

func compareRanks(a, b Winner) int { return a.entry.rank.compare(b.entry.rank) }

// compareBills puts the reading first whose metered policies rank best. If one bill begins with the other, the longer
// one comes first.
func compareBills(a, b readingChoice) int {
	both := min(len(a.bill), len(b.bill))
	return cmp.Or(slices.CompareFunc(a.bill[:both], b.bill[:both], compareRanks), cmp.Compare(len(b.bill), len(a.bill)))
}

// chooseForReadings is [Snapshot.ChooseNext] for a request that has its raw path. Unlike that, it allocates.
func (s *Snapshot) chooseForReadings(domain string, attributes []Attribute, c *Choice) {
	others, ok := readingsOf(attributes)
	all := make([]readingChoice, 1+len(others))
	for i, reading := range others {
		s.chooseForPath(domain, withPath(attributes, reading), c)
		all[i+1] = c.readingChoice(uint8(i + 1))
	}
	s.chooseForPath(domain, attributes, c) // last, so that the warnings in c are those of the attribute path
	all[0], c.PathReadings = c.readingChoice(0), ok
	c.combineAccess(all)
	c.Winners, c.Trials = c.Winners[:0], c.Trials[:0]
	if c.Access != NoAccess {
		return
	}
	otherBill := c.combineWinners(all)
	c.AmbiguousBill = otherBill && strings.HasPrefix(valueOf(attributes, urlpath.RawAttribute), "//")
	slices.SortStableFunc(c.Winners, func(a, b Winner) int { return s.compareOrder(a.Policy, b.Policy) })
	c.combineTrials(all)
}

// combineWinners adds the winners of all readings to c, but of those that bill only the billed reading's. It reports
// whether another reading would bill another bucket.
func (c *Choice) combineWinners(all []readingChoice) (otherBill bool) {
	billed := slices.MinFunc(all, compareBills)
	for _, r := range all {
		for _, w := range r.winners {
			if w.Policy.spec.Meter == nil || chargesBuckets(billed.winners, w) {
				c.addOnce(0, w)
			} else if w.bills() {
				otherBill = true
			} else if !hasPolicy(billed.winners, w.Policy) && !hasPolicy(c.Winners, w.Policy) { // a shadow is metered once
				c.addOnce(0, w)
			}
		}
	}
	return otherBill
}

// combineTrials gives c one trial for each rollout, with the winners that each arm has for all readings together.
// c has its combined winners.
func (c *Choice) combineTrials(all []readingChoice) {
	all = slices.DeleteFunc(slices.Clone(all), func(r readingChoice) bool { return r.access != NoAccess }) // they met no rollout
	for i := range all[0].trials {
		t := Trial{Rollout: all[0].trials[i].Rollout}
		for _, arm := range [...]Arm{Current, Candidate} {
			ofArm := make([]readingChoice, len(all))
			for j, r := range all {
				one := &r.trials[i]
				winners := slices.DeleteFunc(slices.Clone(one.Winners), func(w Winner) bool { return w.Policy.Arm != arm })
				ofArm[j] = readingChoice{winners: winners, bill: billOf(winners)}
				t.Failed[arm] += one.Failed[arm]
				t.Took[arm] += one.Took[arm]
				t.candidate = t.candidate || one.candidate
			}
			var combined Choice
			combined.combineWinners(ofArm)
			t.Winners = append(t.Winners, combined.Winners...)
		}
		t.Incomparable = !t.agreesWith(c.Winners)
		c.Trials = append(c.Trials, t)
	}
}

// agreesWith reports whether the deciding arms of a trial have exactly those of the winners that are of its domain.
func (t *Trial) agreesWith(winners []Winner) bool {
	decided := slices.DeleteFunc(slices.Clone(t.Winners), func(w Winner) bool { return !t.Decides(w.Policy) })
	isMissing := func(w Winner) bool { return !chargesBuckets(winners, w) }
	isExtra := func(w Winner) bool { return w.Policy.Domain == t.Domain && !chargesBuckets(decided, w) }
	return !slices.ContainsFunc(decided, isMissing) && !slices.ContainsFunc(winners, isExtra)
}

// combineAccess blocks a request if any reading is blocked, and allows or exempts it only if all readings are. c has the
// choice for the first reading.
func (c *Choice) combineAccess(all []readingChoice) {
	blocked := slices.IndexFunc(all, func(r readingChoice) bool { return r.access == Block })
	if blocked >= 0 {
		c.Access, c.By, c.scratch.accessBy = Block, all[blocked].by, all[blocked].accessBy
	} else if slices.ContainsFunc(all, func(r readingChoice) bool { return r.access != Allow }) {
		c.Access, c.By = NoAccess, ""
	}
	c.Exempt = c.Access == NoAccess && !slices.ContainsFunc(all, func(r readingChoice) bool { return !r.exempt })
	if !c.Exempt {
		c.Unlimited = c.Unlimited[:0]
	}
}

func hasPolicy(winners []Winner, p *CompiledPolicy) bool {
	return slices.ContainsFunc(winners, func(w Winner) bool { return w.Policy == p })
}

// chargesBuckets reports whether one of the winners is w's policy with w's key.
func chargesBuckets(winners []Winner, w Winner) bool {
	return slices.ContainsFunc(winners, func(o Winner) bool { return o.Hash == w.Hash && o.Policy == w.Policy })
}

// addOnce appends w to c.Winners, unless one of c.Winners[from:] has the same key. Policies that share an id have the
// same keys, and their limits of one name have one bucket. So w then keeps only the limits that are not charged yet.
// An enforcing winner replaces a shadow.
func (c *Choice) addOnce(from int, w Winner) {
	for i := from; i < len(c.Winners); i++ {
		switch o := &c.Winners[i]; {
		case o.Hash != w.Hash:
		case o.Shadow && !w.Shadow:
			c.Winners = slices.Delete(c.Winners, i, i+1)
			i--
		default:
			w.Limits = withoutLimits(w.Limits, o.Limits)
		}
	}
	if len(w.Limits) > 0 {
		c.Winners = append(c.Winners, w)
	}
}

// withoutLimits returns the limits that are not among the charged ones.
func withoutLimits(limits, charged []CompiledLimit) (rest []CompiledLimit) {
	for _, l := range limits {
		if !slices.ContainsFunc(charged, func(o CompiledLimit) bool { return o.Rule.Hash == l.Rule.Hash }) {
			rest = append(rest, l)
		}
	}
	return rest
}

// compareOrder compares two policies by the order of [Choice.Winners].
func (s *Snapshot) compareOrder(a, b *CompiledPolicy) int {
	if a.Domain == b.Domain {
		return cmp.Compare(a.Ordinal, b.Ordinal)
	}
	if s.Has(a.Domain) {
		return -1
	}
	return 1
}

// pathOf returns the reading of a request's path for which a winner was chosen, or "" if that is the attribute path.
func (w *Winner) pathOf(attributes []Attribute) string {
	if w.reading == 0 {
		return ""
	}
	others, _ := readingsOf(attributes)
	return httpattr.PathValue(others[w.reading-1])
}

// SelectReading makes [Reader.AppendPart] use the reading of the path under which a policy has a key.
func (r *Reader) SelectReading(p *CompiledPolicy, key bucket.Hash) {
	r.path = ""
	if r.sc.sent(urlpath.RawAttribute) == "" {
		return
	}
	var c Choice
	r.of.Choose(r.sc.facts, r.sc.domain, r.sc.attributes, &c)
	for i := range c.Winners {
		if w := &c.Winners[i]; w.Policy == p && w.Hash == key {
			r.path = w.pathOf(r.sc.attributes)
		}
	}
}
