// Package impact estimates how many of a key's past checks another limit would have denied.
//
// It knows a key's traffic only as totals of windows that end at the same time, and counts each check as one hit. So
// [Traffic.Denied] is an estimate for steady traffic, while [Covers] and [Capacity] give bounds that hold for any traffic.
// The package is arithmetic over the times that it is given.
package impact

import (
	"math"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// A Total is the number of a key's checks from some time until now.
type Total struct {
	Since  time.Time
	Checks uint64
}

// A span is a stretch of time in which checks come at an even pace. Its times are nanoseconds since the Unix epoch.
type span struct {
	from, to int64
	checks   float64
}

// pace returns the checks per nanosecond.
func (s span) pace() float64 { return s.checks / float64(s.to-s.from) }

// Traffic is the checks of one key. Its spans are adjacent, the oldest first.
type Traffic struct{ spans []span }

// NewTraffic returns the steadiest traffic that has some totals, of which the shortest comes first. A total that is
// below the one before it is taken to be equal to that.
func NewTraffic(now time.Time, totals []Total) Traffic {
	var spans []span
	to, counted := now.UnixNano(), uint64(0)
	for _, t := range totals {
		if from := t.Since.UnixNano(); from < to {
			spans = append(spans, span{from, to, float64(max(t.Checks, counted) - counted)})
			to, counted = from, max(t.Checks, counted)
		}
	}
	slices.Reverse(spans)
	for len(spans) > 0 && spans[0].checks == 0 {
		spans = spans[1:]
	}
	if len(spans) > 1 && spans[0].pace() < spans[1].pace() { // the traffic has begun within its oldest span
		spans[0].from = spans[0].to - int64(math.Ceil(spans[0].checks/spans[1].pace()))
	}
	return Traffic{spans}
}

// Denied returns about how many of the checks a limit on a rate would have denied, if the key had been fresh before them.
// It leaves out the limit's Block.
func (t Traffic) Denied(l limit.Limit) uint64 {
	switch {
	case len(t.spans) == 0:
		return 0
	case l.Count == 0:
		return uint64(math.Round(t.between(0, math.MaxInt64)))
	case l.Drains():
		return uint64(math.Round(t.deniedByBucket(l)))
	}
	return uint64(math.Round(t.deniedByWindows(l)))
}

func (t Traffic) between(from, to int64) (checks float64) {
	for _, s := range t.spans {
		if overlap := min(to, s.to) - max(from, s.from); overlap > 0 {
			checks += s.pace() * float64(overlap)
		}
	}
	return checks
}

func (t Traffic) deniedByBucket(l limit.Limit) (denied float64) {
	most, rate := float64(Capacity(l)), float64(l.Count)/float64(l.Period)
	tokens := most
	for _, s := range t.spans {
		refill := rate
		if most == 1 && s.pace() > rate { // the bucket stands full until the next check comes
			refill = s.pace() / math.Ceil(s.pace()/rate)
		}
		tokens += refill*float64(s.to-s.from) - s.checks
		denied += max(-tokens, 0)
		tokens = min(max(tokens, 0), most)
	}
	return denied
}

// deniedByWindows cuts the traffic into the windows of a limit. For steady traffic, a sliding window admits as much as
// windows that begin with the first check.
func (t Traffic) deniedByWindows(l limit.Limit) (denied float64) {
	at := t.spans[0].from
	for _, s := range t.spans {
		for at < s.to {
			length, alike := windowLeft(l, at), int64(1)
			if isWhole := at > t.spans[0].from; isWhole {
				alike = max((s.to-at)/length, 1)
			}
			denied += float64(alike) * max(t.between(at, at+length)-float64(l.Count), 0)
			at += alike * length
		}
	}
	return denied
}

// windowLeft returns the nanoseconds until the window ends in which a fresh key's check at some time counts.
func windowLeft(l limit.Limit, at int64) int64 {
	if l.Algorithm != limit.FixedWindow {
		return int64(l.Period)
	}
	var status limit.Status
	l.Step(&status, new(limit.State), nil, at, 1, true)
	return int64(status.Reset)
}

// Capacity returns how many checks of a fresh key a limit allows, however close together they come.
func Capacity(l limit.Limit) uint64 { return uint64(min(l.Most(), l.InTime(0))) }

// Covers reports whether the limit l denies no traffic more often than the limit old does.
func Covers(l, old limit.Limit) bool {
	sameWindows := l.Algorithm == old.Algorithm && l.Period == old.Period && l.FirstHit == old.FirstHit &&
		l.Calendar == old.Calendar && l.Anchor == old.Anchor && l.Zone.String() == old.Zone.String()
	sameRefusals := l.Block == old.Block && l.Drain == old.Drain && l.MaxWait == old.MaxWait
	return sameWindows && sameRefusals && l.Count >= old.Count && l.Burst >= old.Burst
}
