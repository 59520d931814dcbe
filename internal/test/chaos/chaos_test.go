package main

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/chaos/load"
	"github.com/weir-io/weir/internal/watch/oracle"
)

// The policy document that is built from the streams, by whose limits the oracle judges,
// is valid.
func TestPoliciesAreTheStreams(t *testing.T) {
	for _, text := range []string{policies(), otherPolicy(1), quotaDocument} {
		if _, err := document.Parse("chaos.yaml", []byte(text)); err != nil {
			t.Errorf("%v in\n%s", err, text)
		}
	}
}

func TestChoose(t *testing.T) {
	if all, err := choose("", "proc"); err != nil || len(all) != len(scenarios) {
		t.Errorf("without numbers: %d of %d, %v", len(all), len(scenarios), err)
	}
	two, err := choose("13, 1", "compose")
	if err != nil || len(two) != 2 || two[0].Number != 13 || two[1].Number != 1 {
		t.Errorf("13, 1: %v, %v", two, err)
	}
	for _, driver := range []string{"compose", "netns"} {
		if _, err := choose("8", driver); err == nil || !strings.Contains(err.Error(), "use proc") {
			t.Errorf("8 with %s: %v", driver, err)
		}
	}
	for _, wrong := range []string{"99", "1,", "x"} {
		if _, err := choose(wrong, "proc"); err == nil || !strings.Contains(err.Error(), "-list") {
			t.Errorf("%q: %v", wrong, err)
		}
	}
}

// Steps name nodes by roles that exist, and bounds name figures that a run makes.
func TestScenariosAreComplete(t *testing.T) {
	seen := map[int]bool{}
	for _, s := range scenarios {
		if seen[s.Number] || s.Title == "" || len(s.Steps) == 0 {
			t.Errorf("scenario %d: a number of its own, a title and steps are needed", s.Number)
		}
		seen[s.Number] = true
		for f := range s.Bounds {
			if !slices.Contains(figures, f) {
				t.Errorf("scenario %d: no report has the figure %q", s.Number, f.Name)
			}
		}
		for i, step := range s.Steps {
			if alone := slices.Contains([]Action{Settle, Mend, Lossy, Halt, Ready, Count, Write, NoWrite}, step.Do); alone != (step.To == NoRole) || (step.Do == CutTo) != (step.And != NoRole) {
				t.Errorf("scenario %d, step %d: %+v names too few nodes, or too many", s.Number, i, step)
			}
		}
	}
}

func at(seconds float64) int64 { return int64(seconds * 1e9) }

// cutRun returns a run with a cut from 12 s to 22 s.
func cutRun() *run {
	return &run{s: &Scenario{}, o: options{rate: 1}, values: values{}, marks: []mark{{at: at(12), did: CutOff}, {at: at(22), did: Mend}, {at: at(30)}}}
}

func expect(t *testing.T, got, want values) {
	t.Helper()
	for f := range want {
		if math.Abs(got[f]-want[f]) > 1e-3 {
			t.Errorf("%s: %v, want %v", f.Name, got[f], want[f])
		}
	}
}

func TestAnswersAreMeasured(t *testing.T) {
	r := cutRun()
	r.answers([]load.Call{
		{Due: at(1), Sent: at(1), Done: at(1.01), Answered: true},
		{Due: at(12.5), Sent: at(12.5), Done: at(13), Error: "no answer"},
		{Due: at(14), Sent: at(14), Done: at(14.05), Answered: true, Allowed: true, Reason: "replica", Stream: strictStream.Name},
		{Due: at(25), Sent: at(25.2), Done: at(25.3), Answered: true, Reason: "replica"},
	})
	expect(t, r.values, values{
		Availability: 75, Within25: 25, BadSeconds: 1, Unanswered: 0.5, Degraded: 2, DegradedDuring: 1, OnRights: 0, StrictLoose: 1, Recovered: 3, Late: 25, P99Before: 10, P99During: 50,
	})
	if !r.values.void() {
		t.Error("a run whose clients were late is not void")
	}
}

// admit returns admissions of one key of the balanced stream at a second.
func admit(hits int, second float64, degraded bool) []oracle.Event {
	return slices.Repeat([]oracle.Event{{Limit: balancedStream.Name, Send: at(second), Recv: at(second), Allowed: true, Degraded: degraded}}, hits)
}

func TestCeilings(t *testing.T) {
	windows := windowsOf(slices.Concat(
		admit(6, 10.5, false), admit(4, 11.5, false), admit(7, 13, true), // the window of the cut
		admit(9, 15, false), // on the edge
		admit(10, 16, false), admit(5, 17, true),
		admit(12, 23, false),
	), clockSkew)
	for f, first := range map[fate]float64{spared: 1.7, orphaned: 1.3, cold: 0.7} {
		r := cutRun()
		r.fates = map[key]fate{{stream: balancedStream.Name}: f}
		r.values[Lag] = 500
		r.ceilings(windows)
		expect(t, r.values, values{BalancedFirst: first, BalancedDuring: 1.5, BalancedAfter: 1.2})
	}
	for forced, want := range map[float64]int{17: 2, 22: 0} {
		if got := unexplained(windows, []int64{at(forced)}); got != want {
			t.Errorf("with a forced move at %v s: %d hits are unexplained, want %d", forced, got, want)
		}
	}
}

func TestBoundWithoutAMeasurementIsMissed(t *testing.T) {
	if r := cutRun().result(); !r.Failed(false) {
		t.Errorf("a run that measured nothing: %s", r.Outcome())
	}
}

func TestBucketMayStartEmptyAfterEachOutage(t *testing.T) {
	var events []oracle.Event
	for _, second := range []float64{1, 3, 20} {
		events = append(events, oracle.Event{Limit: hotStream.Name, Key: "k", N: 1, Send: at(second), Recv: at(second), Degraded: true})
	}
	if got := emptied(events); len(got) != 2 || got[0].Send != at(20) || got[1].Send != at(3) {
		t.Errorf("bursts %+v, want one at 20 s and one at 3 s", got)
	}
}
