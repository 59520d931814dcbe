package route

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

// The partitions of beforeALoanEnds.
const (
	owned        = 0
	borrowed     = 1
	unreplicated = 2
)

// beforeALoanEnds returns a node with a lease that also decides on a loan for a silent owner. The loan ends after a second.
func beforeALoanEnds() (*Config, Moment) {
	table, now, loans := borrower()
	table.Rows[borrowed].Owner = 1
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	cfg := &Config{Stores: Stores{Own: store, Overlay: overlay.New(store, 1<<20)}, Hop: time.Second, HoldsAnswers: true}
	return cfg, Moment{Time: now, View: &View{Table: table, Peers: make([]Peer, 2)}, Leased: true, Rights: loans.Held()}
}

// drawItems returns the charges of metered checks, reservations and reports that all fit their limits. Some also exceed
// a shadow, which bills hits without counting them.
func drawItems(t *rapid.T, now int64) (items [][]bucket.Charge) {
	algorithm := rapid.SampledFrom([]bucket.Algorithm{bucket.FixedWindow, bucket.SlidingWindow, bucket.SlidingLog, bucket.TokenBucket})
	limit := bucket.Limit{Algorithm: algorithm.Draw(t, "algorithm"), Count: 1000, Burst: 1000, Period: time.Hour}
	rule := &bucket.Rule{Limit: limit, Version: 1, FailMode: bucket.FailLocal}
	rule.Meter.Days = 30
	for i := range rapid.Uint64Range(1, 6).Draw(t, "items") {
		c := bucket.Charge{Rule: rule, Hits: rapid.Int64Range(1, 9).Draw(t, "hits"), Day: int32(now / int64(24*time.Hour))}
		c.Hash.Lo = rapid.Uint64Range(owned, borrowed).Draw(t, "partition")
		switch rapid.SampledFrom([]string{"check", "reservation", "report"}).Draw(t, "call") {
		case "reservation":
			c.Extra = &bucket.Extra{Reservation: i + 1, Deferred: true}
		case "report":
			c.Intent = bucket.Report
		}
		charges := make([]bucket.Charge, rapid.IntRange(1, 2).Draw(t, "limits"))
		for j := range charges {
			c.Hash.Hi++
			charges[j] = c
		}
		if c.Intent == bucket.Ask && rapid.Bool().Draw(t, "shadow") {
			c.Hash.Hi++
			c.Shadow, c.Hits = true, limit.Count+1
			charges = append(charges, c)
		}
		items = append(items, charges)
	}
	return items
}

// owed is the hits that an owner is to count, to bill and to hold as reserved.
type owed struct{ counted, billed, reserved int64 }

func (o *owed) add(charges []bucket.Charge) {
	for _, c := range charges {
		if c.Hash.Lo == owned {
			continue
		}
		if !c.Shadow {
			o.counted += c.Hits
		}
		o.billed += c.Hits
		if c.Extra != nil {
			o.reserved += c.Hits
		}
	}
}

func owedBy(cfg *Config, now int64) (o owed) {
	for _, tally := range append(cfg.Overlay.Close(now, borrowed), cfg.Overlay.Close(now, unreplicated)...) {
		for _, cell := range tally.Cells {
			o.counted += int64(cell.Val)
		}
		switch d := tally.Deferred; {
		case d == nil:
		case d.Reservation != 0:
			o.reserved += d.Used
		default:
			o.billed += d.Used
		}
	}
	return o
}

// The sender asks another node for an item that gets no verdict, so only the items with a verdict may count here.
func TestAFrameCountsOnceIfALoanEndsWhileItIsDecided(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg, m := beforeALoanEnds()
		items := drawItems(t, m.Now)
		f := &wire.Frame{}
		for _, charges := range items {
			first := int32(len(f.Charges))
			f.Charges = append(f.Charges, charges...)
			ask := wire.Ask{Kind: wire.Take, Via: wire.OnRights}
			f.Items = append(f.Items, wire.Item{Ask: ask, Hop: time.Second, First: first, End: int32(len(f.Charges))})
		}
		f.Receipts = make([]bucket.Receipt, len(f.Charges))
		var r Receiver
		r.Begin(cfg, f, 0, 0, true)
		r.Decide(&m, nil)
		m.Mono += int64(time.Second)
		part, _ := r.Confirm(&m)
		answers := answersOf(t, part)
		atOnce := len(answers)
		if held, _, _ := r.Held(); held != nil {
			answers = append(answers, answersOf(t, held)...)
		}
		var want owed
		for i, a := range answers {
			c := items[a.Place][0]
			needsLoan := c.Hash.Lo == borrowed && c.Intent == bucket.Ask
			needsReplica := c.Hash.Lo == owned && c.Extra != nil
			if needsLoan == a.Allowed || needsLoan != (a.Outcome == wire.Silent) || needsReplica != (i >= atOnce) {
				t.Errorf("%+v got %+v, and waits for the replica: %t", c, a, i >= atOnce)
			}
			if a.Allowed {
				want.add(items[a.Place])
			}
		}
		if got := owedBy(cfg, m.Now); got != want || len(answers) != len(items) {
			t.Errorf("%d of %d items are answered, and the owner gets %+v, want %+v", len(answers), len(items), got, want)
		}
	})
}

func TestABatchCountsOnceIfALoanEndsWhileItIsDecided(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cfg, m := beforeALoanEnds()
		var batch charge.Batch
		var places []int32
		for i, charges := range drawItems(t, m.Now) {
			first := int32(len(batch.Charges))
			batch.Charges = append(batch.Charges, charges...)
			batch.Items = append(batch.Items, charge.Item{First: first, End: int32(len(batch.Charges))})
			places = append(places, int32(i))
		}
		batch.Statuses = make([]bucket.Status, len(batch.Charges))
		var b Batch
		for todo := b.Take(cfg, m, &batch, places); !todo.Done; todo = b.Step(m) {
			if cfg.Overlay.Usage().Unsent > 0 {
				m.Mono += int64(time.Second)
			}
		}
		var want owed
		want.add(batch.Charges)
		denied := slices.ContainsFunc(batch.Items, func(it charge.Item) bool { return !it.Allowed })
		if got := owedBy(cfg, m.Now); got != want || denied {
			t.Errorf("the verdicts are %+v, and the owner gets %+v, want %+v", batch.Items, got, want)
		}
	})
}

// The next node that is asked books the denial again.
func TestAWithheldDenialIsNotBooked(t *testing.T) {
	for loanEnds, want := range map[bool]int64{false: 1, true: 0} {
		cfg, m := beforeALoanEnds()
		rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 10, Period: time.Hour}, Version: 1}
		rule.Meter.Days, rule.FailMode = 30, bucket.FailLocal
		fits := bucket.Charge{Hash: bucket.Hash{Lo: borrowed}, Rule: rule, Hits: 1, Day: int32(m.Now / int64(24*time.Hour))}
		exceeds := fits
		exceeds.Hash.Hi, exceeds.Hits = 1, 11
		item := wire.Item{Ask: wire.Ask{Kind: wire.Take, Via: wire.OnRights}, Hop: time.Second, End: 2}
		f := &wire.Frame{Charges: []bucket.Charge{fits, exceeds}, Receipts: make([]bucket.Receipt, 2), Items: []wire.Item{item}}
		var r Receiver
		r.Begin(cfg, f, 0, 0, true)
		r.Decide(&m, nil)
		if loanEnds {
			m.Mono += int64(time.Second)
		}
		part, _ := r.Confirm(&m)
		var denied int64
		for _, tally := range cfg.Overlay.Close(m.Now, borrowed) {
			denied += tally.Deferred.Denied
		}
		if a := answersOf(t, part)[0]; denied != want || a.Allowed || (a.Outcome == wire.Silent) != loanEnds {
			t.Errorf("the loan ends: %t; got %+v and %d denials, want %d", loanEnds, a, denied, want)
		}
	}
}
