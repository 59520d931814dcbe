package access

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/security/auth"
)

func TestTheUseOfAnEndingCredentialIsRecordedToASecond(t *testing.T) {
	var now time.Duration
	c := newCallers(&Config{
		Now: func() int64 { return int64(now) }, Principals: func() (*auth.Table, bool) { return new(auth.Table), true },
	})
	const reads, checks, ms = "GET /v1/policies", "POST /v1/check", time.Millisecond
	for i, step := range []struct {
		at     time.Duration
		method string
		forget bool
		want   use
	}{
		{0, reads, false, use{"app", 0, false}},
		{100 * ms, checks, false, use{"app", int64(100 * ms), true}},
		{900 * ms, checks, false, use{"app", int64(100 * ms), true}},
		{1100 * ms, reads, false, use{"app", int64(1100 * ms), true}},
		{1200 * ms, checks, true, use{"app", int64(1200 * ms), true}},
	} {
		now = step.at
		if step.forget {
			c.ends() // the table lacks the principal
		}
		c.used(step.method, &auth.Caller{Name: "app", Credential: "key:1"})
		if got := c.ending["key:1"]; got != step.want {
			t.Errorf("step %d: got %+v, want %+v", i, got, step.want)
		}
	}
}
