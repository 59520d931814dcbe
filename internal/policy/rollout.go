package policy

import (
	"maps"
	"slices"
	"strconv"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

// An Arm is one of the two documents of a rollout.
type Arm uint8

// The arms. Outside of rollouts all policies are Current.
const (
	Current Arm = iota
	Candidate
)

// A Rollout puts a candidate beside the current document of a domain.
type Rollout struct {
	Domain  string
	Version bucket.PolicyVersion // of the candidate; it also fixes the order in which rows change arms
	Base    bucket.PolicyVersion // that verdicts of the current arm carry
	Percent int                  // of the rows that the candidate decides for
	// Candidate is nil at a node that has not loaded it. The current document decides alone there.
	Candidate *document.Document
}

// arm returns the arm of a key's row. A row that is the candidate's stays so when Percent grows.
func (r *Rollout) arm(key bucket.Hash) Arm {
	const stride = 633 // odd and near Partitions/φ, so that successive rollouts begin with other rows
	place := (uint64(key.Partition()) + uint64(r.Version)*stride) % bucket.Partitions
	if place*100 < uint64(r.Percent)*bucket.Partitions {
		return Candidate
	}
	return Current
}

// A fork is a rollout in a snapshot.
type fork struct {
	Rollout
	arms [2]*domainPolicies // nil: the domain has no document, or the candidate is not loaded
	// twins pairs the policies of the two arms that charge the same keys, in both directions.
	twins map[*CompiledPolicy]*CompiledPolicy
}

// WithRollout returns the snapshot with one more rollout, whose policies are appended to Policies.
// If prev, which may be nil, has the same candidate, it is not compiled again. An error is of type
// [document.Problems].
func (s *Snapshot) WithRollout(prev *Snapshot, r Rollout) (*Snapshot, error) {
	f := &fork{Rollout: r, arms: [2]*domainPolicies{Current: s.domain(r.Domain)}}
	next := *s
	next.forks = map[string]*fork{r.Domain: f}
	maps.Copy(next.forks, s.forks)
	if r.Candidate == nil {
		return &next, nil
	}
	c := prev.candidate(r.Domain)
	if !c.compiledFrom(r.Candidate, s.warm) || prev.keys != s.keys {
		var problems document.Problems
		if c, problems = compileDomain(r.Candidate, s.keys, s.warm); len(problems) > 0 {
			return nil, problems
		}
		for i := range c.policies {
			c.policies[i].Arm = Candidate
		}
	}
	c = c.at(len(s.Policies))
	next.Policies = slices.Clone(s.Policies)
	for i := range c.policies {
		next.Policies = append(next.Policies, &c.policies[i])
	}
	next.signals = slices.Clone(s.signals)
	for _, signal := range c.signals { // a signal that both arms follow keeps its current settings
		if at, listed := slices.BinarySearchFunc(next.signals, signal, compareSignals); !listed {
			next.signals = slices.Insert(next.signals, at, signal)
		}
	}
	f.arms[Candidate], f.twins = c, twins(f.arms[Current], c)
	return &next, nil
}

// Rollout returns the rollout of a domain, nil if none runs.
func (s *Snapshot) Rollout(domain string) *Rollout {
	if f := s.forks[domain]; f != nil {
		return &f.Rollout
	}
	return nil
}

// candidate returns the compiled candidate of a domain, nil for none.
func (s *Snapshot) candidate(domain string) *domainPolicies {
	if s == nil || s.forks[domain] == nil {
		return nil
	}
	return s.forks[domain].arms[Candidate]
}

// twins pairs the policies of two documents that have the same id and key, and are both global or both regional.
// Those that share their id with others must have the same name too.
func twins(current, candidate *domainPolicies) map[*CompiledPolicy]*CompiledPolicy {
	if current == nil {
		return nil
	}
	shared := map[string]bool{}
	for _, p := range slices.Concat(current.policies, candidate.policies) {
		shared[p.spec.ID] = shared[p.spec.ID] || p.spec.Shares
	}
	byKey, pairs := map[string]*CompiledPolicy{}, map[*CompiledPolicy]*CompiledPolicy{}
	for _, d := range []*domainPolicies{current, candidate} {
		for i := range d.entries {
			e := &d.entries[i]
			if d.place[e.doc] != int32(i) { // a further route of its policy
				continue
			}
			p, key := &d.policies[e.doc], strconv.AppendBool(slices.Clone(e.keyer.head), e.rank.policy.Global)
			if p.Unlimited || p.Mode == document.Off {
				continue
			}
			for _, part := range e.keyer.parts {
				key = append(key, part.name...)
			}
			if shared[p.spec.ID] {
				key = appendText(key, p.Name)
			}
			if twin := byKey[string(key)]; twin != nil {
				pairs[p], pairs[twin] = twin, p
			}
			byKey[string(key)] = p
		}
	}
	return pairs
}

// byOwnRow gives a winner the limits of the arm of its own row, if both arms have its policy.
// Another policy's row may have chosen the arm of the group, and a bucket must not meet both.
// f may be nil.
func (f *fork) byOwnRow(w Winner, sc *choiceScratch) Winner {
	if f == nil || f.arm(w.Hash) == w.Policy.Arm {
		return w
	}
	if twin := f.twins[w.Policy]; twin != nil {
		w.Limits = f.arms[twin.Arm].limitsFor(twin, sc.client, sc.facts.Now, sc.facts.Lead)
	}
	return w
}

// A Trial is what the arms of a rollout chose for one request. If the candidate is not loaded,
// only the current arm was asked.
type Trial struct {
	*Rollout
	Winners []Winner // of the current arm, then of the candidate
	Failed  [2]int   // by arm: conditions that could not be evaluated
	Took    [2]int64 // by arm: nanoseconds by Choice.Stopwatch
	// Incomparable is set if the verdict is not that of one arm in each group. The readings of a path can have keys of
	// different arms.
	Incomparable bool

	candidate bool // the candidate decides a group that has a winner
}

// Decides reports whether a policy is of the arm that decides its group.
func (t *Trial) Decides(p *CompiledPolicy) bool { return t.groupArm(p.spec.Group) == p.Arm }

// groupArm returns the arm that decides a group: that of the row of the current winner, or of the
// candidate's if there is none. A shadow counts only if neither arm enforces a limit.
func (t *Trial) groupArm(group string) Arm {
	if t.Candidate == nil {
		return Current
	}
	for _, shadow := range [...]bool{false, true} {
		for i := range t.Winners {
			if w := &t.Winners[i]; w.Shadow == shadow && w.Policy.spec.Group == group {
				return t.arm(w.Hash)
			}
		}
	}
	if t.Percent == 100 {
		return Candidate
	}
	return Current
}

// Deciding returns the policy version of a verdict that no limit of the rollout's domain decided:
// the candidate's if it decided any group.
func (t *Trial) Deciding() bucket.PolicyVersion {
	if t.candidate {
		return t.Version
	}
	return t.Base
}

// VersionOf returns the policy version of a verdict that a policy decided: that of its arm, or 0 if
// its domain has no rollout.
func (s *Snapshot) VersionOf(p *CompiledPolicy) bucket.PolicyVersion {
	switch r := s.Rollout(p.Domain); {
	case r == nil:
		return 0
	case p.Arm == Candidate:
		return r.Version
	default:
		return r.Base
	}
}

// chooseIn adds to c what the document of a domain says, or the arms of its rollout. d may be nil.
func (s *Snapshot) chooseIn(domain string, d *domainPolicies, c *Choice, m *memo) {
	if f := s.forks[domain]; f != nil {
		f.choose(c, m)
	} else if d != nil {
		d.choose(c, m)
	}
}

// choose asks both arms, adds the winners of each group's deciding arm to c, and appends a trial.
func (f *fork) choose(c *Choice, m *memo) {
	c.Trials = slices.Grow(c.Trials, 1)[:len(c.Trials)+1]
	t := &c.Trials[len(c.Trials)-1]
	*t = Trial{Rollout: &f.Rollout, Winners: t.Winners[:0]}
	winners, unlimited := len(c.Winners), len(c.Unlimited)
	for arm, d := range f.arms {
		if d != nil {
			began, failed := c.stopwatch(), c.scratch.failed
			d.choose(c, m)
			c.Known, t.Took[arm], t.Failed[arm] = true, c.stopwatch()-began, c.scratch.failed-failed
		}
	}
	t.Winners, c.Winners = append(t.Winners, c.Winners[winners:]...), c.Winners[:winners]
	for _, w := range t.Winners {
		arm := t.groupArm(w.Policy.spec.Group)
		t.candidate = t.candidate || arm == Candidate
		if arm == w.Policy.Arm {
			c.Winners = append(c.Winners, f.byOwnRow(w, &c.scratch))
		}
	}
	kept := slices.DeleteFunc(c.Unlimited[unlimited:], func(p *CompiledPolicy) bool { return !t.Decides(p) })
	c.Unlimited = c.Unlimited[:unlimited+len(kept)]
	c.Exempt = len(c.Unlimited) > 0
	t.candidate = t.candidate || t.Candidate != nil && t.Percent == 100
}

func (c *Choice) stopwatch() int64 {
	if c.Stopwatch == nil {
		return 0
	}
	return c.Stopwatch()
}

// decides reports whether a policy's arm decides its group, which it does outside of rollouts.
func (c *Choice) decides(p *CompiledPolicy) bool {
	for i := range c.Trials {
		if t := &c.Trials[i]; t.Domain == p.Domain {
			return t.Decides(p)
		}
	}
	return p.Arm == Current
}

// documents returns the documents that a request of a domain may meet: the domain's own and its
// candidate, then those of "*". Each may be nil.
func (s *Snapshot) documents(domain string) []*domainPolicies {
	if domain == document.Global {
		domain = ""
	}
	return []*domainPolicies{s.domains[domain], s.candidate(domain), s.global, s.candidate(document.Global)}
}
