package tap_test

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
)

const shop = `
domain: shop
policies:
  - {name: net, key: [{user: [trim, lower]}, {client_ip: ipv4/24}, geo.country], limits: [{algorithm: fixed_window, rate: 9/h}]}
  - {name: secret, key: [api_key], limits: [{algorithm: fixed_window, rate: 9/h}]}
`

type watcher func(*tap.View)

func (w watcher) Watch(v *tap.View) { w(v) }

type germany struct{}

func (germany) Find(_ netip.Addr, p *policy.Place) { p.Country = "DE" }

// A world is a limiter with a tap.
type world struct {
	*limiter.Limiter
	*chargetest.Buckets
	tap      *tap.Tap
	policies *policy.Snapshot
	names    *label.Namer
}

func newWorld(t *testing.T, rate int, noText bool, watchers ...tap.Watcher) *world {
	doc, err := document.Parse("shop.yaml", []byte(shop))
	if err != nil {
		t.Fatal(err)
	}
	w := &world{Buckets: chargetest.New(0)}
	if w.policies, _, err = policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{1}); err != nil {
		t.Fatal(err)
	}
	w.names = label.New(label.Config{Attributes: []string{"user", "geo.country", "path"}, Secrets: []string{"api_key"}, NoText: noText})
	w.tap = tap.New(rate, w.names, watchers...)
	w.Limiter = limiter.New(limiter.Config{
		Policies: func() *policy.Snapshot { return w.policies }, Decider: w.Buckets, Clock: w.Buckets,
		Geography: germany{}, InlineLimits: true, Observer: w.tap,
	})
	return w
}

func request(pairs ...string) limiter.Request {
	r := limiter.Request{Domain: "shop"}
	for pair := range slices.Chunk(pairs, 2) {
		r.Attributes = append(r.Attributes, policy.Attribute{Key: pair[0], Value: pair[1]})
	}
	return r
}

func everyKind() *limiter.Batch {
	peek, report := request("api_key", "peek"), request("api_key", "report")
	peek.Peek = true
	report.SetIntent(true, false)
	inline := limiter.Request{Domain: "other", Inline: &limiter.Inline{
		Name: "jobs", Key: "k\xff", Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Period: time.Hour},
	}}
	return &limiter.Batch{Requests: []limiter.Request{
		request("user", " Ada ", "client_ip", "192.0.2.7"), peek, report,
		request("api_key", "s3cret", "path", strings.Repeat("p", 2000)), request("user", "bob", "client_ip", "no address"), inline,
	}}
}

func TestLabelsOfChecks(t *testing.T) {
	for _, noText := range []bool{false, true} {
		var got []string
		w := newWorld(t, 100, noText, watcher(func(v *tap.View) {
			for c := range v.Sample() {
				line := string(c.Value("user"))
				line += fmt.Sprint("|", c.Attributes().Map())
				for i := range c.Verdict.Limits {
					line += fmt.Sprint(c.Key(&c.Verdict.Limits[i]).Map())
				}
				got = append(got, line)
			}
		}))
		w.Check(t.Context(), everyKind())
		l := func(name, value string) string { return name + ":" + w.names.Value(w.policies, name, value) }
		want := []string{
			fmt.Sprintf("%s|map[%s %s]map[%s %[2]s %[5]s]", l("user", " Ada ")[len("user:"):], l("geo.country", "DE"),
				l("user", " Ada "), l("client_ip", "192.0.2.0/24"), l("user", "ada")),
			fmt.Sprintf("|map[%s]map[%s]", l("path", strings.Repeat("p", 2000)), l("api_key", "s3cret")),
			"|map[]", // invalid
			fmt.Sprintf("|map[]map[%s %s]", l("key", "k\xff"), l("name", "jobs")),
		}
		if !slices.Equal(got, want) {
			t.Errorf("without text %v:\n got %q\nwant %q", noText, got, want)
		}
		if all := fmt.Sprint(got); strings.Contains(all, "s3cret") || strings.Contains(all, "Ada") == noText {
			t.Errorf("without text %v: %s", noText, all)
		}
	}
}

// A client that sends its keys in a fixed order must not make the sample less exact.
func TestSamplesAreUnbiasedAndIndependent(t *testing.T) {
	var sums [2][2]int // by watcher, for even and odd places of a batch
	lopsided := 0
	summing := func(sum *[2]int) watcher {
		return func(v *tap.View) {
			before := *sum
			for c := range v.Sample() {
				sum[len(c.Request.Domain)] += v.Weight
			}
			if sum[0] == before[0] || sum[1] == before[1] {
				lopsided++
			}
		}
	}
	w := newWorld(t, 20_000, false, summing(&sums[0]), summing(&sums[1]))
	b := &limiter.Batch{Requests: make([]limiter.Request, 400), Verdicts: make([]limiter.Verdict, 400)}
	for i := range b.Requests {
		b.Requests[i].Domain = "x"[:i%2]
	}
	for i := range 600 { // four times the rate, for three seconds
		b.At = int64(i) * int64(5*time.Millisecond)
		w.tap.Observe(b, limiter.Call{Policies: w.policies})
	}
	for _, sum := range sums[0] {
		if math.Abs(float64(sum)-120_000) > 3600 { // six standard deviations
			t.Errorf("the sample stands for %d checks, want 120000", sum)
		}
	}
	if sums[0] != sums[1] || lopsided > 0 {
		t.Errorf("the watchers got %v; %d samples had only even or only odd places", sums, lopsided)
	}
}

func TestWeightFollowsTheRateOfChecks(t *testing.T) {
	var weight int
	w := newWorld(t, 100, false, watcher(func(v *tap.View) { weight = v.Weight }))
	for _, step := range []struct{ second, checks, peeks, want int }{
		{1, 100, 0, 1}, {1, 1, 0, 2}, {1, 299, 0, 4},
		{2, 1, 0, 4},   // the second before counts
		{3, 1, 0, 1},   // the burst is over
		{4, 1, 500, 1}, // peeks are not looked at, and use no budget
		{4, 500, 0, 8},
		{6, 1, 0, 1}, // after a pause
	} {
		n := step.checks + step.peeks
		b := &limiter.Batch{Requests: make([]limiter.Request, n), Verdicts: make([]limiter.Verdict, n), At: int64(step.second) * 1e9}
		for i := range step.peeks {
			b.Requests[i].Peek = true
		}
		if w.tap.Observe(b, limiter.Call{Policies: w.policies}); weight != step.want {
			t.Errorf("%+v: the weight is %d", step, weight)
		}
	}
}

func TestWarmTapAllocatesNothing(t *testing.T) {
	size := 0
	w := newWorld(t, 500, false, watcher(func(v *tap.View) {
		for c := range v.Sample() {
			size += len(c.Value("path")) + len(c.Attributes())
			for i := range c.Verdict.Limits {
				size += len(c.Key(&c.Verdict.Limits[i]))
			}
		}
	}))
	b := everyKind()
	w.Check(t.Context(), b)
	call := limiter.Call{Policies: w.policies, Facts: w.Facts()}
	// The race detector has a sync.Pool drop every fourth view, so the cheapest run counts.
	least := math.Inf(1)
	for range 20 {
		least = min(least, testing.AllocsPerRun(1, func() { w.tap.Observe(b, call) }))
	}
	if least > 0 || size == 0 {
		t.Errorf("%v allocations for %d bytes of labels", least, size)
	}
}
