package limiter_test

import (
	"errors"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

func TestWhatAnOverrideLeavesInForce(t *testing.T) {
	const rest = ", key: [], limits: [{algorithm: fixed_window, rate: 9/h}]}"
	d, err := document.Parse("edge.yaml", []byte("domain: edge\npolicies: [{name: own"+rest+", {name: flood"+rest+"]\n"))
	if err != nil {
		t.Fatal(err)
	}
	d.Policies[1].By = "emergency:flood"
	snapshot, _, err := policy.Compile(nil, []*document.Document{d}, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	w.snapshot.Store(snapshot)
	b := limiter.Batch{Requests: []limiter.Request{{Domain: "edge", Inline: &limiter.Inline{
		Name: "envoy", Key: "k", Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 2, Period: time.Hour}, Overrides: true,
	}}}}
	w.Check(t.Context(), &b)
	if got := b.Verdicts[0].Limits; len(got) != 2 || got[0].Policy.Name != "flood" || got[1].Policy.Name != limiter.InlinePolicy {
		t.Errorf("limits %+v, want the emergency's and the override", got)
	}
	snapshot.Lacking = map[string]error{document.Global: errors.New("quarantined")}
	if w.Check(t.Context(), &b); b.Verdicts[0].Err == nil || b.Verdicts[0].Err.Code != limiter.Shed {
		t.Errorf("without the document of *: %+v, want the check refused", b.Verdicts[0])
	}
}
