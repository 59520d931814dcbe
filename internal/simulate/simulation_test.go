package simulate_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/simulate"
)

// start returns a simulation of one document of domain shop.
func start(t *testing.T, memory int64, policies string) *simulate.Simulation {
	t.Helper()
	doc, err := document.Parse("test.yaml", []byte("domain: shop\npolicies:\n"+policies))
	if err != nil {
		t.Fatal(err)
	}
	sim, err := simulate.New([]*document.Document{doc}, nil, memory)
	if err != nil {
		t.Fatal(err)
	}
	return sim
}

// request returns one of domain shop at a time of day in seconds.
func request(at float64, pairs ...string) simulate.Request {
	r := simulate.Request{Domain: "shop", Time: time.Date(2026, 11, 24, 10, 0, 0, 0, time.UTC).UnixNano() + int64(at*1e9)}
	for i := 0; i < len(pairs); i += 2 {
		r.Attributes = append(r.Attributes, policy.Attribute{Key: pairs[i], Value: pairs[i+1]})
	}
	return r
}

func TestSimulation(t *testing.T) {
	sim := start(t, 16<<20, `
  - {name: per-client, key: [client], limits: [{name: few, algorithm: fixed_window, rate: 3/h}, {name: many, algorithm: fixed_window, rate: 100/h}]}
  - {name: all, key: [], limits: [{algorithm: fixed_window, rate: 8/h}]}
  - {name: strict, group: all, mode: shadow, key: [], limits: [{algorithm: fixed_window, rate: 2/h}]}
  - {name: staff, group: staff, match: {role: staff}, key: [], limits: unlimited}
  - {name: idle, match: {role: staff}, key: [nothing], limits: [{algorithm: fixed_window, rate: 1/h}]}
`)
	var answers []simulate.Answer
	for range 5 {
		answers = append(answers, sim.Step(request(0, "client", "a")))
	}
	for range 2 {
		answers = append(answers, sim.Step(request(0, "client", "b", "role", "staff")))
	}
	elsewhere := request(3600)
	elsewhere.Domain = "bank"
	answers = append(answers, sim.Step(request(3600, "client", "a")), sim.Step(elsewhere), sim.Step(request(3600, "client", "")))
	const a, d = simulate.Allowed, simulate.Denied
	if want := []simulate.Answer{a, a, a, d, d, a, a, a, a, simulate.Refused}; !reflect.DeepEqual(answers, want) {
		t.Errorf("%v, want %v", answers, want)
	}
	got := sim.Result(1)
	one := func(key string, requests, denied int64) []simulate.KeyTally {
		return []simulate.KeyTally{{Key: key, Requests: requests, Denied: denied}}
	}
	limit := func(name string, denied int64) simulate.LimitTally {
		return simulate.LimitTally{Name: name, Denied: denied}
	}
	want := simulate.Result{Requests: 10, Allowed: 7, Denied: 2, Refused: 1, NoPolicy: 1, UnknownDomain: 1, Policies: []simulate.Tally{
		{Domain: "shop", Policy: "per-client", Mode: "enforce", Requests: 8, Allowed: 6, Denied: 2, Limits: []simulate.LimitTally{limit("few", 2), limit("many", 0)}, Busiest: one("client=a", 6, 2), MostDenied: one("client=a", 6, 2)},
		{Domain: "shop", Policy: "all", Mode: "enforce", Requests: 8, Allowed: 8, Limits: []simulate.LimitTally{limit("1", 0)}, Busiest: one("(all)", 8, 0)},
		// Requests that per-client denies take no hits from the shadow policy, whose own limit
		// still counts them as denied.
		{Domain: "shop", Policy: "strict", Mode: "shadow", Requests: 8, Allowed: 3, Denied: 5, Limits: []simulate.LimitTally{limit("1", 5)}, Busiest: one("(all)", 8, 5), MostDenied: one("(all)", 8, 5)},
		{Domain: "shop", Policy: "staff", Mode: "enforce", Requests: 2, Allowed: 2},
		{Domain: "shop", Policy: "idle", Mode: "enforce", Limits: []simulate.LimitTally{limit("1", 0)}, Lacking: []simulate.Lack{{Attribute: "nothing", Requests: 2}}},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, want\n%+v", got, want)
	}
	if _, err := json.Marshal(got); err != nil {
		t.Error(err)
	}
}

func TestExempt(t *testing.T) {
	sim := start(t, 16<<20, "  - {name: free, key: [], limits: unlimited}")
	sim.Step(request(0))
	if got := sim.Result(5); got.Exempt != 1 || got.NoPolicy != 0 || got.Allowed != 1 {
		t.Errorf("%+v", got)
	}
}

// Keys for which there is no memory are not judged: no limit denied them.
func TestFullMemory(t *testing.T) {
	for _, failMode := range []string{"local", "closed", "open"} {
		sim := start(t, 1<<20, "  - {name: once, key: [path], fail_mode: "+failMode+", limits: [{algorithm: token_bucket, rate: 1/day}]}")
		const keys = 100_000
		for i := range keys {
			if answer := sim.Step(request(0, "path", fmt.Sprint(i))); answer != simulate.Allowed && answer != simulate.Undecided {
				t.Fatalf("%s: request %d is answered %v", failMode, i, answer)
			}
		}
		r := sim.Result(0)
		p := r.Policies[0]
		if r.Denied != 0 || r.Undecided < keys/2 || r.Allowed+r.Undecided != keys || p.Undecided != r.Undecided || p.Allowed != r.Allowed {
			t.Errorf("%s: %+v, want most undecided and none denied", failMode, r)
		}
	}
}

// A limit with a period within a second is judged twice if the log has only whole seconds: with its requests
// spread, and as if they had come at once.
func TestWholeSeconds(t *testing.T) {
	policies := `
  - {name: pace, key: [client], limits: [{algorithm: token_bucket, rate: 4/s, burst: 2}]}
  - {name: day, key: [client], limits: [{algorithm: fixed_window, rate: 1000/day}]}
`
	sim := start(t, 16<<20, policies)
	for i := range 20 {
		r := request(float64(i)/4, "client", "a")
		r.Stamp = r.Time / 1e9 * 1e9
		sim.Step(r)
	}
	got := sim.Result(0)
	if got.Denied != 0 || got.Guessed != 20 || got.DeniedAtOnce != 10 || got.Policies[0].DeniedAtOnce != 10 || got.Policies[1].DeniedAtOnce != 0 {
		t.Errorf("%+v, want none denied, and 10 had they come at once", got)
	}
	sim = start(t, 16<<20, policies)
	for i := range 20 {
		sim.Step(request(float64(i)/4, "client", "a"))
	}
	if got := sim.Result(0); got.Denied != 0 || got.Guessed != 0 || got.DeniedAtOnce != 0 {
		t.Errorf("with times that are known: %+v, want no guess", got)
	}
}

// A key that is denied is shown, however many come more often and are not.
func TestMostDeniedKeys(t *testing.T) {
	sim := start(t, 16<<20, "  - {name: a, key: [k], limits: [{algorithm: fixed_window, rate: 5/m}]}")
	for i := range 8 {
		sim.Step(request(0, "k", "hasty"))
		if i < 6 {
			sim.Step(request(0, "k", "hurried"))
		}
	}
	for i := range 40 {
		sim.Step(request(60*float64(i), "k", "steady"))
	}
	got := sim.Result(2).Policies[0]
	want := []simulate.KeyTally{{Key: "k=hasty", Requests: 8, Denied: 3}, {Key: "k=hurried", Requests: 6, Denied: 1}}
	if !reflect.DeepEqual(got.MostDenied, want) || got.Busiest[0].Key != "k=steady" {
		t.Errorf("most denied %+v, want %+v; busiest %+v, want steady first", got.MostDenied, want, got.Busiest)
	}
}

// TestBusiestKeys wants the frequent keys among far more than are counted.
func TestBusiestKeys(t *testing.T) {
	sim := start(t, 64<<20, "  - {name: a, key: [k], limits: [{algorithm: fixed_window, rate: 1000000/h}]}")
	for i := range 100_000 {
		sim.Step(request(0, "k", fmt.Sprint("rare", i)))
		if i%4 == 0 {
			sim.Step(request(0, "k", "hot"))
		}
		if i%8 == 0 {
			sim.Step(request(0, "k", "warm"))
		}
	}
	top := sim.Result(2).Policies[0].Busiest
	if len(top) != 2 || top[0].Key != "k=hot" || top[1].Key != "k=warm" {
		t.Fatalf("%+v", top)
	}
	for i, n := range []int64{25_000, 12_500} {
		if k := top[i]; k.Requests < n || k.Requests-k.Over > n {
			t.Errorf("%+v, want %d within", k, n)
		}
	}
	if all := sim.Result(1 << 20).Policies[0].Busiest; len(all) > 5000 {
		t.Errorf("%d keys are kept", len(all))
	}
}
