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
	for name, isUnset := range unset {
		if isUnset {
			t.Errorf("no limit of this test sets %s: add one that does", name)
		}
	}
}

func TestAStoredRuleSaysTheFormOfItsWindow(t *testing.T) {
	window := func(count int64) *Rule {
		return &Rule{Limit: limit.Limit{Algorithm: limit.SlidingWindow, Count: count, Period: time.Minute}}
	}
	sender := &Rule{Limit: SenderLimit, Hash: SenderHash}
	for _, tt := range []struct {
		name           string
		rule           *Rule
		stored         []byte
		wantTwoWindows bool
	}{
		{"a log", window(65), AppendStoredRule(nil, window(65)), false},
		{"a window of v0.10.0", window(65), AppendRule(nil, window(65)), true},
		{"a small window of v0.10.0", window(64), AppendRule(nil, window(64)), false},
		{"the record of a sender", sender, AppendStoredRule(nil, sender), false},
	} {
		got, err := (&RuleReader{Stored: true}).Read(tt.stored)
		if err != nil || got.Limit != tt.rule.Limit || HasTwoWindows(tt.stored, got) != tt.wantTwoWindows {
			t.Errorf("%s is read as %+v, %v; want two windows = %t", tt.name, got, err, tt.wantTwoWindows)
		}
	}
}
