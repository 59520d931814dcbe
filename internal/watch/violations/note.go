package violations

import (
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch/tap"
)

// exactDenials is how many denials a second are all noted even while checks are sampled.
const exactDenials = 1000

const clientIP = "client_ip"

// Watch implements [tap.Watcher].
func (t *Tracker) Watch(v *tap.View) {
	if v.Weight > 1 && !t.mayBeExact(v.Batch.At) {
		for c := range v.Sample() {
			if denies(c.Verdict) {
				t.note(v, c, uint64(v.Weight))
			}
		}
		return
	}
	noted := int64(0)
	for _, run := range v.Runs() {
		if !denies(run.Verdict) || !tap.Counts(run.Request) {
			continue
		}
		for i := run.From; i < run.To; i++ {
			t.note(v, v.At(i), 1)
			noted++
		}
	}
	if v.Weight > 1 && noted > 0 {
		t.exact.Add(noted)
	}
}

// mayBeExact reports whether denials have been rare in this second.
func (t *Tracker) mayBeExact(now int64) bool {
	second := now / int64(time.Second)
	if old := t.second.Load(); second > old && t.second.CompareAndSwap(old, second) {
		t.exact.Store(0)
	}
	return t.exact.Load() < exactDenials
}

// denies reports whether a request was denied, or would have been by a shadow.
func denies(v *limiter.Verdict) bool {
	for i := range v.Limits {
		if exceeded(&v.Limits[i]) {
			return v.Err == nil
		}
	}
	return v.Reason == limiter.Blocked && v.Err == nil
}

// exceeded reports whether a limit has denied by its count. A denial by a fail mode is no violation: the client has done
// nothing wrong.
func exceeded(s *limiter.LimitStatus) bool { return !s.Allowed && !s.Unavailable() }

// A denial is one refusal of a key, which stands for weight of them.
type denial struct {
	ident
	latest
	weight, hits uint64

	check     *tap.Check
	status    *limiter.LimitStatus // nil if the request was blocked
	attribute string               // by which it was blocked
}

// note counts one denial for each policy that refused a check.
func (t *Tracker) note(v *tap.View, c *tap.Check, weight uint64) {
	d := denial{check: c, weight: weight}
	d.last, d.version = v.Batch.At, uint64(v.Batch.VersionOf(c.Verdict))
	if c.Verdict.Reason == limiter.Blocked {
		d.block()
		t.store.note(&d)
		return
	}
	var worst *limiter.LimitStatus
	for limits := c.Verdict.Limits; len(limits) > 0; limits = limits[1:] {
		s := &limits[0]
		// The conversions make Never the longest wait.
		if exceeded(s) && (worst == nil || uint64(s.RetryAfter) > uint64(worst.RetryAfter)) {
			worst = s
		}
		if worst != nil && (len(limits) == 1 || limits[1].Hash != s.Hash || limits[1].Shadow != s.Shadow) {
			d.refuse(worst)
			t.store.note(&d)
			worst = nil
		}
	}
}

// refuse makes d the denial by a limit.
func (d *denial) refuse(s *limiter.LimitStatus) {
	d.status, d.ident, d.hits = s, ident{s.Hash, s.Shadow}, uint64(s.Hits)
	d.limitName, d.limit, d.retryAfter, d.reason = s.Limit.Name, uint64(s.Limit.Rule.Limit.Count), s.RetryAfter, limiter.Limited
}

// block makes d the denial by a list or a client's record. Its key is the attribute that decided.
func (d *denial) block() {
	d.reason, d.retryAfter = limiter.Blocked, bucket.Never
	if r := d.check.Request; !r.NoHits && !r.Free {
		d.hits = uint64(max(r.Hits, 1))
	}
	d.attribute, d.hash = d.check.Blocked()
}

// describe replaces t by the text of the episode that d begins.
func (d *denial) describe(t text) text {
	c := d.check
	if s := d.status; s != nil {
		t = t.begin(s.Policy.Domain, s.Policy.Name, c.Key(s))
	} else {
		t = t.begin(c.Request.Domain, c.Verdict.By, c.KeyOf(d.attribute))
	}
	if attributes := c.Attributes(); len(t)+len(attributes) <= maxText {
		t = append(t, attributes...)
	}
	return t
}
