//go:build slow

package fleet

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	countedKeys   = 64
	countedLimit  = 1000
	fleetDocument = `domain: fleet
policies:
  - {name: counted, key: [counted], limits: [{algorithm: fixed_window, rate: 1000/d}]}
  - {name: eventual, key: [eventual], consistency: eventual, limits: [{algorithm: fixed_window, rate: 1000/d}]}
  - {name: steady, key: [steady], limits: [{algorithm: token_bucket, rate: 10/s, burst: 100}]}
  - {name: tight, key: [tight], limits: [{algorithm: token_bucket, rate: 10/s, burst: 10}]}
  - {name: unused, key: [unused], limits: [{algorithm: fixed_window, rate: 5/m}]}
  - {name: edited, key: [edited], limits: [{algorithm: fixed_window, rate: %d/d}]}
`
)

// change edits a policy, which needs a quorum.
func (f *fleet) change() {
	f.t.Helper()
	f.changes++
	f.run("policy", "apply", "--yes", f.File(fmt.Sprintf(fleetDocument, 100+f.changes)))
	time.Sleep(time.Second) // for all nodes to apply it
}

// check asks for one key of a policy. Every second counted key has eventual consistency.
func (f *fleet) check(m *machine, policy string, key int, peek bool) (*weirv1.CheckResponse, error) {
	if policy == "counted" && key%2 == 1 {
		policy = "eventual"
	}
	in := apitest.Request("fleet", policy, fmt.Sprint(key))
	in.Peek = peek
	return m.Check(f.t.Context(), time.Second, in)
}

// charge takes one hit of each counted key through a machine, and gives the replicas time to copy it.
func (f *fleet) charge(via *machine) {
	f.t.Helper()
	for key := range countedKeys {
		if got, err := f.check(via, "counted", f.firstKey+key, false); !got.GetAllowed() {
			f.t.Fatalf("key %d at %s: %v, %v", key, via.NodeID, got, err)
		}
	}
	f.charged++
	time.Sleep(time.Second)
}

// exact returns an error unless each counted key has the hits of the books, and its verdict is not degraded.
func (f *fleet) exact() error {
	for key := range countedKeys {
		m := f.running[key%len(f.running)]
		got, err := f.check(m, "counted", f.firstKey+key, true)
		if err != nil {
			return err
		}
		isCold := got.GetDegradedReason() == weirv1.DegradedReason_DEGRADED_REASON_COLD
		if (got.GetDegraded() && (!isCold || !f.mayBeCold)) || int(got.GetRemaining()) != countedLimit-f.charged {
			return fmt.Errorf("key %d at %s, after %d hits: %v", key, m.NodeID, f.charged, got)
		}
	}
	return nil
}

func zonesOf(machines []*machine) (zones []string) {
	for _, m := range machines {
		zones = append(zones, m.Zone)
	}
	slices.Sort(zones)
	return slices.Compact(zones)
}

// verify waits until the fleet has settled. Its three voters must then be in as many zones as possible, the doctor must say if
// those are too few, and the counts must be those of the books.
func (f *fleet) verify() {
	f.t.Helper()
	f.settle()
	voters, _ := f.voters()
	zones := zonesOf(f.running)
	if len(voters) != 3 || len(zonesOf(voters)) != len(zones) {
		f.t.Fatalf("%d voters in the zones %q, want 3 in %q:\n%s", len(voters), zonesOf(voters), zones, f.run("cluster", "members"))
	}
	atRisk := len(zones) < 3 && zones[0] != ""
	if problems := f.problems(); strings.Contains(problems, "WeirZoneHoldsQuorum") != atRisk {
		f.t.Fatalf("in the zones %q the doctor finds %s", zones, problems)
	}
	f.Within(10*time.Second, "exact counts", f.exact)
}

// awaitRows waits until today's ledger of a domain has so many rows, all of which are accepted. It asks the machine that has
// started last.
func (f *fleet) awaitRows(limit time.Duration, what, domain string, rows int, accepts func(used int64, marks []string) bool) {
	f.t.Helper()
	f.Within(limit, what, func() error {
		page, err := weirv1.NewWatchClient(f.running[len(f.running)-1].Conn).GetLedger(f.t.Context(),
			&weirv1.GetLedgerRequest{Domain: domain, Period: time.Now().UTC().Format(time.DateOnly)})
		if len(page.GetRows()) != rows {
			return wantText(fmt.Sprint(page, err), "a row for each key")
		}
		for _, row := range page.GetRows() {
			if !accepts(row.GetUsed(), row.GetMarks()) {
				return fmt.Errorf("got %v", row)
			}
		}
		return nil
	})
}

// A tally counts checks that should all be allowed.
type tally struct{ sent, denied, unanswered atomic.Int64 }

// sendTraffic asks for four keys at 60 % of their rate, and for six unused keys a second, until stop is called. A check that
// fails is repeated once at the next machine, as weir's clients do.
//
// Two of the four keys have a burst of one second, which is too small for a share to outlast a failover. They are counted apart.
func (f *fleet) sendTraffic() (usual, tight *tally, stop func()) {
	usual, tight = new(tally), new(tally)
	ask := func(counts *tally, policy string, key int) {
		turn, all := int(counts.sent.Add(1)), f.machines()
		got, err := f.check(all[turn%len(all)], policy, key, false)
		if err != nil {
			got, err = f.check(all[(turn+1)%len(all)], policy, key, false)
		}
		if err != nil {
			counts.unanswered.Add(1)
		} else if !got.GetAllowed() {
			counts.denied.Add(1)
			f.Log.Info("false denial", "key", key, "verdict", got)
		}
	}
	return usual, tight, f.every(time.Second/6, func(round int, calls *sync.WaitGroup) {
		for key := range 2 {
			calls.Go(func() { ask(usual, "steady", key) })
			calls.Go(func() { ask(tight, "tight", key) })
		}
		calls.Go(func() { ask(usual, "unused", round) })
	})
}

// every begins a round of calls once per period, whether or not earlier calls have returned. stop waits for all calls.
func (f *fleet) every(period time.Duration, begin func(round int, calls *sync.WaitGroup)) (stop func()) {
	var calls sync.WaitGroup
	round := 0
	stopRounds := f.Repeat(func(context.Context) {
		begin(round, &calls)
		round++
		time.Sleep(period)
	})
	return func() {
		stopRounds()
		calls.Wait()
	}
}
