package simulate_test

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/simulate"
)

// A change tightens the limit of all, and lets one client pass.
func TestCompare(t *testing.T) {
	simulation := func(policies string) *simulate.Simulation {
		doc, err := document.Parse("x.yaml", []byte("domain: d\npolicies:\n"+policies))
		if err != nil {
			t.Fatal(err)
		}
		sim, err := simulate.New([]*document.Document{doc}, nil, 16<<20)
		if err != nil {
			t.Fatal(err)
		}
		return sim
	}
	c := simulate.Compare(simulation("  - {name: pace, key: [client], limits: [{algorithm: fixed_window, rate: 5/1h}]}\n"),
		simulation("  - {name: pace, key: [client], limits: [{algorithm: fixed_window, rate: 3/1h}]}\n  - {name: vip, group: pace, match: {client: c0}, key: [], limits: unlimited}\n"))
	for i := range 24 { // 8 of each client
		r := simulate.Request{Domain: "d", Attributes: []policy.Attribute{{Key: "client", Value: fmt.Sprintf("c%d", i%3)}}, Time: int64(time.Hour) + int64(i)}
		if got := c.Step(r); (got == simulate.Denied) != (i%3 > 0 && i/3 >= 3) {
			t.Errorf("request %d: %v", i, got)
		}
	}
	want := &simulate.Changed{NowDenied: 4, NowAllowed: 3, Keys: []simulate.ChangedKey{{"pace", "client=c0", 0, 3}, {"pace", "client=c1", 2, 0}, {"pace", "client=c2", 2, 0}}}
	got := c.Changed(5)
	if len(got.Keys) == 3 && got.Keys[1].Key > got.Keys[2].Key { // equals come in no order
		got.Keys[1], got.Keys[2] = got.Keys[2], got.Keys[1]
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}
