package client

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// firstRequests is how many verdicts of a middleware a startWatch looks at.
const firstRequests = 20

// A startWatch warns once if a middleware's first requests all lack a key or an attribute, or all match no policy.
// The zero startWatch is ready.
type startWatch struct {
	done atomic.Bool

	mu       sync.Mutex // guards the fields below
	requests int
	matched  bool            // a policy has applied
	found    map[string]bool // by each name that the requests have, whether it has had a value
}

// see records a request that a node has decided.
func (w *startWatch) see(r *Request, v *Verdict) {
	if w.done.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.found == nil {
		w.found = map[string]bool{}
	}
	w.matched = w.matched || !v.unmatched()
	if r.Limit != nil {
		w.found["key"] = w.found["key"] || len(r.Limit.Key) > 0
	}
	for _, a := range r.Attributes {
		w.found[a.Key] = w.found[a.Key] || a.Value != ""
	}
	w.requests++
	if w.requests != firstRequests {
		return
	}
	w.done.Store(true)
	if !w.matched {
		slog.Warn("weir: no policy applied to the first requests: check the domain and the names of the attributes",
			"domain", r.Domain, "requests", firstRequests)
	}
	maps.DeleteFunc(w.found, func(_ string, found bool) bool { return found })
	if len(w.found) > 0 {
		slog.Warn("weir: a key or an attribute had no value in the first requests: authenticate before the limiter runs",
			"names", slices.Sorted(maps.Keys(w.found)), "requests", firstRequests)
	}
}

// unmatched reports whether no policy applies to the request, not even in shadow mode.
func (v *Verdict) unmatched() bool { return v.Reason == NoPolicy && len(v.Others) == 0 }
