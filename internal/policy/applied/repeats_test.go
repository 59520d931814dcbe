package applied_test

import (
	"reflect"
	"testing"

	"github.com/weir-io/weir/internal/policy/applied"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

func TestRepeatsTellsApartEachFieldOfALimit(t *testing.T) {
	scope := &applied.Shared{}
	describe := func(l applied.Limit) *applied.Description {
		return &applied.Description{Policies: []applied.Policy{{Shared: scope, Limits: []applied.Limit{l}}}}
	}
	variants := func() []applied.Limit {
		return []applied.Limit{
			{Place: 1},
			{Limit: 1},
			{Window: 1},
			{Prepaid: true},
			{FixedCost: new(uint64(0))},
			{Weights: map[string]float64{"tokens": 1}},
			{Metered: true},
			{Name: "a"},
			{Algorithm: "a"},
			{TTL: 1},
		}
	}
	if fields := reflect.TypeFor[applied.Limit]().NumField(); fields != len(variants()) {
		t.Fatalf("a limit has %d fields: compare the new one, and add a variant", fields)
	}
	for i, variant := range variants() {
		var repeats applied.Repeats
		repeats.Earlier(describe(applied.Limit{}), 1)
		if repeats.Earlier(describe(variant), 3) != 0 {
			t.Errorf("%+v equals an empty limit", variant)
		}
		if earlier := repeats.Earlier(describe(variants()[i]), 5); earlier != 3 {
			t.Errorf("%+v again: place %d, want 3", variant, earlier)
		}
	}
}

func TestRepeatsFindsNothingForOtherScopes(t *testing.T) {
	var repeats applied.Repeats
	for place := 1; place < 20; place++ {
		d := &applied.Description{Policies: []applied.Policy{{Shared: &applied.Shared{Rank: uint32(place)}}}}
		if earlier := repeats.Earlier(d, place); earlier != 0 {
			t.Errorf("description %d equals %d", place, earlier)
		}
	}
}
