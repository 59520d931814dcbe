package client

// This file counts the permits that a client holds, so that FailLocal admits no more jobs than a limit has permits.

import (
	"bytes"
	"crypto/rand"
	"math"
	"slices"
)

// localPrefix begins a permit that the client has given by itself. No node is told of it.
const localPrefix = "local:"

// leastTTL is for how many seconds such a permit lasts at least. A denial shows only a part of a limit's ttl.
const leastTTL = 1

func isLocalPermit(p Permit) bool { return bytes.HasPrefix(p, []byte(localPrefix)) }

// A heldPermit is places that the client holds in a concurrency limit. Times are seconds on the clock of its [memory].
type heldPermit struct {
	places, ttl, expires float64
	// among has all that the client holds of the same limit and key.
	among heldPermits
}

type heldPermits map[*heldPermit]struct{}

// sum drops the permits that have expired, and returns the places of the others.
func (all heldPermits) sum(now float64) (places float64) {
	for p := range all {
		if p.expires <= now {
			delete(all, p)
		} else {
			places += p.places
		}
	}
	return places
}

// expiries returns the seconds until the first and the last permit expire, or 0 if there is none.
func (all heldPermits) expiries(now float64) (first, last float64) {
	first = math.Inf(1)
	for p := range all {
		first = min(first, p.expires-now)
		last = max(last, p.expires-now)
	}
	return min(first, last), last
}

// hold counts a permit until it is released or expires. mu is held.
func (m *memory) hold(c *count, permit Permit, places, ttl, now float64) {
	if c.permits == nil {
		c.permits = heldPermits{}
	}
	if float64(len(c.permits)) >= c.limit {
		c.permits.sum(now) // some must have expired
	}
	p := &heldPermit{places: places, ttl: ttl, expires: now + ttl, among: c.permits}
	c.permits[p] = struct{}{}
	m.permits.put(string(permit), &entry{permit: p}, now)
}

// take counts a request that the client admits by itself, and returns its permit if it gets one. mu is held.
func (m *memory) take(ch charge, cost, now float64) Permit {
	if ch.limit.algorithm != "concurrency" || cost == 0 {
		ch.count.take(cost, now)
		return nil
	}
	permit := Permit(localPrefix + rand.Text())
	m.hold(ch.count, permit, cost, max(ch.limit.ttl, leastTTL), now)
	return permit
}

// release stops counting permits. It returns those that nodes gave, and how many of the others were still held.
func (m *memory) release(permits []Permit) (ofNodes []Permit, released int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, permit := range permits {
		e := m.permits[string(permit)]
		if e == nil {
			continue
		}
		if isLocalPermit(permit) && e.permit.expires > m.now() {
			released++
		}
		delete(e.permit.among, e.permit)
		delete(m.permits, string(permit))
	}
	return slices.DeleteFunc(slices.Clone(permits), isLocalPermit), released
}

// renew counts permits for another ttl. It returns those that nodes gave, and the seconds until the first of the others
// expires: 0 if one is no longer held, and infinity if there are none.
func (m *memory) renew(permits []Permit) (ofNodes []Permit, ttl float64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now, ttl := m.now(), math.Inf(1)
	for _, permit := range permits {
		var own float64
		if e := m.permits[string(permit)]; e != nil && e.permit.expires > now {
			own = e.permit.ttl
			e.permit.expires = now + own
		}
		if isLocalPermit(permit) {
			ttl = min(ttl, own)
		}
	}
	return slices.DeleteFunc(slices.Clone(permits), isLocalPermit), ttl
}
