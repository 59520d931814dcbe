package limiter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/charge"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policy/document"
)

// ownHits is the name of the cost that a request gives as its hits, and not by an attribute.
const ownHits = ""

// Settle makes the cost of a reserved request what it was. If that is less than was taken,
// the rest is given back where it was taken; a window that has ended keeps it. If it is
// more, the rest is reported, whether or not there is room. Only the first settlement of a reservation
// has an effect, so it can be repeated after an error.
// If its limits count different costs, only 0 hits are accepted: see [Limiter.SettleCosts].
// Permits are not released. The error is an *Error.
func (l *Limiter) Settle(ctx context.Context, reservation []byte, hits int64) error {
	return l.SettleCosts(ctx, reservation, map[string]int64{ownHits: hits})
}

// SettleCosts is Settle with a number for each cost, by the name of the attribute that holds it. The name ""
// stands for the request's hits, and alone it is the one number of Settle. A cost that is not named stays as it
// was reserved.
func (l *Limiter) SettleCosts(ctx context.Context, reservation []byte, costs map[string]int64) error {
	_, err := l.Settlement(ctx, reservation, costs, false)
	return err
}

// Settlement is SettleCosts, and returns what is left of each limit. With repeat, it refuses a settlement that
// could be applied twice because of a node of an earlier release.
func (l *Limiter) Settlement(ctx context.Context, reservation []byte, costs map[string]int64, repeat bool) ([]Settled, error) {
	charges, ok := parseReservation(reservation, l.policies())
	if !ok {
		return nil, &Error{Code: InvalidArgument, Field: "reservation",
			Message: "is not a reservation of this cluster: send back the bytes of a verdict's reservation field as they came"}
	}
	if len(charges) > 0 && !ownsReservation(auth.CallerOf(ctx), reservation, l.policies()) {
		return nil, errOutOfScope
	}
	if repeat && len(charges) > 0 && (charges[0].Extra == nil || !l.Repeatable()) {
		return nil, ErrMayApplyTwice
	}
	if len(charges) > 0 && charges[0].Extra != nil { // all charges share it
		charges[0].Extra.Unheeded = !l.Repeatable()
	}
	final, bad := finalCosts(charges, costs)
	if bad != nil {
		return nil, bad
	}
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	left, err := l.settle(ctx, charges, final)
	if err != nil {
		return nil, unreached("settle", err)
	}
	return left, nil
}

// settle gives charges their final hits. Each ends with a report, of no hits if necessary: that marks the bucket as
// settled, and tells what is left.
func (l *Limiter) settle(ctx context.Context, charges []taken, final []int64) (left []Settled, _ error) {
	if len(charges) == 0 {
		return nil, nil
	}
	var less, reports []bucket.Charge
	var receipts []bucket.Receipt
	for i := range charges {
		refund, report := charges[i].Charge, charges[i].Charge
		refund.Hits -= final[i]
		if refund.Hits > 0 {
			less, receipts = append(less, refund), append(receipts, charges[i].receipt)
		}
		report.Hits, report.Intent = max(-refund.Hits, 0), bucket.Report
		reports = append(reports, report)
	}
	if len(less) > 0 {
		if err := l.keys.Refund(ctx, less, receipts); err != nil {
			return nil, err
		}
	}
	b := eachAlone(reports)
	for i := range reports {
		b.Items[i].Peek = reports[i].Hits == 0 && reports[i].Extra == nil
	}
	l.decider.Decide(ctx, b)
	if l.reported != nil {
		l.reported(reports)
	}
	for i, item := range b.Items {
		status := b.Statuses[i]
		if item.Err != nil || !item.Allowed {
			if reports[i].Hits > 0 {
				return nil, cmp.Or(item.Err, charge.ErrUnreached)
			}
			status = bucket.Status{Degraded: bucket.Closed, Limit: reports[i].Rule.Limit.Most()}
		}
		left = append(left, l.settled(reports[i].Rule, status))
	}
	return left, nil
}

// source returns the name of the cost by which the charge was reserved.
func (c *taken) source() string {
	if c.flags&costSent == 0 {
		return ownHits
	}
	return c.attribute
}

func (c *taken) shadow() bool { return c.flags&costShadow != 0 }

// finalCosts returns the hits that each charge has in the end.
func finalCosts(charges []taken, costs map[string]int64) ([]int64, *Error) {
	if err := validCosts(costs); err != nil {
		return nil, err
	}
	if hits, ok := costs[ownHits]; ok && len(costs) == 1 {
		return oneCost(charges, hits)
	}
	final, unnamed := make([]int64, len(charges)), ""
	for i := range charges {
		c := &charges[i]
		if c.flags&costKnown == 0 {
			return nil, badCosts("an older node made this reservation, which has no names of costs: settle it with hits alone")
		}
		hits, named := costs[c.attribute]
		if c.weights != nil && (!named || slices.ContainsFunc(c.weights, func(w document.Weight) bool { return w.Attribute == c.attribute })) {
			hits, missing, bad := c.reweigh(costs)
			if bad != nil {
				return nil, bad
			}
			if final[i] = hits; !c.shadow() {
				unnamed = cmp.Or(missing, unnamed)
			}
			continue
		}
		if !named {
			hits, named = costs[c.source()]
		}
		if final[i] = hits; !named {
			final[i] = c.Hits
			if c.source() != ownHits && !c.shadow() {
				unnamed = c.attribute
			}
		}
	}
	// A cost that no limit counts is usual, since policies differ by client. Beside a missing one it may be a typo.
	for name := range costs {
		if unnamed != "" && name != ownHits && !slices.ContainsFunc(charges, func(c taken) bool { return c.counts(name) }) {
			return nil, badCosts("no limit of the reservation counts %q, and %q is missing: correct the name, or give both",
				name, unnamed)
		}
	}
	return final, nil
}

// oneCost is finalCosts for one number. It is an error if the number cannot be meant for all enforcing limits.
// Shadows of another cost stay as they were reserved.
func oneCost(charges []taken, hits int64) ([]int64, *Error) {
	meant := taken{} // the first enforcing charge whose cost is an attribute, if there is one
	if i := slices.IndexFunc(charges, func(c taken) bool { return !c.shadow() && c.source() != ownHits }); i >= 0 {
		meant = charges[i]
	} else if len(charges) > 0 {
		meant = charges[max(slices.IndexFunc(charges, func(c taken) bool { return !c.shadow() }), 0)]
	}
	final := make([]int64, len(charges))
	for i := range charges {
		switch c := &charges[i]; {
		case hits == 0, c.source() == meant.source(), c.source() == ownHits && c.Hits == meant.Hits:
			final[i] = hits
		case c.shadow():
			final[i] = c.Hits
		default:
			return nil, &Error{Code: InvalidArgument, Field: "hits", Message: fmt.Sprintf(
				"one number cannot settle limits that count different costs: name each in costs, which are %s", costNames(charges))}
		}
	}
	return final, nil
}

// costNames lists the attributes by which enforcing charges were reserved.
func costNames(charges []taken) string {
	var names []string
	for i := range charges {
		if c := &charges[i]; !c.shadow() && c.source() != ownHits && !slices.Contains(names, c.attribute) {
			names = append(names, c.attribute)
		}
	}
	return strings.Join(names, ", ")
}

// validCosts reports what is wrong with the costs of a settlement, nil for nothing.
func validCosts(costs map[string]int64) *Error {
	if len(costs) == 0 || len(costs) > bounds.MaxAttributes+1 {
		return badCosts("there are %d: give hits, or the costs of 1 to %d attributes", len(costs), bounds.MaxAttributes)
	}
	for name, hits := range costs {
		if name != ownHits && !bounds.IsName(name) {
			return badCosts("%.64q is not the name of an attribute: use %s", name, bounds.NameRule)
		}
		if hits < 0 || hits > bounds.MaxHits {
			bad := badCosts("%d is not in 0 to %d: give what the request cost", hits, int64(bounds.MaxHits))
			if name == ownHits {
				bad.Field = "hits"
			}
			return bad
		}
	}
	return nil
}

func badCosts(format string, args ...any) *Error {
	return &Error{Code: InvalidArgument, Field: "costs", Message: fmt.Sprintf(format, args...)}
}
