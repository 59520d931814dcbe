package limiter

// This file has what reports, refunds and cancels need: the plan of their time, and one effect across a change of plan.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/policy"
)

const (
	// beyondWindows is an age at which hits count in no window.
	beyondWindows = 2 * limit.MaxPeriod
	// keysLast is for how long owners recognise an idempotency key in a call without an age.
	keysLast = 24 * time.Hour
	// longAgo is an [bucket.Extra.Issued] for which an owner cannot rule out a repetition, so it marks the row.
	longAgo = int64(24 * time.Hour)
)

// factsOf returns the facts by which a request is matched.
func (b *Batch) factsOf(r *Request) policy.Facts {
	f := b.facts
	switch {
	case r.Imported:
		f.Served, f.Ignores = f.Now, policy.Block
	case r.operation() == opCancel: // it has no effect where nothing was reserved
		f.Served, f.Ignores = f.Now, policy.Allow
	case r.Intent == bucket.Return || r.Intent == bucket.Report || r.Age != 0:
		f.Served, f.Ignores = max(f.Now-int64(r.age()), 1), policy.Block
	}
	return f
}

// chooseServed sets b.choice for a report, a refund, a cancel or an import.
func (b *Batch) chooseServed(snapshot *policy.Snapshot, r *Request) {
	snapshot.ChooseServed(b.factsOf(r), r.Domain, r.Attributes, &b.choice)
	b.choice.SetFacts(b.facts)
	if r.Imported {
		b.choice.KeepForImport(b.At)
	}
	b.features.add(namedCalls, r.IdempotencyKey != "" || r.ReservationID != "")
}

// chooseUnblocked sets b.choice as if no block applied. A blocked client's request may have been served without a verdict,
// and its reservation needs the limits that the settlement goes to.
func (b *Batch) chooseUnblocked(snapshot *policy.Snapshot, r *Request) {
	f := b.facts
	f.Served, f.Ignores = f.Now, policy.Block
	snapshot.Choose(f, r.Domain, r.Attributes, &b.choice)
	b.choice.SetFacts(b.facts)
}

// finishNamedCalls completes the charges of the calls that have an idempotency key, and takes cancels to earlier plans.
func (b *Batch) finishNamedCalls(ctx context.Context, l *Limiter, snapshot *policy.Snapshot) {
	var probes []probe
	var cancels []earlierCancel
	for i := range b.Verdicts {
		r, v := &b.Requests[i], &b.Verdicts[i]
		if v.Err == nil && r.Inline == nil && r.operation() == opCancel {
			cancels = b.appendEarlierCancels(cancels, snapshot, r, v)
		}
		if r.IdempotencyKey == "" || v.Err != nil || v.first == v.end {
			continue
		}
		for at := v.first; at < v.end; at++ {
			b.finishCharge(l, snapshot, r, at)
		}
		if r.Inline == nil && !r.Imported {
			probes = b.appendProbes(probes, snapshot, r, v)
		}
	}
	if len(cancels) > 0 {
		l.cancelEarlier(ctx, cancels)
	}
	if len(probes) > 0 {
		b.dropRepetitions(ctx, l, probes)
	}
}

// finishCharge gives one charge of a report or a refund an Extra of its own, with what depends on its limit.
func (b *Batch) finishCharge(l *Limiter, snapshot *policy.Snapshot, r *Request, at int32) {
	s, c := &b.limits[at], &b.decision.Charges[at]
	c.Extra = new(*c.Extra)
	if s.Limit.LedgerOnly {
		c.Extra.Age = beyondWindows
	}
	// The owner tells a late booking by the zone in the name, or else by that of the limit.
	otherZone := s.day != 0 && s.Limit.Zone.String() != cmp.Or(c.Rule.Limit.Zone, time.UTC).String()
	if r.Age != 0 && otherZone && l.namer != nil {
		b.reader.Load(snapshot, b.factsOf(r), r.Domain, r.Attributes)
		c.Extra.Name = l.namer(snapshot, &b.reader, s)
		b.reader.Drop()
	}
}

// A probe asks a bucket of another plan whether it has counted an earlier attempt of a report or a refund.
type probe struct {
	charge bucket.Charge
	// instead has the places of the report's charges that the other plan lacks.
	instead []int32
	verdict *Verdict
}

// appendProbes appends the probes of a report. An idempotency key acts once in each bucket, and an earlier attempt may
// have reached the buckets of the plan that the client had shortly before or after.
func (b *Batch) appendProbes(probes []probe, snapshot *policy.Snapshot, r *Request, v *Verdict) []probe {
	f, own := b.factsOf(r), b.decision.Charges[v.first:v.end]
	first, lasts := len(probes), keysLast
	if r.Age != 0 {
		lasts = maxAge
	}
	f.Ignores = policy.Allow // the client may have been exempt for only a part of a plan's time
	var other policy.Choice
	for _, served := range snapshot.OtherPlans(f, r.Domain, r.Attributes, lasts) {
		f.Served = served
		snapshot.ChooseServed(f, r.Domain, r.Attributes, &other)
		var instead []int32
		for at := v.first; at < v.end; at++ {
			if other.LimitOf(b.decision.Charges[at].Bucket()) == nil {
				instead = append(instead, at)
			}
		}
		for _, w := range other.Winners {
			for j := range w.Limits {
				c := bucket.Charge{Hash: w.Hash, Rule: w.Limits[j].Rule, Intent: bucket.Report}
				shared := slices.ContainsFunc(own, func(o bucket.Charge) bool { return o.Bucket() == c.Bucket() })
				asked := slices.ContainsFunc(probes[first:], func(p probe) bool {
					return p.charge.Bucket() == c.Bucket() && slices.Equal(p.instead, instead)
				})
				if len(instead) > 0 && !shared && !asked && !countsPermits(&w.Limits[j]) {
					c.Extra = &bucket.Extra{Once: own[0].Extra.Once, Age: r.age()}
					probes = append(probes, probe{c, instead, v})
				}
			}
		}
	}
	return probes
}

// dropRepetitions takes the hits out of the charges that another plan has counted. If an owner cannot tell, the hits
// count, and their rows are marked.
func (b *Batch) dropRepetitions(ctx context.Context, l *Limiter, probes []probe) {
	charges := make([]bucket.Charge, len(probes))
	for i := range probes {
		charges[i] = probes[i].charge
	}
	asked := eachAlone(charges)
	for i := range asked.Items {
		asked.Items[i].Peek = true
	}
	l.decider.Decide(ctx, asked)
	for i, p := range probes {
		status := &asked.Statuses[i]
		unknown := asked.Items[i].Err != nil || status.Degraded != 0 || status.Cold
		for _, at := range p.instead {
			switch c := &b.decision.Charges[at]; {
			case status.Tracked:
				c.Hits, b.limits[at].Hits, p.verdict.Repeated = 0, 0, true
			case unknown:
				c.Extra.Issued = longAgo
			}
		}
	}
}
