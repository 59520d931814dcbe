package integration

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// twoPlans returns a document in which the plans free and pro share their counts. limit has a verb for the count.
func twoPlans(limit string) string {
	metered := strings.Contains(limit, "rate")
	return fmt.Sprintf(`domain: pay
policies:
  - {name: free, id: plan, group: plan, key: [client], meter: %t, limits: [{name: day, %s}]}
  - {name: pro, id: plan, group: plan, match: {client.tier: pro}, key: [client], meter: %t, limits: [{name: day, %s}]}
`, metered, fmt.Sprintf(limit, 20), metered, fmt.Sprintf(limit, 60))
}

func (b bank) setFields(client, fields string) {
	b.Helper()
	change := &weirv1.RecordChange_ClientFields{ClientFields: fmt.Appendf(nil, `{"domain":"pay","id":%q,%s}`, client, fields)}
	in := &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: change}}}
	if _, err := b.Running()[0].Admin.ChangeRecords(b.Context(), in); err != nil {
		b.Fatal(err)
	}
}

// asPro returns an edit that asks for hits, and sends the tier pro.
func asPro(hits uint32) func(*weirv1.CheckRequest) {
	return func(in *weirv1.CheckRequest) {
		in.Hits, in.Attributes = hits, append(in.Attributes, &weirv1.Attribute{Key: "client.tier", Value: "pro"})
	}
}

// Two clients get the same checks and records. One of them is also looked at through any node, without its tier.
func TestLookingAtAKeyChangesNoLaterVerdict(t *testing.T) {
	bubble.Run(t, testLookingAtAKeyChangesNoLaterVerdict)
}

func testLookingAtAKeyChangesNoLaterVerdict(t *testing.T) {
	b, r := newBank(t, 2, twoPlans("rate: %d/day")), testenv.Rand(t)
	look := func(client string) (err error) {
		n, in := b.Nodes[r.IntN(2)], apitest.Request("pay", "client", client)
		switch r.IntN(4) {
		case 0:
			in.Peek = true
			_, err = n.Limiter.Check(t.Context(), in)
		case 1:
			_, err = n.Admin.Explain(t.Context(), &weirv1.ExplainRequest{Domain: "pay", Attributes: in.GetAttributes()})
		default:
			name := []string{"", "free", "pro"}[r.IntN(3)]
			_, err = n.Admin.InspectKey(t.Context(), &weirv1.InspectKeyRequest{Domain: "pay", Attributes: in.GetAttributes(), Policy: name})
		}
		return err
	}
	for i, tt := range []struct{ limit, record string }{
		{"algorithm: token_bucket, rate: %d/day", ""},
		{"algorithm: token_bucket, rate: %d/day", `"limits":{"pro":{"day":{"burst":70}}}`},
		{"algorithm: leaky_bucket, rate: %[1]d/day, burst: %[1]d", ""},
		{"algorithm: sliding_window, rate: %d/day", ""},
		{"algorithm: sliding_log, rate: %d/day", ""},
		{"algorithm: fixed_window, rate: %d/month", `"grants":{"gift":{"limit":"plan/day","amount":10}}`},
		{"algorithm: concurrency, permits: %d, ttl: 1h", ""},
	} {
		b.Apply(b.Nodes[0], twoPlans(tt.limit))
		seen, plain := fmt.Sprint("seen", i), fmt.Sprint("plain", i)
		for step := range 16 {
			if step == 5 && tt.record != "" {
				b.setFields(seen, tt.record)
				b.setFields(plain, tt.record)
			}
			edit := asPro(3 + r.Uint32N(6))
			if got, want := b.check(seen, edit), b.check(plain, edit); got.GetAllowed() != want.GetAllowed() || got.GetRemaining() != want.GetRemaining() {
				t.Fatalf("%s, step %d: got %v after looks, want %v", tt.limit, step, got, want)
			}
			if err := look(seen); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestWhatConvertsABucketWithoutTakingHits(t *testing.T) {
	bubble.Run(t, testWhatConvertsABucketWithoutTakingHits)
}

func testWhatConvertsABucketWithoutTakingHits(t *testing.T) {
	b := newBank(t, 2, twoPlans("algorithm: token_bucket, rate: %d/day"))
	for i, tt := range []struct {
		name   string
		events []string // the fields of records, or "" for a peek with reserve
		want   uint64   // is what remains under the plan pro; a bucket that was converted to free has forgotten 40 hits
	}{
		{"a note", []string{`"note":"asked for help"`}, 0},
		{"numbers of a record that names no plan", []string{`"limits":{"free":{"day":{"burst":10}}}`}, 0},
		{"a month of a record that names no plan", []string{`"month":{"day":7}`}, 0},
		{"a tier", []string{`"tier":"free"`, `"tier":"pro"`}, 40},
		{"a reservation without hits, whose settlement converts nothing", []string{""}, 40},
	} {
		for j := range 6 { // both nodes own some of these keys
			client := fmt.Sprint("client", i, j)
			b.check(client, asPro(60))
			for _, fields := range tt.events {
				if fields == "" {
					b.check(client, func(in *weirv1.CheckRequest) { in.Peek, in.Reserve = true, true })
				} else {
					b.setFields(client, fields)
				}
			}
			if got := b.check(client, asPro(61)).GetRemaining(); got != tt.want {
				t.Errorf("after %s: %d hits remain, want %d", tt.name, got, tt.want)
			}
		}
	}
}
