package gubernator

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

// Gubernator's algorithms. Its token bucket is a window, and its leaky bucket is weir's token bucket.
const (
	tokenBucket = 0
	leakyBucket = 1
)

// The bits of a behavior that have an effect.
const (
	gregorian      = 4
	resetRemaining = 8
	drainOverLimit = 32
)

// An item is one RateLimitReq, and what became of it.
type item struct {
	name, key           string
	hits, limit, burst  int64
	duration            int64 // in milliseconds, or a unit of the calendar
	algorithm, behavior int64

	inline  limiter.Inline
	err     error // why it is not decided
	verdict int   // the place in the batch of its last request
}

func (it *item) has(behavior int64) bool { return it.behavior&behavior != 0 }

// onlyResets reports whether the hits of the item are ignored.
func (it *item) onlyResets() bool { return it.has(resetRemaining) && it.algorithm == tokenBucket }

// translate sets the inline limit of the item. Gubernator's clients may compare the texts of the first two errors.
func (it *item) translate(now int64, zone *time.Location) error {
	switch {
	case it.key == "":
		return errors.New("field 'unique_key' cannot be empty")
	case it.name == "":
		return errors.New("field 'namespace' cannot be empty")
	case it.algorithm != tokenBucket && it.algorithm != leakyBucket:
		return fmt.Errorf("field 'algorithm' is %d: give TOKEN_BUCKET or LEAKY_BUCKET", it.algorithm)
	}
	l, err := it.window(zone)
	if err != nil {
		return err
	}
	if it.algorithm == leakyBucket {
		l = bucket.Limit{Algorithm: bucket.TokenBucket, Count: l.Count, Period: l.Period, Burst: bounded(it.most())}
		if l.Period == 0 {
			l.Period = it.calendarLength(now, zone)
		}
		if l.Burst == 0 {
			l.Count = 0
		}
	}
	if it.hits > bounds.MaxHits && l.Most() >= bounds.MaxHits { // a smaller limit refuses MaxHits too
		return fmt.Errorf("field 'hits' is %d: give at most %d, or count in larger units", it.hits, int64(bounds.MaxHits))
	}
	l.Drain = it.has(drainOverLimit)
	it.inline = limiter.Inline{Name: limitName(it.name, it.algorithm), Key: it.key, Limit: l}
	if len(it.key) > bounds.MaxValue {
		it.inline.Key = digest(it.key)
	}
	return nil
}

// window returns the item's limit as a fixed window.
func (it *item) window(zone *time.Location) (bucket.Limit, error) {
	l := bucket.Limit{Algorithm: bucket.FixedWindow, Count: bounded(it.limit)}
	switch {
	case it.has(gregorian) && (it.duration < 0 || it.duration > int64(bucket.Year-bucket.Minute)):
		return l, fmt.Errorf("field 'duration' is %d: with DURATION_IS_GREGORIAN give 0 (minute) to 5 (year)", it.duration)
	case it.has(gregorian):
		l.Calendar, l.Zone = bucket.Minute+bucket.Calendar(it.duration), zone
	case it.duration < 0 || it.duration > bucket.MaxPeriod.Milliseconds():
		return l, fmt.Errorf("field 'duration' is %d: give up to %d ms, which is 366 days", it.duration, bucket.MaxPeriod.Milliseconds())
	default:
		l.FirstHit, l.Period = true, max(time.Duration(it.duration)*time.Millisecond, bucket.MinPeriod)
	}
	return l, nil
}

// calendarLength returns how long the item's unit of the calendar is at now, without daylight saving time.
func (it *item) calendarLength(now int64, zone *time.Location) time.Duration {
	l := bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Calendar: bucket.Minute + bucket.Calendar(it.duration), Zone: zone}
	if l.Calendar < bucket.Day {
		return l.Window(now)
	}
	return l.Window(now).Round(24 * time.Hour)
}

// most returns how many hits the client wants its bucket to hold.
func (it *item) most() int64 {
	if it.algorithm == leakyBucket {
		return cmp.Or(it.burst, it.limit)
	}
	return it.limit
}

func bounded(n int64) int64 { return min(max(n, 0), bucket.MaxCount) }

// leakySuffix tells a leaky bucket from a token bucket of the same name and key.
const leakySuffix = ":leaky"

// limitName returns a name of weir for any text. Different texts and algorithms have different names.
func limitName(name string, algorithm int64) string {
	if len(name) > bounds.MaxName-len(leakySuffix) || !bounds.IsName(name) || strings.Contains(name, ":") {
		readable := []byte(name[:min(len(name), 24)])
		for i, c := range readable {
			if !bounds.NameByte(c) {
				readable[i] = '_'
			}
		}
		name = string(readable) + ":" + digest(name)
	}
	if algorithm == leakyBucket {
		return name + leakySuffix
	}
	return name
}

func digest(s string) string {
	sum := sha256.Sum256([]byte(s))
	return hex.EncodeToString(sum[:16])
}

// appendRequests appends what the item asks of the limiter. A reset gives hits back, so that it keeps its
// place among the other requests of the call, and needs no record in the audit log.
func (it *item) appendRequests(all []limiter.Request, domain string) []limiter.Request {
	r := limiter.Request{Domain: domain, Inline: &it.inline}
	if it.has(resetRemaining) {
		reset := r
		reset.Hits, reset.Intent = bounds.MaxHits, bucket.Return
		if all = append(all, reset); it.onlyResets() {
			return all
		}
	}
	switch {
	case it.hits == 0:
		r.NoHits, r.Peek = true, true
	case it.hits < 0:
		r.Hits, r.Intent = -max(it.hits, -bounds.MaxHits), bucket.Return
	default:
		r.Hits = min(it.hits, bounds.MaxHits)
	}
	return append(all, r)
}

// respond returns the answer to the item, whose requests b has decided.
func (it *item) respond(b *limiter.Batch) response {
	if it.err != nil {
		return response{err: it.err.Error()}
	}
	v := &b.Verdicts[it.verdict]
	if v.Err != nil {
		return response{err: v.Err.Error()}
	}
	s, l := &v.Limits[0], &it.inline.Limit
	r := response{over: !v.Allowed, limit: it.limit, remaining: s.Remaining, degraded: limiter.DegradedName(v.Degraded)}
	if r.remaining > 0 {
		r.remaining += max(it.most()-bucket.MaxCount, 0)
	}
	// Gubernator tells a look at an empty token bucket by its last refusal, which weir does not keep.
	if it.hits == 0 {
		r.over = it.algorithm == tokenBucket && r.remaining == 0
	}
	switch {
	case it.onlyResets():
		r.over = false
	case it.algorithm == leakyBucket:
		r.resetTime = millis(b.At) + (l.Count-s.Remaining)*(l.Period.Milliseconds()/max(l.Count, 1))
	case l.Calendar != 0:
		r.resetTime = millis(l.Forgets(b.At) - 1)
	default:
		r.resetTime = millis(b.At + int64(cmp.Or(s.Reset, l.Period)))
	}
	return r
}

func millis(ns int64) int64 { return ns / int64(time.Millisecond) }
