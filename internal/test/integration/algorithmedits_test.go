package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// planOf returns a document whose only limit has the given fields.
func planOf(limit string) string {
	return fmt.Sprintf("{domain: pay, policies: [{name: plan, key: [client], limits: [{%s}]}]}", limit)
}

func TestAnEditOfTheAlgorithmKeepsWhatWasUsed(t *testing.T) {
	bubble.Run(t, testAnEditOfTheAlgorithmKeepsWhatWasUsed)
}

func testAnEditOfTheAlgorithmKeepsWhatWasUsed(t *testing.T) {
	b := newBank(t, 1, planOf("rate: 1/s"))
	for i, tt := range []struct {
		from, to string
		used     uint32
		want     uint64
		warns    bool
	}{
		{"rate: 1000/day", "rate: 30000/month", 1000, 29_000, false},
		{"rate: 100/min", "rate: 1_000_000/month", 100, 999_900, false},
		{"rate: 100/h", "rate: 1000/h, burst: 1000", 100, 900, false},
		{"rate: 10/min, burst: 20", "rate: 10000/day", 20, 9980, false},
		{"rate: 1000/h, burst: 1000", "rate: 100/h", 60, 40, false},
		{"rate: 100/month", "rate: 1000/day", 100, 900, false},
		{"rate: 30000/month", "rate: 1000/day", 15_000, 500, true},
		{"rate: 10000/day", "rate: 10/min, burst: 20", 5000, 10, true},
		{"rate: 1000/day", "rate: 1000/day, burst: 10", 500, 5, true},
	} {
		client := fmt.Sprint("client", i)
		b.apply(planOf("rate: 1/s"), new(weirv1.ApplyPoliciesRequest)) // so that no row undoes the edit of another
		b.apply(planOf(tt.from), new(weirv1.ApplyPoliciesRequest))
		if !b.spend(client, tt.used) {
			t.Fatalf("%d hits of %s are denied", tt.used, tt.from)
		}
		plan := b.apply(planOf(tt.to), new(weirv1.ApplyPoliciesRequest))
		if strings.Contains(plan, "keeps the fraction") != tt.warns {
			t.Errorf("%s becomes %s: the plan says %s, want a warning: %v", tt.from, tt.to, plan, tt.warns)
		}
		b.hasLeft(tt.from+" becomes "+tt.to, client, tt.want)
	}
}

func (b bank) rollBack() {
	b.Helper()
	if _, err := b.Running()[0].Admin.Rollback(b.Context(), &weirv1.RollbackRequest{Domain: "pay", ChangeReason: "test"}); err != nil {
		b.Fatal(err)
	}
}

func TestUndoingAnEditRefillsNoQuota(t *testing.T) { bubble.Run(t, testUndoingAnEditRefillsNoQuota) }

func testUndoingAnEditRefillsNoQuota(t *testing.T) {
	b := newBank(t, 1, planOf("rate: 1/s"))
	for i, tt := range []struct {
		from, to, usage string
		used            uint32
		want            uint64 // after one more check, and the way back
	}{
		{"rate: 30000/month", "rate: 1000/day", "", 30_000, 0},
		{"rate: 30000/month", "rate: 1000/day", "", 15_000, 14_970},
		{"rate: 30000/month", "rate: 1000/day, burst: 100", "", 30_000, 0},
		{"rate: 30000/month", "rate: 20000/30d, burst: 100", "", 30_000, 0},
		{"rate: 30000/month", "rate: 30000/day", "", 30_000, 0},
		{"rate: 30000/month", "algorithm: concurrency, permits: 10", "", 30_000, 0},
		{"rate: 30000/day", "algorithm: sliding_log, rate: 1000/day", "", 30_000, 0},
		{"rate: 1000/day", "rate: 1000/day, burst: 10", "", 1000, 0},
		{"rate: 1000/day", "rate: 500/day, burst: 500", "", 1000, 0},
		{"rate: 1000/day", "rate: 30000/month", "", 1000, 0},
		{"rate: 1000/day", "rate: 30000/month", "", 400, 599},
		{"rate: 1000/day", "rate: 100/day", "proportional", 1000, 0},
		{"rate: 1000/day", "rate: 100/day", "as_is", 1000, 0},
		{"rate: 100/month", "rate: 1000/day", "", 100, 0},
	} {
		for way, undo := range map[string]func(){
			"a rollback": b.rollBack,
			"an apply":   func() { b.apply(planOf(tt.from), new(weirv1.ApplyPoliciesRequest)) },
		} {
			client := fmt.Sprint(way, i)
			b.apply(planOf("rate: 1/s"), new(weirv1.ApplyPoliciesRequest))
			b.apply(planOf(tt.from), new(weirv1.ApplyPoliciesRequest))
			b.spend(client, tt.used)
			if plan := b.apply(planOf(tt.to), &weirv1.ApplyPoliciesRequest{Usage: tt.usage}); !strings.HasSuffix(plan, "<nil>") {
				t.Fatal(plan)
			}
			b.spend(client, 1) // converts the bucket
			undo()
			if got := b.peek(client).GetRemaining(); got != tt.want {
				t.Errorf("%d used of %s, then %s and %s: %d left, want %d", tt.used, tt.from, tt.to, way, got, tt.want)
			}
		}
	}
}

// Once the shorter limit has forgotten the hits from before an edit, the earlier numbers are an edit like any other.
func TestALateReturnToEarlierNumbersKeepsTheUsedHits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		b := newBank(t, 1, planOf("rate: 30000/month"))
		b.apply(planOf("rate: 10/s"), new(weirv1.ApplyPoliciesRequest))
		time.Sleep(2 * time.Second)
		b.spend("c", 10)
		b.rollBack()
		b.hasLeft("two periods after the edit", "c", 29_990)
	})
}
