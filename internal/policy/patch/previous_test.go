package patch

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/policy/records"
)

func TestCancellingTheTierAfterATrialCanBeUndone(t *testing.T) {
	now := time.Date(2031, 1, 10, 0, 0, 0, 0, time.UTC)
	c, err := records.ParseClient([]byte(`{"domain":"api","id":"ann","tier":"trial","tier_until":"2031-01-04T00:00:00Z","next_tier":"pro"}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, fields := range []string{`"tier_until":"2031-02-01T00:00:00Z","next_access":"block"`, `"tier_until":"previous"`} {
		p, _, err := Parse([]byte(`{"domain":"api","id":"ann",` + fields + `}`))
		if err != nil {
			t.Fatal(err)
		}
		next, err := p.Apply(c, now)
		if err != nil {
			t.Fatal(err)
		}
		c = next.WithPrevious(next.Replacing(c, now.UnixNano()))
	}
	if c.Tier != "pro" || c.TierUntil != nil || c.NextAccess != "" {
		t.Errorf("got %s, want the tier pro without an end", Encode(c))
	}
}
