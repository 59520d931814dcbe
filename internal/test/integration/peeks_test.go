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
		// want is what remains under the plan pro. A bucket that was converted to free has forgotten 40 hits.
		want uint64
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

// A record's change converts a bucket at once only if the record says which plan the key has, or has numbers for all plans.
func TestWhichRecordsNameAPlan(t *testing.T) { bubble.Run(t, testWhichRecordsNameAPlan) }

func testWhichRecordsNameAPlan(t *testing.T) {
	const kept, converted = 0, 40 // hits that remain under pro, after all 60 were used
	b := newBank(t, 1, twoPlans("algorithm: token_bucket, rate: %d/day"))
	for i, tt := range []struct {
		attribute string // whose value pro chooses that plan
		records   []string
		want      uint64
	}{
		{"client.tier", []string{`"tier":"pro"`, `"tier":null`, `"tier":"pro"`}, converted},
		{"client.tier", []string{`"limits":{"plan":{"day":{"rate":"20/day"}}}`, `"limits":null`, `"tier":"pro"`}, converted},
		{"client.label.plan", []string{`"labels":{"plan":"pro"}`, `"labels":{"plan":"free"}`, `"labels":{"plan":"pro"}`}, converted},
		{"client.label.plan", []string{`"labels":{"team":"red"}`}, kept},
		{"client.label.plan", []string{`"tier":"gold"`}, kept},
	} {
		b.Apply(b.Nodes[0], strings.Replace(twoPlans("algorithm: token_bucket, rate: %d/day"), "client.tier", tt.attribute, 1))
		client := fmt.Sprint("client", i)
		ask := func(hits uint32) uint64 {
			return b.check(client, func(in *weirv1.CheckRequest) {
				in.Hits, in.Attributes = hits, append(in.Attributes, &weirv1.Attribute{Key: tt.attribute, Value: "pro"})
			}).GetRemaining()
		}
		ask(60)
		for _, fields := range tt.records {
			b.setFields(client, fields)
		}
		if got := ask(61); got != tt.want {
			t.Errorf("plans by %s, after %s: %d hits remain, want %d", tt.attribute, tt.records, got, tt.want)
		}
	}
}

func TestASettlementMeetsAGrantOfARecordWithoutATier(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		b := newBank(t, 1, twoPlans("rate: %d/month"))
		reserved := b.check("c", func(in *weirv1.CheckRequest) { in.Reserve = true })
		b.setFields("c", `"grants":{"gift":{"limit":"plan/day","amount":500}}`)
		got, err := b.Nodes[0].Limiter.Settle(t.Context(), &weirv1.SettleRequest{Reservation: reserved.GetReservation(), Hits: 200})
		if err != nil || got.GetLimits()[0].GetRemaining() != 320 {
			t.Errorf("got %v, %v; want 320 remaining", got, err)
		}
	})
}
