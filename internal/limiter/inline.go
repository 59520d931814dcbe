package limiter

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// maxInline is how many different inline limits a node knows at a time. Each takes about 1 KiB.
const maxInline = 16_384

// InlinePolicy is the policy's name in verdicts and metrics of inline limits.
const InlinePolicy = "_inline"

// An Inline is a limit that a request brings along. Its bucket is told apart by domain,
// name and key. If numbers change, the newest request's decide, and what was used stays
// used.
type Inline struct {
	Name  string       // as names are
	Key   string       // 1 to 2,048 bytes of anything
	Limit bucket.Limit // valid
	// Overrides has the limit replace only the policies of the request's domain. The request may have
	// attributes then, and meets records, emergencies and the policies of domain "*" with them.
	Overrides bool
}

// permitTime is how long an inline limit's permit is held at most, unless it says.
const permitTime = time.Minute

// InlineLimit returns the limit that a request brings along in the words of clients: hits
// or permits, the seconds of a period or of a permit's life (0 = a minute), and the burst
// of token and leaky buckets (0 = count).
func InlineLimit(algorithm bucket.Algorithm, count uint64, period float64, burst uint64) (bucket.Limit, *Error) {
	bad := func(field, format string, args ...any) (bucket.Limit, *Error) {
		return bucket.Limit{}, &Error{Code: InvalidArgument, Field: "limit." + field, Message: fmt.Sprintf(format, args...)}
	}
	if algorithm < bucket.TokenBucket || algorithm > bucket.Concurrency {
		return bad("algorithm", "is missing or unknown: give one of token_bucket, leaky_bucket, fixed_window, sliding_window, sliding_log and concurrency")
	}
	if count > bucket.MaxCount || burst > bucket.MaxCount {
		return bad("count", "count %d and burst %d must be at most %d", count, burst, int64(bucket.MaxCount))
	}
	if !(period >= 0 && period <= bucket.MaxPeriod.Seconds()) {
		return bad("period", "%v is not a number of seconds up to %v", period, bucket.MaxPeriod.Seconds())
	}
	l := bucket.Limit{Algorithm: algorithm, Count: int64(count), Period: time.Duration(math.Round(period * float64(time.Second)))}
	switch algorithm {
	case bucket.TokenBucket, bucket.LeakyBucket:
		l.Burst = int64(cmp.Or(burst, count))
		return l, nil
	case bucket.Concurrency:
		l.TTL, l.Period = cmp.Or(l.Period, permitTime), 0
	}
	if burst != 0 {
		return bad("burst", "%v has no burst: leave it out, or take token_bucket", algorithm)
	}
	return l, nil
}

// SetAnchor applies the anchor that a request gives for its limit: "" or "first_hit".
func (in *Inline) SetAnchor(anchor string) *Error {
	bad := func(message string) *Error {
		return &Error{Code: InvalidArgument, Field: "limit.anchor", Message: message}
	}
	switch {
	case anchor == "":
		return nil
	case anchor != "first_hit":
		return bad("is unknown: give first_hit, or leave it out")
	case in.Limit.Algorithm != bucket.FixedWindow:
		return bad(fmt.Sprintf("%v has no anchor: leave it out, or take fixed_window", in.Limit.Algorithm))
	}
	in.Limit.FirstHit = true
	return nil
}

// An inlineID tells inline limits apart.
type inlineID struct {
	domain, name string
	limit        bucket.Limit
	warm         int64 // WarmSince of its rule
	documented   bool  // the domain has a document, and so an account of its own
}

// An inlineLimit stands in for the policy of an inline limit.
type inlineLimit struct {
	policy policy.CompiledPolicy
	used   atomic.Bool // since the last sweep
}

// is reports whether a request of a domain brings this limit along.
func (l *inlineLimit) is(domain string, in *Inline) bool {
	own := &l.policy.Limits[0]
	return l.policy.Domain == domain && own.Name == in.Name && own.Rule.Limit == in.Limit
}

// inlineLimits are the inline limits that requests used lately.
type inlineLimits struct {
	mu    sync.RWMutex
	known map[inlineID]*inlineLimit // guarded by mu
}

// of returns the limit of a request.
func (t *inlineLimits) of(domain string, in *Inline, snapshot *policy.Snapshot) *inlineLimit {
	id := inlineID{domain, in.Name, in.Limit, snapshot.WarmSince(domain), snapshot.Has(domain)}
	t.mu.RLock()
	l := t.known[id]
	t.mu.RUnlock()
	if l == nil {
		l = t.add(id, snapshot.InlineLimitHash(domain, in.Name))
	}
	if !l.used.Load() {
		l.used.Store(true)
	}
	return l
}

func (t *inlineLimits) add(id inlineID, own bucket.Hash) *inlineLimit {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.known[id]; l != nil {
		return l
	}
	if t.known == nil {
		t.known = map[inlineID]*inlineLimit{}
	}
	for len(t.known) >= maxInline { // a second sweep if all were used
		t.sweep()
	}
	id.domain, id.name = strings.Clone(id.domain), strings.Clone(id.name) // a front end may reuse them
	rule := &bucket.Rule{
		Limit: id.limit, Hash: own, FailMode: bucket.FailLocal, PartitionMode: bucket.PartitionOpen, ColdStart: bucket.ColdFresh,
		Domain: bucket.SharedDomain, WarmSince: id.warm,
	}
	if id.documented {
		rule.Domain = bucket.DomainID(id.domain)
	}
	l := &inlineLimit{policy: policy.CompiledPolicy{
		Domain: id.domain, Name: InlinePolicy, Mode: document.Enforce, Ordinal: -1,
		Limits: []policy.CompiledLimit{{Name: id.name, Rule: rule}},
	}}
	t.known[id] = l
	return l
}

// sweep forgets the limits that were not used since the last sweep. Their counts stay, since
// buckets are found by hash.
func (t *inlineLimits) sweep() {
	for id, l := range t.known {
		if !l.used.Swap(false) {
			delete(t.known, id)
		}
	}
}

// InlineDomain returns the name of the domain whose rules have an id, if a request of it has lately brought a limit
// along to this node. For [bucket.SharedDomain] it lists some of the names if there are several.
func (l *Limiter) InlineDomain(id uint64) (name string, ok bool) {
	l.inline.mu.RLock()
	defer l.inline.mu.RUnlock()
	const most = 4
	var names []string
	for known := range l.inline.known {
		shares := id == bucket.SharedDomain && !known.documented
		if !shares && bucket.DomainID(known.domain) != id || slices.Contains(names, known.domain) {
			continue
		}
		if len(names) == most {
			return strings.Join(names, ", ") + " and more without a document", true
		}
		names = append(names, known.domain)
	}
	return strings.Join(names, ", "), len(names) > 0
}

// inline makes the limit that a request brings along the only one of b.choice, but for what an override leaves.
func (b *Batch) inline(l *Limiter, snapshot *policy.Snapshot, r *Request) *Error {
	in, limit := r.Inline, b.lastInline
	if limit == nil || !limit.is(r.Domain, in) || !in.validKey() {
		if err := in.validate(l.inlineAllowed); err != nil {
			return err
		}
		limit = l.inline.of(r.Domain, in, snapshot)
		b.lastInline = limit
	}
	key := snapshot.InlineHash(r.Domain, in.Name, in.Key)
	c := &b.choice
	if in.Overrides {
		if err := lacks(snapshot, r.Domain); err != nil {
			return err
		}
		snapshot.ChooseNext(r.Domain, r.Attributes, c)
		if err := b.ambiguousBill(r); err != nil {
			return err
		}
		c.Winners = slices.DeleteFunc(c.Winners, overridden)
	} else {
		c.Winners, c.Access, c.By = c.Winners[:0], policy.NoAccess, ""
	}
	if c.Exempt = false; c.Access == policy.NoAccess {
		c.Winners = append(c.Winners, policy.Winner{Policy: &limit.policy, Limits: limit.policy.Limits, Hash: key})
	}
	return nil
}

// overridden reports whether an inline limit that overrides replaces a policy.
func overridden(w policy.Winner) bool {
	return w.Policy.Domain != document.Global && w.Policy.Spec().By == ""
}

func (in *Inline) validKey() bool { return len(in.Key) > 0 && len(in.Key) <= bounds.MaxValue }

// validate reports what is wrong with an inline limit, nil for nothing.
func (in *Inline) validate(allowed bool) *Error {
	bad := func(field, message string) *Error {
		return &Error{Code: InvalidArgument, Field: field, Message: message}
	}
	switch {
	case !allowed:
		return bad("limit", "inline limits are switched off: set inline_limits: true on the nodes, or use a policy")
	case !bounds.IsName(in.Name):
		return bad("limit.name", fmt.Sprintf("%q is not a name: use %s", in.Name, bounds.NameRule))
	case !in.validKey():
		return bad("limit.key", fmt.Sprintf("has %d bytes: give 1 to %d", len(in.Key), bounds.MaxValue))
	}
	if err := in.Limit.Validate(); err != nil {
		return bad("limit", err.Error())
	}
	return nil
}
