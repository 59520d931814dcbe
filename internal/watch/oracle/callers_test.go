package oracle

import (
	"testing"
	"time"
)

// An estimate assumes that the hits of the window before were evenly spread.
type estimate struct{ *model }

func (m estimate) take(now int64, key string, n int64, id uint64) bool {
	p := int64(m.limit.Period)
	current := sumOf(m.taken[key], func(t taking) bool { return t.at/p == now/p })
	before := sumOf(m.taken[key], func(t taking) bool { return t.at/p == now/p-1 })
	fits := current+n+before*(p-now%p)/p <= m.limit.Count
	if fits {
		m.taken[key] = append(m.taken[key], taking{at: now, n: n, id: id})
	}
	return fits
}

func TestCallersTellAnEstimateFromALog(t *testing.T) {
	l := Limit{Algorithm: SlidingWindow, Count: 300, Period: time.Second}
	run := func(c *Caller, lim limiter) (kinds map[Kind]bool) {
		var events []Event
		for now := start; now < start+int64(4*l.Period); {
			wait, n := c.Next(l, now)
			now += int64(wait)
			id := uint64(len(events) + 1)
			events = append(events, Event{ID: id, Limit: "l", Key: c.Key, N: n, Send: now, Recv: now, Allowed: lim.take(now, c.Key, n, id)})
		}
		kinds = map[Kind]bool{}
		for _, f := range judge(t, l, events).Findings {
			kinds[f.Kind] = true
		}
		return kinds
	}
	for i, want := range []Kind{FalseAllow, FalseDeny} {
		c := &Callers[i]
		if got := run(c, newModel(l)); len(got) > 0 {
			t.Errorf("%s: a log has the findings %v", c.Key, got)
		}
		if got := run(c, estimate{newModel(l)}); !got[want] {
			t.Errorf("%s: an estimate has the findings %v, want %v", c.Key, got, want)
		}
	}
}
