package decide_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/decide"
	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// A client that waits as long as Retry-After says is admitted, whatever the algorithm, and the
// field is less than a second more than it needs.
func TestRetryAfterIsTrue(t *testing.T) {
	const hits = 3 // of each request
	for _, limit := range []string{
		"algorithm: token_bucket, rate: 7/3s",
		"algorithm: token_bucket, rate: 10/1m, burst: 4",
		"algorithm: leaky_bucket, rate: 4/9s, burst: 5, max_wait: 0s",
		"algorithm: fixed_window, rate: 10/1m",
		"algorithm: fixed_window, rate: 10/day, zone: Europe/Berlin",
		"algorithm: sliding_window, rate: 10/7s",
		"algorithm: sliding_window, rate: 1000/7s",
		"algorithm: sliding_log, rate: 10/90s",
		"algorithm: sliding_log, rate: 10/1m, block: 5m",
		"algorithm: concurrency, permits: 10, ttl: 90s",
	} {
		t.Run(limit, func(t *testing.T) {
			n := apitest.New(t, "domain: site\npolicies:\n  - {name: p, key: [], limits: [{"+limit+"}]}\n")
			h := decide.New(decide.Config{Limiter: n.Limiter, Proxies: httpattr.Loopback})
			for round := range 3 {
				w := ask(h, "domain=site&hits="+strconv.Itoa(hits))
				for i := 0; w.Code == http.StatusOK; i++ {
					if i > 1000 {
						t.Fatal("nothing is denied")
					}
					n.Buckets.Time.Add(int64(137 * time.Microsecond))
					w = ask(h, "domain=site&hits="+strconv.Itoa(hits))
				}
				after, err := strconv.Atoi(w.Header().Get("Retry-After"))
				if err != nil || after < 1 || w.Code != http.StatusTooManyRequests {
					t.Fatalf("round %d: %d, %v", round, w.Code, w.Header())
				}
				// A second less is too early, unless the wait is less than that.
				n.Buckets.Time.Add(int64(time.Duration(after-1) * time.Second))
				if after > 1 {
					if early := ask(h, "domain=site&hits="+strconv.Itoa(hits)); early.Code != http.StatusTooManyRequests {
						t.Errorf("round %d: admitted after %d s, told to wait %d s", round, after-1, after)
						continue
					}
				}
				n.Buckets.Time.Add(int64(time.Second))
				if late := ask(h, "domain=site&hits="+strconv.Itoa(hits)); late.Code != http.StatusOK {
					t.Errorf("round %d: denied after the %d s it was told to wait: Retry-After %s", round, after, late.Header().Get("Retry-After"))
				}
			}
		})
	}
}

// nginx takes an answer with a larger head for a failure, and lets the request pass.
func TestFieldsAreFew(t *testing.T) {
	var doc strings.Builder
	doc.WriteString("domain: site\npolicies:\n")
	for i := range 20 {
		doc.WriteString("  - {name: " + strings.Repeat("p", 60) + strconv.Itoa(i) + ", key: [], limits: [{algorithm: fixed_window, rate: 1000000000000/day}, {algorithm: sliding_log, rate: 0/s}], response: {headers: {x-much: " + strings.Repeat("x", 2000) + "}}}\n")
	}
	n := apitest.New(t, doc.String())
	w := ask(decide.New(decide.Config{Limiter: n.Limiter, Proxies: httpattr.Loopback}), "domain=site&legacy=1")
	size := 0
	for name, values := range w.Header() {
		size += len(name) + len(values[0]) + 4
	}
	if size > 2<<10 || w.Code != http.StatusTooManyRequests || w.Header().Get("RateLimit") == "" {
		t.Errorf("status %d, %d bytes of fields: %v", w.Code, size, w.Header())
	}
}
