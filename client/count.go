package client

import (
	"math"
	"slices"
	"time"
)

const (
	// slotShare is the part of a sliding limit that may share a slot. Those hits come back with the latest of them.
	slotShare = 0.01
	// toldSlotShare is the same for the hits of verdicts. It is larger, because all keys have those while nodes respond.
	toldSlotShare = 0.05
	// justTaken is by how many seconds the reset of a sliding limit may be less than its window if it has just taken hits.
	justTaken = 0.001
	// tolerance absorbs the rounding of floats, in hits.
	tolerance = 1e-6
)

// A count is what the client knows of one limit for one key. docs/sdks.md has its rules, which the SDKs follow too.
// Times are seconds on the clock of its [memory].
type count struct {
	algorithm     string
	limit, window float64
	// draining are the hits that come back at the limit's rate, as of drainedAt.
	draining, drainedAt float64
	// slots are the hits that come back at once, in the order of their ends.
	slots []slot
	// permits are those that the client holds of a concurrency limit. It cannot know when those of others come back.
	permits heldPermits
	// windowEnd is the end of one fixed window, from which the later ones follow.
	windowEnd float64
	// Until deniedUntil, a request that costs at least deniedCost is denied.
	deniedUntil, deniedCost float64

	// told is set if a node has given the count. It said at toldAt that so many hits were remaining, less
	// those that were taken since.
	told              bool
	toldAt, remaining float64
	// stated is the limit that the policy had then, without the key's overrides.
	stated uint64
	// ownerSaid is what remained by the last verdict that was not estimated, or 0. An estimate may show a spent key as unused.
	ownerSaid float64
	// held are the hits that an [Async] has admitted or is asking for, and that remaining may lack.
	// asking are those of them that it is asking for.
	held, asking float64
}

type slot struct{ end, hits float64 }

func (c *count) isBucket() bool {
	return c.algorithm == "token_bucket" || c.algorithm == "leaky_bucket"
}

func (c *count) isSliding() bool {
	return c.algorithm == "sliding_window" || c.algorithm == "sliding_log"
}

// rate returns the hits that come back in a second.
func (c *count) rate() float64 {
	if c.window == 0 {
		return 0
	}
	return c.limit / c.window
}

// learn takes over what a node said to a request of some cost, which was sent at asked.
func (c *count) learn(s *LimitStatus, cost, asked, now float64) {
	remaining := float64(s.Remaining)
	if mayBeOlder := c.told && asked < c.toldAt; mayBeOlder && s.Allowed && remaining >= c.remaining {
		return
	}
	earlier := c.slots
	*c = count{
		algorithm: s.Algorithm, limit: float64(s.Limit), window: s.Window.Seconds(), drainedAt: now,
		told: true, toldAt: now, remaining: remaining, held: c.held, asking: c.asking, permits: c.permits, ownerSaid: c.ownerSaid,
	}
	used, reset := c.limit-remaining, s.Reset.Seconds()
	switch {
	case c.algorithm == "concurrency": // only its own permits count
	case c.algorithm == "fixed_window" && reset > 0:
		c.windowEnd, c.slots = now+reset, []slot{{now + reset, used}}
	case c.isBucket(): // reset tells the part of a hit that has come back
		c.draining = min(used, max(reset*c.rate(), used-1))
	case c.isSliding():
		c.slots = earlier
		c.learnSlots(s, cost, now)
	default:
		c.draining = used
	}
	// A denial of permits does not hold, since they may be released before its retry time.
	if retry := s.RetryAfter.Seconds(); !s.Allowed && retry > 0 && c.algorithm != "concurrency" {
		c.deniedUntil, c.deniedCost = now+retry, cost
		c.draining = min(c.draining, c.limit-cost+retry*c.rate()) // the request fits at its retry time
	}
}

// learnSlots makes the slots of a sliding limit hold the hits that a verdict has shown as used. A verdict tells only when
// the latest hit comes back. So the hits of earlier verdicts keep their ends, and all others get that one.
func (c *count) learnSlots(s *LimitStatus, cost, now float64) {
	used, known, reset := c.limit-c.remaining, c.used(now), s.Reset.Seconds()
	added := max(used-known, 0)
	if s.Allowed && reset >= c.window-justTaken {
		added = max(added, min(cost, used))
	}
	if reset <= 0 || reset > c.window {
		reset = c.window
	}
	c.dropOldest(known + added - used)
	for i := range c.slots {
		c.slots[i].end = min(c.slots[i].end, now+reset)
	}
	if added > 0 {
		c.addSlot(now+reset, added, toldSlotShare)
	}
	excess, retry := used+cost-c.limit, s.RetryAfter.Seconds()
	if !s.Allowed && retry > 0 && c.timeToFree(excess, now) > retry { // the request fits at its retry time
		c.dropOldest(excess)
		c.slots = slices.Insert(c.slots, 0, slot{now + retry, excess})
	}
}

// dropOldest removes so many hits from the first slots.
func (c *count) dropOldest(hits float64) {
	for len(c.slots) > 0 && c.slots[0].hits <= hits {
		hits, c.slots = hits-c.slots[0].hits, c.slots[1:]
	}
	if len(c.slots) > 0 && hits > 0 {
		c.slots[0].hits -= hits
	}
}

// addSlot adds hits of a sliding limit. They join the last slot if that stays within a share of the limit.
func (c *count) addSlot(end, hits, share float64) {
	if last := len(c.slots) - 1; last >= 0 && c.slots[last].hits+hits <= c.limit*share {
		c.slots[last] = slot{end, c.slots[last].hits + hits}
		return
	}
	c.slots = append(c.slots, slot{end, hits})
}

// renumber gives the count the numbers of a limit. What was used stays used, but a denial by other numbers ends.
func (c *count) renumber(algorithm string, limit, window float64) {
	if limit != c.limit {
		c.deniedUntil = 0
	}
	c.algorithm, c.limit, c.window = algorithm, limit, window
}

// used returns the hits that count at now.
func (c *count) used(now float64) float64 {
	c.draining, c.drainedAt = max(c.draining-(now-c.drainedAt)*c.rate(), 0), now
	for len(c.slots) > 0 && c.slots[0].end <= now {
		c.slots = c.slots[1:]
	}
	used := c.draining + c.permits.sum(now)
	for _, s := range c.slots {
		used += s.hits
	}
	return used
}

// timeToFree returns the seconds until so many of the used hits have come back. It follows a call of used.
func (c *count) timeToFree(hits, now float64) (wait float64) {
	if len(c.permits) > 0 && hits > tolerance {
		first, _ := c.permits.expiries(now)
		return first
	}
	for _, s := range c.slots {
		if drained := min(c.draining, (s.end-now)*c.rate()); hits <= drained+tolerance {
			break
		}
		wait, hits = s.end-now, hits-s.hits
	}
	if hits <= tolerance || c.rate() == 0 {
		return wait
	}
	return max(wait, hits/c.rate())
}

// retryAfter returns the time until a request of some cost would be allowed, beside the hits that an [Async] has admitted.
func (c *count) retryAfter(cost, now float64) time.Duration {
	if cost > c.limit || c.limit == 0 {
		return Never
	}
	wait := c.timeToFree(c.used(now)+c.held-c.asking+cost-c.limit, now)
	if cost >= c.deniedCost {
		wait = max(wait, c.deniedUntil-now)
	}
	return duration(wait)
}

// take counts hits at now. Negative ones are given back, the latest first.
func (c *count) take(hits, now float64) {
	c.used(now)
	c.remaining = max(c.remaining-max(hits, 0), 0)
	for i := len(c.slots) - 1; i >= 0 && hits < 0; i-- {
		back := min(-hits, c.slots[i].hits)
		c.slots[i].hits, hits = c.slots[i].hits-back, hits+back
	}
	if c.window == 0 {
		return
	}
	if c.isBucket() || hits <= 0 {
		c.draining = max(c.draining+hits, 0)
		return
	}
	end := now + c.window
	if c.algorithm == "fixed_window" && c.windowEnd > 0 {
		end = c.windowEnd + (math.Floor((now-c.windowEnd)/c.window)+1)*c.window
	}
	if last := len(c.slots) - 1; last >= 0 && c.algorithm == "fixed_window" {
		c.slots[last].hits += hits
		return
	}
	c.addSlot(end, hits, slotShare)
}

// describe sets the numbers of a status as they are at now.
func (c *count) describe(s *LimitStatus, now float64) {
	used := c.used(now)
	s.Algorithm, s.Limit, s.Window = c.algorithm, uint64(c.limit), window(c.window)
	s.Remaining, s.Reset = uint64(max(c.limit-used+tolerance, 0)), duration(c.timeToFree(used, now))
	if _, last := c.permits.expiries(now); last > 0 {
		s.Reset = duration(last)
	}
}

// pressure returns the used share of the limit, and more than 1 while a denial holds.
func (c *count) pressure(now float64) float64 {
	if now < c.deniedUntil {
		return 2
	}
	return min(c.used(now)/max(c.limit, 1), 1)
}
