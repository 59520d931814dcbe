package httpverdict_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/dunglas/httpsfv"

	"github.com/weir-io/weir/internal/api/httpverdict"
)

const never = httpverdict.Never

// shown writes fields as a response has them.
func shown(v httpverdict.Verdict, o httpverdict.Options) string {
	var b strings.Builder
	for name, value := range v.Fields(o) {
		b.WriteString(name + ": " + value + "\n")
	}
	return b.String()
}

func TestFields(t *testing.T) {
	pace := httpverdict.Limit{Policy: "client-rate", Name: "pace", Algorithm: "token_bucket", Allowed: true, Most: 200, Remaining: 143, Window: 2 * time.Second, Reset: 570 * time.Millisecond}
	day := httpverdict.Limit{Policy: "client-rate", Name: "day", Algorithm: "sliding_window", Most: 10_000, Window: 24 * time.Hour, Reset: 30 * time.Hour, RetryAfter: 31200 * time.Millisecond}
	for _, c := range []struct {
		name string
		v    httpverdict.Verdict
		want string
	}{
		{"one limit", httpverdict.Verdict{Allowed: true, Limits: []httpverdict.Limit{pace}},
			"RateLimit-Policy: \"client-rate\";q=200;w=2\nRateLimit: \"client-rate\";r=143;t=1;a=143;w=2\n"},
		{"several limits", httpverdict.Verdict{Limits: []httpverdict.Limit{day, pace}},
			"RateLimit-Policy: \"client-rate/day\";q=10000;w=86400, \"client-rate/pace\";q=200;w=2\n" +
				"RateLimit: \"client-rate/day\";r=0;t=32;a=0;w=32, \"client-rate/pace\";r=143;t=1;a=143;w=2\nRetry-After: 32\n"},
		{"quota that returns after Retry-After", httpverdict.Verdict{Limits: []httpverdict.Limit{day, {Policy: "hourly", Algorithm: "fixed_window", Allowed: true, Most: 5, Remaining: 4, Reset: time.Hour}}},
			"RateLimit-Policy: \"client-rate\";q=10000;w=86400, \"hourly\";q=5\nRateLimit: \"client-rate\";r=0;t=32;a=0;w=32, \"hourly\";r=4;a=4\nRetry-After: 32\n"},
		{"no limit", httpverdict.Verdict{Allowed: true}, ""},
		{"hour of a fixed window", httpverdict.Verdict{Allowed: true, Limits: []httpverdict.Limit{{Policy: "hourly", Name: "1", Algorithm: "fixed_window", Allowed: true, Most: 5, Remaining: 4, Window: time.Hour, Reset: 61 * time.Second}}},
			"RateLimit-Policy: \"hourly\";q=5;w=3600\nRateLimit: \"hourly\";r=4;t=61;a=4;w=2880\n"},
		{"next token of many", httpverdict.Verdict{Allowed: true, Limits: []httpverdict.Limit{{Policy: "slow", Name: "1", Algorithm: "token_bucket", Allowed: true, Most: 10, Remaining: 3, Window: 100 * time.Second, Reset: 65 * time.Second}}},
			"RateLimit-Policy: \"slow\";q=10;w=100\nRateLimit: \"slow\";r=3;t=5;a=3;w=30\n"},
		{"permits", httpverdict.Verdict{Allowed: true, Limits: []httpverdict.Limit{{Policy: "slots", Name: "1", Algorithm: "concurrency", Allowed: true, Most: 3, Remaining: 1}}},
			"RateLimit-Policy: \"slots\";q=3;qu=\"concurrent-requests\"\nRateLimit: \"slots\";r=1;a=1\n"},
		{"never", httpverdict.Verdict{Limits: []httpverdict.Limit{{Policy: "none", Name: "1", Algorithm: "token_bucket", RetryAfter: never}}},
			"RateLimit-Policy: \"none\";q=0\nRateLimit: \"none\";r=0;a=0\nX-Should-Retry: false\n"},
		{"in a moment", httpverdict.Verdict{Limits: []httpverdict.Limit{{Policy: "p", Name: "1", Algorithm: "sliding_log", Most: 1, RetryAfter: 0}}},
			"RateLimit-Policy: \"p\";q=1\nRateLimit: \"p\";r=0;t=1;a=0;w=1\nRetry-After: 1\n"},
		{"no node may decide", httpverdict.Verdict{Unavailable: true, Limits: []httpverdict.Limit{day}}, "Retry-After: 1\n"},
	} {
		if got := shown(c.v, httpverdict.Options{}); got != c.want {
			t.Errorf("%s: got\n%swant\n%s", c.name, got, c.want)
		}
	}
	want := "X-RateLimit-Limit: 10000\nX-RateLimit-Remaining: 0\nX-RateLimit-Reset: 108000\nRetry-After: 32\n"
	if got := shown(httpverdict.Verdict{Limits: []httpverdict.Limit{day}}, httpverdict.Options{Legacy: true}); !strings.HasSuffix(got, want) {
		t.Errorf("got\n%swant at its end\n%s", got, want)
	}
}

func TestProblem(t *testing.T) {
	denied := httpverdict.Limit{Policy: "p", Name: "day", Most: 5, RetryAfter: 1500 * time.Millisecond}
	open := httpverdict.Limit{Policy: "p", Name: "pace", Allowed: true, Most: 5}
	for _, c := range []struct {
		v              httpverdict.Verdict
		status         int
		detail, policy string
	}{
		{httpverdict.Verdict{Limits: []httpverdict.Limit{denied, open}}, 429, "try again in 2 s", "p/day"},
		{httpverdict.Verdict{Limits: []httpverdict.Limit{{Policy: "p", Most: 5, RetryAfter: never}}}, 429, "admits 5 at once", "p"},
		{httpverdict.Verdict{Limits: []httpverdict.Limit{{Policy: "p", RetryAfter: never}}}, 429, "not admitted", "p"},
		{httpverdict.Verdict{Unavailable: true, Limits: []httpverdict.Limit{denied}}, 503, "cannot be counted", ""},
	} {
		var p struct {
			Type, Detail string
			Status       int
			Violated     []string `json:"violated-policies"`
		}
		if err := json.Unmarshal(c.v.Problem(c.v.Status()), &p); err != nil {
			t.Fatal(err)
		}
		if p.Status != c.status || !strings.Contains(p.Detail, c.detail) || strings.Join(p.Violated, " ") != c.policy || p.Type == "" {
			t.Errorf("%+v is told as %+v, want status %d, %q, policies %q", c.v, p, c.status, c.detail, c.policy)
		}
	}
}

// FuzzFields holds that a strict parser of structured fields reads what is written, and
// that no figure contradicts another.
func FuzzFields(f *testing.F) {
	f.Add("client-rate", "pace", "token_bucket", false, int64(200), int64(3), int64(2e9), int64(1e9), int64(5e8), uint8(1))
	f.Add("p", "1", "concurrency", true, int64(math.MaxInt64), int64(-1), int64(0), int64(math.MaxInt64), int64(-1), uint8(20))
	f.Add("p", "1", "fixed_window", false, int64(9), int64(3), int64(60e9), int64(50e9), int64(1e9), uint8(2))
	f.Fuzz(func(t *testing.T, policy, name, algorithm string, allowed bool, most, remaining, window, reset, retry int64, n uint8) {
		if !isName(policy) || !isName(name) || most < 0 || window < 0 || reset < 0 {
			return
		}
		l := httpverdict.Limit{Policy: policy, Name: name, Algorithm: algorithm, Allowed: allowed, Most: most, Remaining: remaining,
			Window: time.Duration(window), Reset: time.Duration(reset), RetryAfter: time.Duration(max(retry, -1))}
		v := httpverdict.Verdict{Allowed: allowed, Limits: []httpverdict.Limit{l}}
		for i := range n {
			l.Name = strings.Repeat("x", int(i%64)+1)
			l.Allowed = allowed || i%2 == 0
			v.Limits = append(v.Limits, l)
		}
		fields, size := map[string]httpsfv.List{}, 0
		for name, value := range v.Fields(httpverdict.Options{}) {
			size += len(name) + len(value) + 4
			if !strings.HasPrefix(name, "RateLimit") {
				continue
			}
			list, err := httpsfv.UnmarshalList([]string{value})
			if err != nil {
				t.Fatalf("%s: %s: %v", name, value, err)
			}
			fields[name] = list
		}
		if size > 2048 {
			t.Errorf("the fields have %d bytes, more than 2,048", size)
		}
		quotas, left := fields["RateLimit-Policy"], fields["RateLimit"]
		if len(quotas) == 0 || len(quotas) != len(left) {
			t.Fatalf("%d quotas, but %d say what is left", len(quotas), len(left))
		}
		if len(quotas) > 8 {
			t.Errorf("%d quotas, want at most 8", len(quotas))
		}
		for i := range quotas {
			q, r := quotas[i].(httpsfv.Item), left[i].(httpsfv.Item)
			most, _ := q.Params.Get("q")
			remaining, _ := r.Params.Get("r")
			if q.Value != r.Value || remaining.(int64) > most.(int64) || remaining.(int64) < 0 {
				t.Errorf("quota %v of %v, left %v of %v", q.Value, most, r.Value, remaining)
			}
			if at, ok := r.Params.Get("t"); ok && v.RetryAfter() > 0 && at.(int64) > v.RetryAfter() {
				t.Errorf("t=%v is after Retry-After: %d", at, v.RetryAfter())
			}
		}
	})
}

func isName(s string) bool {
	return s != "" && len(s) <= 64 && strings.Trim(s, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.:-") == ""
}
