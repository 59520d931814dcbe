package simulate

import (
	"strings"

	"github.com/weir-io/weir/internal/policy"
)

// A Comparison replays requests through two simulations and counts those that are treated
// differently.
type Comparison struct {
	before, after *Simulation
	changed       Changed
	keys          busiest
}

// Changed is what became different.
type Changed struct {
	NowDenied  int64        `json:"now_denied"`
	NowAllowed int64        `json:"now_allowed"`
	Keys       []ChangedKey `json:"keys"` // of whom most requests are treated differently
}

// A ChangedKey is the key of a bucket that refused, before or after.
type ChangedKey struct {
	Policy     string `json:"policy"`
	Key        string `json:"key"`
	NowDenied  int64  `json:"now_denied"`
	NowAllowed int64  `json:"now_allowed"`
}

// Compare returns a Comparison of policies before and after a change.
func Compare(before, after *Simulation) *Comparison {
	if before.totals.Requests+after.totals.Requests == 0 && (before.stamped.store != nil || after.stamped.store != nil) {
		before.spread() // both see each request at the same time
		after.spread()
	}
	return &Comparison{before: before, after: after}
}

// Step replays one request and returns what becomes of it after the change.
func (c *Comparison) Step(r Request) Answer {
	was, is := c.before.Step(r), c.after.Step(r)
	if (was == Denied) == (is == Denied) {
		return is
	}
	by := c.after
	if is == Denied {
		c.changed.NowDenied++
	} else {
		c.changed.NowAllowed++
		by = c.before
	}
	name, key := by.refusal(r)
	hash := by.snapshot.InlineHash(r.Domain, name, key) // the same before and after
	c.keys.count(hash, is == Denied, func() string { return name + "\x00" + key })
	return is
}

// refusal names the policy that refused the last request, and the key.
func (s *Simulation) refusal(r Request) (name, key string) {
	if s.choice.Access == policy.Block {
		return s.choice.By, ""
	}
	for at := range s.charges {
		if !s.charges[at].Shadow && !s.store.statuses[at].Allowed {
			p := s.choice.Winners[s.from[at]].Policy
			return p.Name, keyName(p.Spec(), r.Domain, s.derived(r))
		}
	}
	return "", ""
}

// Changed returns what was counted so far, with up to top keys.
func (c *Comparison) Changed(top int) *Changed {
	all := c.changed
	all.Keys = []ChangedKey{}
	for _, k := range c.keys.top(top) {
		policy, key, _ := strings.Cut(k.Key, "\x00")
		all.Keys = append(all.Keys, ChangedKey{policy, key, k.Denied, k.Requests - k.Denied})
	}
	return &all
}
