package document_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestCostBlockAndAnchor(t *testing.T) {
	doc, err := document.Parse("x.yaml", []byte(`domain: d
policies:
  - name: a
    key: [user]
    limits:
      - {name: login, algorithm: sliding_log, rate: 30/1m, block: 10m}
      - {name: month, algorithm: fixed_window, rate: 1000/month, zone: Europe/Berlin, anchor: {day: 15}, cost: 1}
      - {name: day, algorithm: fixed_window, rate: 1000/day, anchor: {hour: "03:30"}, cost: {attribute: tokens}}
      - {name: week, algorithm: fixed_window, rate: 1000/week, anchor: {weekday: sun}, cost: hits}
`))
	if err != nil {
		t.Fatal(err)
	}
	limits := doc.Policies[0].Limits
	if n := limits[0].Numbers; n.Block != 10*time.Minute {
		t.Errorf("login: %+v", n)
	}
	for i, want := range []struct {
		anchor int32
		cost   document.Cost
		text   string
	}{
		1: {14, document.Cost{Fixed: true, Hits: 1}, "fixed_window rate 1000/month zone Europe/Berlin cost 1 anchor {day: 15}"},
		2: {210, document.Cost{Attribute: "tokens"}, "fixed_window rate 1000/day zone UTC cost {attribute: tokens} anchor {hour: \"03:30\"}"},
		3: {6, document.Cost{}, "fixed_window rate 1000/week zone UTC anchor {weekday: sun}"},
	} {
		if l := &limits[i]; i > 0 && (l.Numbers.Calendar == 0 || l.Numbers.Anchor != want.anchor || l.Cost != want.cost || l.String() != want.text) {
			t.Errorf("%s: %+v, want %+v", l, l, want)
		}
	}
	if got := limits[0].String(); got != "sliding_log rate 30/1m block 10m0s" {
		t.Error(got)
	}
}

func TestColdStart(t *testing.T) {
	for text, want := range map[string]bucket.ColdStart{"": bucket.ColdFresh, ", cold_start: fresh": bucket.ColdFresh, ", cold_start: half": bucket.ColdHalf, ", cold_start: empty": bucket.ColdEmpty, ", cold_start: replay": bucket.ColdReplay} {
		doc, err := document.Parse("x.yaml", []byte("domain: d\npolicies:\n  - {name: a, key: [], limits: unlimited"+text+"}\n"))
		if err != nil {
			t.Fatal(err)
		}
		if got := doc.Policies[0].ColdStart; got != want {
			t.Errorf("%q is %d, want %d", text, got, want)
		}
	}
}
