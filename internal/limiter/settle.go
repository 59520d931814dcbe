package limiter

import (
	"cmp"
	"context"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/security/auth"
)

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
	_, err := l.Settlement(ctx, reservation, costs)
	return err
}

// Settlement is SettleCosts, and returns what is left of each limit.
func (l *Limiter) Settlement(ctx context.Context, reservation []byte, costs map[string]int64) ([]Settled, error) {
	bill := Bill{Costs: make(map[string]float64, len(costs))}
	for name, hits := range costs {
		bill.Costs[name] = float64(hits)
	}
	return l.SettleBill(ctx, reservation, bill)
}

// A Bill says what a reserved request has cost.
type Bill struct {
	// Costs are those of [Limiter.SettleCosts], and may have decimals. Only the cost of each limit is rounded up.
	// The name "*" stands for all cost attributes that are not named.
	Costs map[string]float64
	// Revision counts the earlier bills of the reservation. Only the first bill of each revision has an effect.
	Revision uint32
	// Previous has the Costs of the previous revision, which this one corrects.
	Previous map[string]float64
}

// SettleBill is [Limiter.Settlement] for costs with decimals, and for corrections.
func (l *Limiter) SettleBill(ctx context.Context, reservation []byte, bill Bill) ([]Settled, error) {
	charges, ok := parseReservation(reservation, l.policies())
	if !ok {
		return nil, &Error{Code: InvalidArgument, Field: "reservation",
			Message: "is not a reservation of this cluster: send back the bytes of a verdict's reservation field as they came"}
	}
	if len(charges) > 0 && !ownsReservation(auth.CallerOf(ctx), reservation) {
		return nil, errOutOfScope
	}
	if bad := checkUnused(charges, &bill); bad != nil {
		return nil, bad
	}
	if bad := l.checkAge(charges); bad != nil {
		return nil, bad
	}
	final, bad := finalCosts(charges, bill.Costs, l.policies())
	if bad != nil {
		return nil, bad
	}
	ctx, cancel := l.withTimeout(ctx)
	defer cancel()
	if bill.Revision > 0 {
		if err := l.revise(ctx, charges, &bill); err != nil {
			return nil, err
		}
	}
	left, err := l.settle(ctx, charges, final)
	if err != nil {
		return nil, unreached("settle", err)
	}
	l.markUnpricedBill(ctx, charges, &bill)
	return left, nil
}

// errTooOld refuses a settlement that cannot be told from a repetition.
var errTooOld = &Error{Code: InvalidArgument, Field: "reservation", Message: "is older than 35 days, so weir no longer knows " +
	"whether it was settled: if it was not, send the difference as a report or a refund"}

// checkAge refuses charges that are too old to be settled.
func (l *Limiter) checkAge(charges []taken) *Error {
	for i := range charges {
		x := charges[i].Extra
		if x.Reservation != 0 && time.Duration(l.clock.Now()-x.Issued) > bucket.ReservationTime {
			return errTooOld
		}
	}
	return nil
}

// youngReservation is the age up to which every owner remembers a settlement. It is a minute, less a margin for clocks
// and for the call.
const youngReservation = 45 * time.Second

// revise makes charges those of a bill that corrects the previous one. The first bill may never have arrived, so the
// first correction repeats it for the owners that recognise a repetition. Those that track the reservation do so at any
// time. One without an estimate is not tracked, so its bill is repeated only while it is young.
func (l *Limiter) revise(ctx context.Context, charges []taken, bill *Bill) error {
	counted, bad := finalCosts(charges, bill.Previous, l.policies())
	if bad != nil {
		return bad
	}
	var repeated []taken
	var first []int64
	young := len(charges) > 0 && time.Duration(l.clock.Now()-charges[len(charges)-1].issued) < youngReservation
	for i := range charges {
		c := &charges[i]
		tookNothing := c.Hits == 0 && c.receipt == 0
		recognised := c.flags&costTracked != 0 || (tookNothing && young)
		if bill.Revision == 1 && recognised {
			repeated, first = append(repeated, *c), append(first, counted[i])
		}
		c.Hits = counted[i]
		c.Extra = new(*c.Extra)
		c.Extra.OnShare = c.Extra.OnShare || tookNothing // the hits of the earlier bills have no receipt either
		c.Extra.Once, c.Extra.Reservation = max(c.Extra.Once+uint64(bill.Revision), 1), 0
	}
	if _, err := l.settle(ctx, repeated, first); err != nil {
		return unreached("settle", err)
	}
	return nil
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
