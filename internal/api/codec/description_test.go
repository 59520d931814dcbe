package codec

import (
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/policy/applied"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestEncodedDescriptionEqualsItsMessage(t *testing.T) {
	full := applied.Limit{
		Place: 1, Limit: 300, Window: 0.25, Prepaid: true, FixedCost: new(uint64), Weights: map[string]float64{"in": 0.5, "out": 2},
		Metered: true,
	}
	for field, value := range reflect.ValueOf(full).Fields() {
		if onlyInRules := field.Name == "Name" || field.Name == "Algorithm" || field.Name == "TTL"; value.IsZero() && !onlyInRules {
			t.Errorf("set the field %s here, and write it in appendAppliedLimit", field.Name)
		}
	}
	long := &applied.Shared{Scope: applied.Scope{Name: "a", Match: map[string]string{"path": strings.Repeat(`\.`, 100)}}}
	short := &applied.Shared{Scope: applied.Scope{Name: "b", Key: []string{"user"}}}
	for _, policies := range [][]applied.Policy{
		{},
		{{Shared: short}},
		{{Shared: long, Limits: []applied.Limit{full, {}}}, {Shared: short, Limits: []applied.Limit{full}}},
	} {
		d := &applied.Description{Policies: policies, Rules: 7}
		if len(policies) > 0 {
			d.ClientAttribute, d.Tier = "user", new(strings.Repeat("a", len(policies)-1))
		}
		got, want := &weirv1.CheckResponse{}, &weirv1.CheckResponse{Description: descriptionMessage(d)}
		if err := proto.Unmarshal(appendDescription(nil, d), got); err != nil || !proto.Equal(got, want) {
			t.Errorf("got %v (%v)\nwant %v", got, err, want)
		}
	}
}
