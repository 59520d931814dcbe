package rules

import (
	"reflect"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// unsetFields records, by their paths, whether the fields of a struct have been zero in all values so far.
func unsetFields(unset map[string]bool, path string, v reflect.Value) {
	for field, value := range v.Fields() {
		name := path + "." + field.Name
		if value.Kind() == reflect.Struct {
			unsetFields(unset, name, value)
			continue
		}
		wasUnset, seen := unset[name]
		unset[name] = (wasUnset || !seen) && value.IsZero()
	}
}

// A field that the codec lacks would work on one node, and be dropped when a check is forwarded.
func TestEveryFieldOfALimitReachesOtherNodes(t *testing.T) {
	march := time.Date(2025, time.March, 5, 0, 0, 0, 0, time.UTC)
	span := limit.Span{From: march.UnixNano(), To: march.AddDate(0, 1, 0).UnixNano(), Inherits: true}
	unset := map[string]bool{}
	for _, l := range []limit.Limit{
		{Algorithm: limit.LeakyBucket, Count: 5, Period: time.Minute, Burst: 7, MaxWait: time.Second, Block: time.Hour},
		{Algorithm: limit.FixedWindow, Count: 5, Period: time.Minute, FirstHit: true, Drain: true},
		{Algorithm: limit.FixedWindow, Count: 5, Calendar: limit.Month, Zone: time.UTC, Anchor: 4, Span: span},
		{Algorithm: limit.Concurrency, Count: 5, TTL: time.Minute},
	} {
		unsetFields(unset, "Limit", reflect.ValueOf(l))
		got, err := ReadRule(AppendRule(nil, &Rule{Limit: l}))
		if err != nil {
			t.Fatalf("%+v: %v", l, err)
		}
		if got.Limit != l {
			t.Errorf("another node reads %+v, want %+v", got.Limit, l)
		}
	}
	delete(unset, "Limit.TwoWindows") // it goes with states, and not with charges
	for name, isUnset := range unset {
		if isUnset {
			t.Errorf("no limit of this test sets %s: add one that does", name)
		}
	}
}

func TestOnlyAStoredRuleSaysTheFormOfItsWindow(t *testing.T) {
	for _, twoWindows := range []bool{false, true} {
		r := &Rule{Limit: limit.Limit{Algorithm: limit.SlidingWindow, Count: 65, Period: time.Minute, TwoWindows: twoWindows}}
		stored, err := (&RuleReader{Stored: true}).Read(AppendStoredRule(nil, r))
		if err != nil || stored.Limit != r.Limit {
			t.Errorf("%+v is stored as %+v, %v", r.Limit, stored, err)
		}
		if sent, err := ReadRule(AppendRule(nil, r)); err != nil || sent.Limit.TwoWindows {
			t.Errorf("%+v is sent as %+v, %v", r.Limit, sent, err)
		}
		// This is also how release v0.10.0 reads a stored rule.
		if _, err := ReadRule(AppendStoredRule(nil, r)); (err == nil) != twoWindows {
			t.Errorf("a reader that knows no forms reads %+v: %v", r.Limit, err)
		}
	}
}
