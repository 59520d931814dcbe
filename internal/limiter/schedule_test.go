package limiter_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
)

// The clock stands at Tuesday, 2023-11-14 22:00 UTC.
func TestRetryAfterKnowsSchedules(t *testing.T) {
	const (
		daily = "limits: [{algorithm: sliding_log, rate: 1/24h}]"
		shut  = "limits: [{algorithm: token_bucket, rate: 0/s}]"
		free  = "limits: unlimited"
	)
	for _, row := range []struct {
		name     string
		policies []string
		want     time.Duration
	}{
		{"until", []string{`schedule: {until: "2023-11-14T23:00:00Z"}, ` + daily}, time.Hour},
		{"a later end", []string{`schedule: {until: "2023-12-01T00:00:00Z"}, ` + daily}, 24 * time.Hour},
		{"hours in a zone", []string{`schedule: {hours: ["20:00-01:30"], zone: Europe/Berlin}, ` + daily}, 150 * time.Minute},
		{"days", []string{`schedule: {days: [tue, wed, thu]}, ` + shut}, 50 * time.Hour},
		{"adjoining schedules", []string{`schedule: [{hours: ["21:00-23:00"]}, {hours: ["23:00-02:00"]}], ` + daily}, 4 * time.Hour},
		{"no end", []string{`schedule: {from: "2023-01-01T00:00:00Z"}, ` + shut}, bucket.Never},
		{"a free night", []string{daily, `schedule: {hours: ["01:00-05:00"]}, ` + free}, 3 * time.Hour},
		{"a free night of others", []string{daily, `match: {user: bob}, schedule: {hours: ["01:00-05:00"]}, ` + free}, 24 * time.Hour},
		{"a closed night", []string{daily, `schedule: {hours: ["01:00-05:00"]}, ` + shut}, 24 * time.Hour},
	} {
		text := "domain: d\npolicies:\n"
		for i, p := range row.policies {
			text += "  - {name: " + "ab"[i:i+1] + ", group: g, key: [user], " + p + "}\n"
		}
		w := newWorld(t, text)
		w.local.Time.Store(time.Date(2023, 11, 14, 22, 0, 0, 0, time.UTC).UnixNano())
		w.check(t, request("d", "user", "ann"))
		if v := w.check(t, request("d", "user", "ann")); v.Allowed || v.Limits[0].RetryAfter != row.want {
			t.Errorf("%s: allowed %v, retry after %v; want a denial and %v", row.name, v.Allowed, v.Limits[0].RetryAfter, row.want)
		}
	}
}

func TestSchedulesAndTokensAllocateNothing(t *testing.T) {
	w := newWorld(t, `domain: d
policies:
  - {name: a, key: [k], schedule: {days: [tue, wed], zone: Europe/Berlin}, limits: [{algorithm: fixed_window, rate: 0/s}]}
  - name: b
    key: [job]
    limits: [{algorithm: concurrency, permits: 1}, {algorithm: fixed_window, rate: 1000/1h}]
`)
	b := &limiter.Batch{Requests: []limiter.Request{request("d", "k", "1"), request("d", "job", "1")}}
	b.Requests[1].Reserve = true
	buf := make([]byte, 0, 4096)
	got := testing.AllocsPerRun(20, func() {
		w.Check(t.Context(), b)
		v := &b.Verdicts[1]
		buf = v.Limits[0].AppendPermit(v.AppendReservation(buf[:0]))
	})
	if retry := b.Verdicts[0].Limits[0].RetryAfter; got != 0 || retry <= 0 {
		t.Errorf("%v allocations and a retry after %v, want 0 and the end of the schedule", got, retry)
	}
}
