package eventual

import (
	"context"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// start is the beginning of an hour.
const start = int64(1_800_000_000 * time.Second)

var threeMembers = Moment{Now: start, Members: 3}

func perMinute(count int64) *bucket.Rule {
	return &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: count, Period: time.Minute}}
}

func oneHit(key uint64, rule *bucket.Rule) bucket.Charge {
	return bucket.Charge{Hash: bucket.Hash{Hi: key, Lo: key}, Rule: rule, Hits: 1, Eventual: true}
}

// passes returns how many checks pass before one has to wait.
func passes(table *Table, m Moment, charges ...bucket.Charge) (n int) {
	for table.Admit(m, charges, make([]bucket.Status, len(charges))) {
		n++
	}
	return n
}

func TestTheAllowanceFollowsTheResponses(t *testing.T) {
	type response struct {
		began  time.Duration
		status bucket.Status
		err    error
	}
	left := func(began time.Duration, remaining int64) response {
		return response{began: began, status: bucket.Status{Remaining: remaining, Reset: 30 * time.Second}}
	}
	for _, c := range []struct {
		name      string
		responses []response
		after     time.Duration
		want      int
	}{
		{"nothing is known", nil, 0, 100},
		{"half is left", []response{left(1, 3000)}, 0, 50},
		{"four for each member", []response{left(1, 12)}, 0, 1},
		{"one less", []response{left(1, 11)}, 0, 0},
		{"the reset time has passed", []response{left(1, 0)}, 30 * time.Second, 100},
		{"the limit was lowered", []response{left(1, 1_000_000)}, 0, 100},
		{"a newer response has more", []response{left(1, 0), left(2, 600)}, 0, 10},
		{"an overtaken one has more", []response{left(2, 0), left(1, 600)}, 0, 0},
		{"an overtaken one has less", []response{left(2, 600), left(1, 0)}, 0, 0},
		{"an error", []response{{began: 1, err: context.DeadlineExceeded}}, 59 * time.Second, 0},
		{"a window after an error", []response{{began: 1, err: context.DeadlineExceeded}}, time.Minute, 100},
		{"degraded", []response{{began: 1, status: bucket.Status{Remaining: 6000, Degraded: bucket.Replica}}}, 0, 0},
		{"cold", []response{{began: 1, status: bucket.Status{Remaining: 6000, Cold: true}}}, 0, 0},
	} {
		table, hit := new(Table), oneHit(1, perMinute(6000))
		for _, r := range c.responses {
			table.Learn(Call{Moment: threeMembers, Began: r.began}, &hit, &r.status, r.err)
		}
		if got := passes(table, Moment{Now: start + int64(c.after), Members: 3}, hit); got != c.want {
			t.Errorf("%s: %d checks pass, want %d", c.name, got, c.want)
		}
	}
}

func TestChargesThatNeedTheirOwner(t *testing.T) {
	for name, change := range map[string]func(*bucket.Charge){
		"exact":           func(c *bucket.Charge) { c.Eventual = false },
		"no hits":         func(c *bucket.Charge) { c.Hits = 0 },
		"too many hits":   func(c *bucket.Charge) { c.Hits = 101 },
		"a repeat":        func(c *bucket.Charge) { c.CheckAge = time.Second },
		"a small limit":   func(c *bucket.Charge) { c.Rule.Limit.Count = 11 },
		"a block":         func(c *bucket.Charge) { c.Rule.Limit.Block = time.Minute },
		"a prepaid limit": func(c *bucket.Charge) { c.Rule.Limit.Calendar, c.Rule.Limit.Period = limit.Prepaid, 0 },
	} {
		table, first, second := new(Table), oneHit(1, perMinute(6000)), oneHit(2, perMinute(6000))
		change(&second)
		if got := passes(table, threeMembers, first, second); got != 0 || len(table.TakeReports(nil)) != 0 {
			t.Errorf("%s: %d checks pass, or hits are reported", name, got)
		}
		if got := passes(table, threeMembers, first); got != 100 {
			t.Errorf("%s: %d checks of the other key pass afterwards, want 100", name, got)
		}
	}
}

func TestAnUnknownKeyLooksUnused(t *testing.T) {
	for _, l := range limitsOf(1000) {
		m, got := newModel(t, 1, 3, l), make([]bucket.Status, 1)
		m.now = period / 4
		hits := bucket.Charge{Rule: m.rule, Hits: 5, Eventual: true}
		want := m.decide(hits)
		want.Receipt = 0
		if !new(Table).Admit(m.moment(), []bucket.Charge{hits}, got) || got[0] != want {
			t.Errorf("algorithm %d: got %+v, want %+v", l.Algorithm, got[0], want)
		}
	}
}

func TestHitsAreUnconfirmedUntilTheirReportEnds(t *testing.T) {
	table, first, second := new(Table), oneHit(1, perMinute(6000)), oneHit(2, perMinute(600))
	passes(table, threeMembers, first, second)
	reports, call := table.TakeReports(nil), Call{Moment: threeMembers, Began: 1}
	if len(reports) != 2 || reports[0].Hash != first.Hash || reports[0].Hits != 10 || reports[1].Hits != 10 {
		t.Fatalf("the reports are %+v, want 10 hits for each key", reports)
	}
	if got := passes(table, threeMembers, second); got != 0 {
		t.Errorf("%d checks pass while the report is under way", got)
	}
	table.Confirm(call, &reports[1], &bucket.Status{Remaining: 590, Reset: time.Minute}, nil)
	table.Confirm(call, &reports[0], &bucket.Status{}, charge.ErrShed)
	if again := table.TakeReports(nil); len(again) != 1 || again[0] != reports[0] {
		t.Errorf("after a full queue, the reports are %+v, want %+v", again, reports[0])
	}
	if got := passes(table, threeMembers, second); got != 9 {
		t.Errorf("%d checks pass after the report, want 9", got)
	}
}

func TestAFloodOfKeysGainsNothing(t *testing.T) {
	const oneSet = shards * sets // keys that differ by multiples of it share a set
	table, rule, call := new(Table), perMinute(60), Call{Moment: threeMembers, Began: 1}
	spent, unsent := oneHit(0, rule), oneHit(oneSet, rule)
	table.Learn(call, &spent, &bucket.Status{Reset: time.Minute}, nil)
	passes(table, threeMembers, unsent)
	for key := range uint64(100) { // these are far from their limits, so they evict each other
		other := oneHit((2+key)*oneSet, rule)
		table.Learn(call, &other, &bucket.Status{Remaining: 59, Reset: time.Minute}, nil)
	}
	admitted := 0
	for key := range uint64(100) {
		admitted += passes(table, threeMembers, oneHit((200+key)*oneSet, rule))
	}
	if admitted != setSize-2 {
		t.Errorf("%d new keys passed, want the %d that have room", admitted, setSize-2)
	}
	if passes(table, threeMembers, spent)+passes(table, threeMembers, unsent) != 0 || len(table.TakeReports(nil)) != setSize-1 {
		t.Error("a spent key, or unsent hits, were forgotten")
	}
}

func TestAWarmCheckAllocatesNothing(t *testing.T) {
	table, charges, statuses := new(Table), []bucket.Charge{oneHit(1, perMinute(1_000_000))}, make([]bucket.Status, 1)
	if got := testing.AllocsPerRun(100, func() { table.Admit(threeMembers, charges, statuses) }); got != 0 {
		t.Errorf("a check allocates %v times", got)
	}
}
