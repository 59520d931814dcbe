package ledger

// This file says for how long an owner recognises the idempotency keys of bills, quotas and balances.

import (
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
)

// KeyTime is for how long the record of such a key is kept. That is the highest age of a call, and a margin for clocks.
const KeyTime = 7*record.Day + int64(time.Minute)

// keyed reports whether the claim is that of an idempotency key, and not of a settlement.
func (c *Claim) keyed() bool { return c.Reservation == 0 && c.Issued == 0 }

// Repeats reports whether Once was called with a claim, as far as the store remembers that. After a day, a call without an
// age may use its key again.
func (b *Books) Repeats(now int64, k *Booking, c Claim) bool {
	a := record.AppliedOf(b.table, k.Bucket, c.Number)
	if c.keyed() && c.Age == 0 && a.Holds(now) {
		return now-a.Time() < longestApplied
	}
	return b.applied(now, k, c.Number)
}

// applyKey remembers an idempotency key for [KeyTime]. It reports false for other claims, for short limits without a meter,
// and if memory has no room.
func (b *Books) applyKey(now int64, k *Booking, c Claim) bool {
	lasting := k.Day != 0 || k.Rule.Limit.IsBalance() || IsQuota(&k.Rule.Limit)
	if !c.keyed() || !lasting {
		return false
	}
	a := record.AppliedOf(b.table, k.Bucket, c.Number)
	kept := a.Keep(KeysDomain, now, now+KeyTime)
	if !kept && k.Day != 0 {
		b.Doubt(now, k) // the key will be forgotten early
	}
	return kept
}

// EvictedKeys records that the store has evicted the keys of calls up to a time.
func (r *Recent) EvictedKeys(until int64) { r.evicted.Store(max(until, r.evicted.Load())) }

// mayBeEvicted reports whether the key of an earlier attempt of a call may have been evicted before its time.
func (b *Books) mayBeEvicted(now int64, c Claim) bool {
	until, lasts := b.recent.evicted.Load(), longestApplied
	if c.Age > 0 { // no attempt is older than the hits
		lasts = min(int64(c.Age), KeyTime)
	}
	return (c.Age > 0 || c.keyed()) && until != 0 && now-lasts <= until+lossMargin
}

// usedAgain reports whether two records with one number are of different calls. The second owner has had some effect.
func usedAgain(first, second *record.Applied, e *record.Effect) bool {
	apart := second.Time() - first.Time()
	if second.Exists() && second.Domain() == KeysDomain && e.Delay == 0 { // with a delay, the call had an age
		return max(apart, -apart) >= longestApplied
	}
	return !second.Holds(first.Time())
}
