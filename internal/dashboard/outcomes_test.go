package dashboard

import (
	"strconv"
	"testing"
	"time"
)

type steppedClock struct{ now time.Duration }

func (c *steppedClock) Now() int64 { return int64(c.now) }

func TestOutcomes(t *testing.T) {
	clock := &steppedClock{}
	table := &outcomes{clock: clock, byID: map[string]outcome{}}
	for i, step := range []struct {
		told            outcome
		claim, location string
	}{
		{outcome{Claim: "a"}, "a", ""},
		{outcome{Claim: "b"}, "a", ""}, // the first claim holds
		{outcome{}, "", ""},            // until its form is refused
		{outcome{Claim: "b"}, "b", ""},
		{outcome{Location: "/ui/"}, "", "/ui/"},
		{outcome{Claim: "c"}, "", "/ui/"}, // a change is final
		{outcome{}, "", "/ui/"},
	} {
		if got := table.merge(step.told); got.Claim != step.claim || got.Location != step.location {
			t.Errorf("step %d: the state is %+v, want claim %q and location %q", i, got, step.claim, step.location)
		}
	}
	for i := range maxOutcomes {
		clock.now++
		table.merge(outcome{ID: strconv.Itoa(i), Location: "/ui/"})
	}
	if len(table.byID) != maxOutcomes || table.get("").Location != "" {
		t.Errorf("%d outcomes are kept, want the newest %d", len(table.byID), maxOutcomes)
	}
	clock.now += outcomeLife + 1
	table.merge(outcome{})
	if len(table.byID) != 0 {
		t.Errorf("%d outcomes have outlasted their life", len(table.byID))
	}
}
