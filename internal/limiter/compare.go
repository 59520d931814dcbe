package limiter

import (
	"cmp"
	"context"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/rollout/compare"
)

// comparisons are the requests of a batch that met a rollout. The arm that does not decide is
// charged after the verdicts are known, to buckets of the rollout's own.
type comparisons struct {
	requests []comparison
	others   []otherLimit
	decision charge.Batch
	sample   compare.Sample
}

// A comparison is one request under one rollout.
type comparison struct {
	rollout    *policy.Rollout
	request    int      // place in the batch
	first, end int      // its limits in comparisons.others
	item       int      // place in comparisons.decision, -1 if it charges nothing
	failed     bool     // only the candidate could not evaluate the request
	took       [2]int64 // by arm, in nanoseconds
	// guarantee is a limit of both arms that had no room, so that each arm's own cap decides. It is nil for most.
	guarantee *LimitStatus
	// lender is the policy with the cap of the deciding arm. It is nil unless guarantee is set.
	lender *policy.CompiledPolicy
}

// An otherLimit is an enforcing limit of the arm that does not decide its group.
type otherLimit struct {
	bucket.Charge // as that arm would make it
	policy        *policy.CompiledPolicy
	status        int // place in comparisons.decision.Statuses, -1 if it is not charged
}

// sameBucket reports whether an enforcing limit of the verdict has the bucket that o names.
func (o *otherLimit) sameBucket(s *LimitStatus) bool {
	return !s.Shadow && s.Hash == o.Hash && s.Limit.Rule.Hash == o.Rule.Hash
}

// same reports whether the arms make the same charge, which then answers for both.
func (o *otherLimit) same(s *LimitStatus) bool {
	return o.sameBucket(s) && s.Limit.Rule.Version == o.Rule.Version && s.Limit.Rule.Signal == o.Rule.Signal && s.Hits == o.Hits
}

// in reports whether the verdict has made the same charge.
func (o *otherLimit) in(v *Verdict) bool {
	return slices.ContainsFunc(v.Limits, func(s LimitStatus) bool { return o.same(&s) })
}

// ownKey returns the key of the rollout's own bucket. It lies in the row of the live one.
func (o *otherLimit) ownKey(r *policy.Rollout) bucket.Hash {
	const odd = 0x9e3779b97f4a7c15
	salt := (2*uint64(r.Version) + uint64(o.policy.Arm)) * odd
	return o.Hash.Xor(bucket.Hash{Hi: salt, Lo: salt &^ (bucket.Partitions - 1)})
}

// permitsFit judges a concurrency limit by the permits that are held in the live bucket, since no
// client would release those of another. Without a live bucket only the request itself counts.
func (o *otherLimit) permitsFit(v *Verdict) bool {
	held := int64(0)
	for i := range v.Limits {
		if s := &v.Limits[i]; o.sameBucket(s) && s.Limit.Rule.Limit.Algorithm == bucket.Concurrency {
			if held = s.Status.Limit - s.Room(); s.HasPermit() {
				held -= s.Hits
			}
		}
	}
	return held+o.Hits <= o.Rule.Limit.Most()
}

// add notes what the arms of a rollout chose for r, the i-th request.
func (cs *comparisons) add(t *policy.Trial, r *Request, i int) {
	c := comparison{rollout: t.Rollout, request: i, first: len(cs.others), item: -1, took: t.Took}
	var invalid [2]bool          // by arm: it would refuse the request as malformed
	var permits, counted [2]bool // by arm: a report or refund meets concurrency limits; it meets others
	for j := range t.Winners {
		w := &t.Winners[j]
		other := !w.Shadow && !t.Decides(w.Policy)
		for k := range w.Limits {
			l := &w.Limits[k]
			if r.Intent != bucket.Ask && countsPermits(l) {
				permits[w.Policy.Arm] = true
				continue
			}
			counted[w.Policy.Arm] = true
			if hits, err := r.cost(l); err != nil {
				invalid[w.Policy.Arm] = true
			} else if other {
				cs.others = append(cs.others, otherLimit{bucket.Charge{Hash: w.Hash, Rule: l.Rule, Hits: hits, Intent: r.Intent, Leave: w.Leave}, w.Policy, -1})
			}
		}
	}
	for arm := range invalid {
		invalid[arm] = invalid[arm] || permits[arm] && !counted[arm]
	}
	c.end = len(cs.others)
	c.failed = invalid[policy.Candidate] && !invalid[policy.Current] || t.Failed[policy.Candidate] > t.Failed[policy.Current]
	cs.requests = append(cs.requests, c)
}

// noteTrials notes the rollouts that the i-th request met in b.choice.
func (b *Batch) noteTrials(i int) {
	r := &b.Requests[i]
	b.Verdicts[i].version = b.choice.Trials[0].Deciding()
	b.features |= rollouts
	for j := range b.choice.Trials {
		if t := &b.choice.Trials[j]; t.Candidate != nil && !t.Incomparable && !r.Peek {
			b.compared.add(t, r, i)
		}
	}
}

// compare finishes a batch that met rollouts: it gives verdicts the version of the deciding arm,
// charges the other arm and counts what both said. A failure of that charge changes no verdict.
func (b *Batch) compare(ctx context.Context, l *Limiter, snapshot *policy.Snapshot) {
	for i := range b.Verdicts {
		if v := &b.Verdicts[i]; v.version != 0 && v.Deciding >= 0 {
			v.version = cmp.Or(snapshot.VersionOf(v.Limits[v.Deciding].Policy), v.version)
		}
	}
	cs := &b.compared
	d := &cs.decision
	d.Items, d.Charges = d.Items[:0], d.Charges[:0]
	for i := range cs.requests {
		if c := &cs.requests[i]; b.Verdicts[c.request].exact() {
			cs.charge(c, &b.Verdicts[c.request])
		}
	}
	if len(d.Items) > 0 {
		d.Statuses = slices.Grow(d.Statuses[:0], len(d.Charges))[:len(d.Charges)]
		l.decider.Decide(ctx, d)
	}
	for i := range cs.requests {
		if c := &cs.requests[i]; cs.judge(c, &b.Verdicts[c.request]) {
			l.meter.Add(c.rollout.Domain, c.rollout.Version, &cs.sample)
		}
	}
	cs.requests, cs.others = cs.requests[:0], cs.others[:0]
}

// exact reports whether owners gave the verdict. Other verdicts say nothing about policies.
func (v *Verdict) exact() bool { return v.Err == nil && !ownerFailed(v.Degraded) }

// shared reports whether both arms have an enforcing limit of the verdict.
func (cs *comparisons) shared(c *comparison, s *LimitStatus) bool {
	return s.Policy.Domain != c.rollout.Domain || slices.ContainsFunc(cs.others[c.first:c.end], func(o otherLimit) bool { return o.same(s) })
}

// bothDeny reports whether a limit that both arms have refused the request.
func (cs *comparisons) bothDeny(c *comparison, v *Verdict) bool {
	for i := range v.Limits {
		if s := &v.Limits[i]; !s.Shadow && !s.Allowed && s != c.guarantee && cs.shared(c, s) {
			return true
		}
	}
	return false
}

// charge appends the item that asks the other arm's own limits. It takes nothing if a shared limit
// refused: a denied request would consume nothing in that arm either.
func (cs *comparisons) charge(c *comparison, v *Verdict) {
	d := &cs.decision
	first := len(d.Charges)
	cs.askOtherCap(c, v)
	for i := c.first; i < c.end; i++ {
		if o := &cs.others[i]; o.Rule.Limit.Algorithm != bucket.Concurrency && !o.in(v) {
			o.status, d.Charges = len(d.Charges), append(d.Charges, o.Charge)
			d.Charges[o.status].Hash = o.ownKey(c.rollout)
		}
	}
	if len(d.Charges) > first {
		c.item = len(d.Items)
		d.Items = append(d.Items, charge.Item{First: int32(first), End: int32(len(d.Charges)), Peek: cs.bothDeny(c, v)})
	}
}

// judge fills in cs.sample and reports whether it counts.
func (cs *comparisons) judge(c *comparison, v *Verdict) bool {
	s := &cs.sample
	*s = compare.Sample{Failed: c.failed, Took: c.took, Groups: s.Groups[:0]}
	if !v.exact() || c.item >= 0 && cs.decision.Items[c.item].Err != nil {
		return c.failed
	}
	if cs.bothDeny(c, v) {
		s.Denied = compare.Denied{true, true}
	}
	if c.guarantee != nil {
		s.Note(c.lender.Spec().Group, c.lender.Arm, c.guarantee.Allowed)
	}
	for i := range v.Limits {
		if l := &v.Limits[i]; !l.Shadow && !cs.shared(c, l) {
			s.Note(l.Policy.Spec().Group, l.Policy.Arm, l.Allowed)
		}
	}
	for i := c.first; i < c.end; i++ {
		switch o := &cs.others[i]; {
		case o.in(v):
		case o.status < 0:
			s.Note(o.policy.Spec().Group, o.policy.Arm, o.permitsFit(v))
		case cs.decision.Statuses[o.status].Degraded != 0:
			return false
		case o.mayBorrow() && !cs.decision.Statuses[o.status].Allowed:
			return false
		default:
			s.Note(o.policy.Spec().Group, o.policy.Arm, cs.decision.Statuses[o.status].Allowed)
		}
	}
	return true
}
