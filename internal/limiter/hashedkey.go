package limiter

import (
	"context"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/auth"
)

// InspectHash is [Limiter.Inspect] for a key of a policy of which only the hash is known. If like is not nil, the key has
// the numbers of a request with those attributes, which name its client's record. Otherwise its buckets keep theirs.
func (l *Limiter) InspectHash(ctx context.Context, p *policy.CompiledPolicy, key bucket.Hash, like []policy.Attribute) (Inspection, error) {
	var b Batch
	if err := l.findHash(ctx, &b, p, key, like); err != nil {
		return Inspection{}, err
	}
	b.decide(ctx, l)
	if err := b.decision.Items[0].Err; err != nil {
		return Inspection{}, undecided(err)
	}
	return Inspection{Limits: b.limits, Version: b.Version, At: b.At}, nil
}

// ResetHashEverywhere is [Limiter.Reset] for a key of a policy of which only the hash is known. It also returns the
// regions that did not confirm the reset of a global policy.
func (l *Limiter) ResetHashEverywhere(ctx context.Context, p *policy.CompiledPolicy, key bucket.Hash) ([]string, error) {
	var b Batch
	if err := l.findHash(ctx, &b, p, key, nil); err != nil {
		return nil, err
	}
	if err := l.dropBalances(ctx, &b); err != nil {
		return nil, err
	}
	for i := range b.decision.Charges {
		b.decision.Charges[i].Hits = 0
	}
	unreached, err := l.resetRecorded(ctx, p.Domain, &b)
	if err != nil {
		return nil, err
	}
	return unreached, nil
}

// findHash appends the charges of a key, as a peek, to b.
func (l *Limiter) findHash(ctx context.Context, b *Batch, p *policy.CompiledPolicy, key bucket.Hash, like []policy.Attribute) *Error {
	if _, refused := Confine(auth.CallerOf(ctx), p.Domain); refused != nil {
		return refused
	}
	if len(p.Limits) == 0 {
		return &Error{Code: InvalidArgument, Field: "policy", Message: "it is unlimited, so it has no buckets"}
	}
	limits := yielding(p.Limits, func(*bucket.Rule) bool { return true }) // the key may have the numbers of a client's record
	snapshot := l.policies()
	b.begin(snapshot.Version, l.clock.Now())
	var own policy.Choice
	if like != nil && byName(snapshot, l.operatorFacts(b.At), &Request{Domain: p.Domain, Attributes: like}, p.Name, &own) == nil {
		p, limits = own.Winners[0].Policy, own.Winners[0].Limits
	}
	b.choice.Winners = []policy.Winner{{Policy: p, Limits: limits, Hash: key, Shadow: p.Mode == document.Shadow}}
	return b.charge(&Request{Domain: p.Domain}, nil, checkID{}, true, false)
}

// yielding returns limits of which some leave a bucket the numbers that it has.
func yielding(limits []policy.CompiledLimit, yields func(*bucket.Rule) bool) []policy.CompiledLimit {
	limits = slices.Clone(limits)
	for i := range limits {
		if rule := limits[i].Rule; yields(rule) {
			limits[i].Rule = rule.With(rule.Limit)
			limits[i].Rule.Yields = true
		}
	}
	return limits
}
