package limiter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/keyusage"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
)

// Reset returns the buckets that r would charge to the state of a fresh key, and
// which limits they are of. With a policy's name it means that policy's buckets,
// whether or not the policy matches. It leaves prepaid balances alone, and fails if there is no other limit.
// The error is an *Error.
func (l *Limiter) Reset(ctx context.Context, r Request, policyName string) ([]LimitStatus, error) {
	limits, _, err := l.ResetEverywhere(ctx, r, policyName)
	return limits, err
}

// ResetEverywhere is Reset, and also returns the regions that did not confirm the reset of a global policy.
func (l *Limiter) ResetEverywhere(ctx context.Context, r Request, policyName string) ([]LimitStatus, []string, error) {
	return l.reset(ctx, r, policyName, false)
}

// ResetWithBalances is ResetEverywhere, and resets the policy's prepaid balances too. That gives back all that was ever
// spent of them, so it needs the name of a policy.
func (l *Limiter) ResetWithBalances(ctx context.Context, r Request, policyName string) ([]LimitStatus, []string, error) {
	if policyName == "" {
		return nil, nil, &Error{Code: InvalidArgument, Field: "policy", Message: "is missing: a forced reset must name its policy"}
	}
	return l.reset(ctx, r, policyName, true)
}

func (l *Limiter) reset(ctx context.Context, r Request, policyName string, balances bool) ([]LimitStatus, []string, error) {
	var b Batch
	if err := l.findForReset(ctx, &b, &r, policyName); err != nil {
		return nil, nil, err
	}
	if err := b.dropGlobal(auth.CallerOf(ctx), policyName); err != nil {
		return nil, nil, err
	}
	if len(b.limits) == 0 {
		return nil, nil, nil
	}
	if !balances {
		if err := l.dropBalances(ctx, &b); err != nil {
			return nil, nil, err
		}
	}
	for i := range b.decision.Charges {
		b.decision.Charges[i].Hits = 0
	}
	unreached, err := l.resetRecorded(ctx, r.Domain, &b)
	if err != nil {
		return nil, nil, err
	}
	return b.limits, unreached, nil
}

// findForReset is find, and also finds the bucket of an inline limit by the attributes name and key, as statistics show
// it. Those are meant if the policy is InlinePolicy, or if none is named and none applies.
func (l *Limiter) findForReset(ctx context.Context, b *Batch, r *Request, policyName string) error {
	snapshot, named := l.policies(), policyName == InlinePolicy
	if named {
		policyName = ""
	}
	if err := l.find(ctx, b, snapshot, r, policyName); err != nil {
		return err
	}
	in := inlineNamedBy(r.Attributes)
	switch {
	case named && in == nil:
		return &Error{Code: InvalidArgument, Field: "attributes", Message: "a limit in code is found by two attributes: give name and key"}
	case !named && (in == nil || policyName != "" || len(b.limits) > 0 || !l.inlineAllowed):
		return nil
	}
	b.begin(snapshot.Version, b.At)
	inline := &Request{Domain: r.Domain, Inline: in}
	if err := b.inline(l, snapshot, inline); err != nil {
		return err
	}
	if err := b.charge(inline, nil, checkID{}, true, false); err != nil {
		return err
	}
	return nil
}

// inlineNamedBy returns the inline limit that exactly the attributes name and key stand for, or nil. Its numbers do not
// matter to a reset, since the next request brings its own.
func inlineNamedBy(attributes []policy.Attribute) *Inline {
	in := &Inline{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Period: time.Second}}
	for _, a := range attributes {
		switch a.Key {
		case "name":
			in.Name = a.Value
		case "key":
			in.Key = a.Value
		}
	}
	if len(attributes) != 2 || in.Name == "" || in.Key == "" {
		return nil
	}
	return in
}

// dropBalances removes the prepaid balances from the charges of a reset, which are still a peek. If there are no other
// charges, it returns an error that names what the first balance has spent.
func (l *Limiter) dropBalances(ctx context.Context, b *Batch) *Error {
	isBalance := func(s LimitStatus) bool { return s.Limit.Rule.Limit.IsBalance() }
	if slices.ContainsFunc(b.limits, func(s LimitStatus) bool { return !isBalance(s) }) {
		b.decision.Charges = slices.DeleteFunc(b.decision.Charges, func(c bucket.Charge) bool { return c.Rule.Limit.IsBalance() })
		b.limits = slices.DeleteFunc(b.limits, isBalance)
		return nil
	}
	b.decision.Items = []charge.Item{{End: int32(len(b.limits)), Peek: true}} // dropGlobal may have removed some charges
	b.decide(ctx, l)
	if err := b.decision.Items[0].Err; err != nil {
		return undecided(err)
	}
	s, amount := &b.limits[0], "all"
	if spent, known := keyusage.Of(s.Status.Limit, s.Remaining, s.Debt, s.Degraded != 0); known {
		amount = fmt.Sprint("the ", spent)
	}
	return &Error{Code: InvalidArgument, Field: "force", Message: fmt.Sprintf(
		"the reset would give back %s %s that were spent of the prepaid balance %s/%s: grant or refund an amount instead, "+
			"or run weir keys reset with --policy %s --force",
		amount, cmp.Or(s.Limit.Cost.Attribute, "hits"), s.Policy.Name, s.Limit.Name, s.Policy.Name)}
}

// An Inspection is what the buckets of a request say.
type Inspection struct {
	Limits  []LimitStatus
	Version bucket.PolicyVersion // of the policies that chose the buckets
	At      int64                // when, by the limiter's clock
}

// Inspect returns the buckets that r would charge as a check of its hits would see them.
// Nothing is consumed. policyName is as in Reset; the error is an *Error.
func (l *Limiter) Inspect(ctx context.Context, r Request, policyName string) (Inspection, error) {
	var b Batch
	snapshot := l.policies()
	if err := l.find(ctx, &b, snapshot, &r, policyName); err != nil {
		return Inspection{}, err
	}
	if len(b.limits) > 0 {
		b.decide(ctx, l)
		if err := b.decision.Items[0].Err; err != nil {
			return Inspection{}, undecided(err)
		}
		b.heedSchedules(snapshot, &r, b.limits)
		if policyName == "" {
			b.heedRecords(snapshot, &r, b.limits, false)
		}
	}
	return Inspection{Limits: b.limits, Version: b.Version, At: b.At}, nil
}

// Convert gives the buckets that r would charge their present numbers, as a check would, and takes nothing. It leaves out
// the policies that choose refuses. policyName is as in Reset; the error is an *Error.
func (l *Limiter) Convert(ctx context.Context, r Request, policyName string, choose func(*policy.CompiledPolicy) bool) error {
	var b Batch
	if err := l.find(ctx, &b, l.policies(), &r, policyName); err != nil {
		return err
	}
	var chosen []bucket.Charge
	for i, c := range b.decision.Charges {
		if choose(b.limits[i].Policy) {
			c.Converts = true
			chosen = append(chosen, c)
		}
	}
	if len(chosen) == 0 {
		return nil
	}
	asked := charge.Batch{
		Items: []charge.Item{{End: int32(len(chosen)), Peek: true}}, Charges: chosen, Statuses: make([]bucket.Status, len(chosen)),
	}
	l.decider.Decide(b.bound(ctx, l.checkTimeout()), &asked)
	b.unbound()
	if err := asked.Items[0].Err; err != nil {
		return undecided(err)
	}
	return nil
}

// ErrOnlyDigest is returned if a request names its client by a digest, which does not lead to all of its buckets.
var ErrOnlyDigest = &Error{Code: InvalidArgument, Field: "attributes", Message: "the client's record has only the digest of its id, " +
	"and a policy is newer than that record or has further attributes in its key: give the id itself"}

// find appends the charges of r, as a peek, to b.
func (l *Limiter) find(ctx context.Context, b *Batch, snapshot *policy.Snapshot, r *Request, policyName string) error {
	domain, refused := Confine(auth.CallerOf(ctx), r.Domain)
	if refused != nil {
		return refused
	}
	r.Domain, r.Intent, r.Reserve = domain, bucket.Ask, false
	b.begin(snapshot.Version, l.clock.Now())
	b.facts = l.operatorFacts(b.At)
	if r.Domain == "*" && policyName != "" {
		b.checked.Accept("*") // the policies of "*" are found by their own name only
	}
	if err := b.checked.validate(r); err != nil {
		return err
	}
	if policyName == "" {
		snapshot.Choose(b.facts, r.Domain, r.Attributes, &b.choice)
	} else if err := byName(snapshot, b.facts, r, policyName, &b.choice); err != nil {
		return err
	}
	if b.choice.LacksAlias() {
		return ErrOnlyDigest
	}
	if err := b.charge(r, nil, checkID{}, true, false); err != nil {
		return err
	}
	return nil
}

// byName fills in c with the key of one policy.
func byName(s *policy.Snapshot, f policy.Facts, r *Request, name string, c *policy.Choice) error {
	if err := s.ByName(f, r.Domain, name, r.Attributes, c); err != nil {
		is := func(p *policy.CompiledPolicy) bool {
			return p.Name == name && (p.Domain == r.Domain || p.Domain == "*")
		}
		if !slices.ContainsFunc(s.Policies, is) {
			return &Error{Code: NotFound, Field: "policy", Message: fmt.Sprintf("domain %s has no policy %q: see the names with `weir policy get`", r.Domain, name)}
		}
		return &Error{Code: InvalidArgument, Field: "attributes", Message: err.Error()}
	}
	if c.LacksAlias() {
		return ErrOnlyDigest
	}
	if w := &c.Winners[0]; w.Policy.Spec().Shares { // the key may be on another plan
		w.Limits = yielding(w.Limits, changesUsage)
	}
	return nil
}

// changesUsage reports whether a bucket may lose or gain hits when it takes the numbers of a rule.
func changesUsage(r *bucket.Rule) bool {
	return r.Limit.Algorithm != bucket.FixedWindow || r.Carry != bucket.Additive || r.AfreshSince != 0
}
