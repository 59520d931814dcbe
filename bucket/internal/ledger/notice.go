package ledger

import (
	"math"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket/internal/record"
	"github.com/weir-io/weir/bucket/internal/rules"
	"github.com/weir-io/weir/bucket/limit"
)

// A Notice says that a key has reached a share of its quota. There is one for each key, share and window, and
// another whenever the key reaches that share anew.
type Notice struct {
	Bucket      rules.Hash
	Name        string
	Domain      uint64
	Percent     uint8
	Used, Limit int64
	// At is when the share was reached, and Ends is when the window ends.
	At, Ends int64
	// Told has a bit for each receiver that has the notice.
	Told int64
	// Settled is set if the notice repeats one whose share only open reservations had reached.
	Settled bool
	// InheritedAt is when this owner took the partition over, if the notice was due by then. Otherwise it is 0.
	InheritedAt int64
}

// ToldAll is the bit of [Notice.Told] that closes a notice.
const ToldAll = 1 << (record.NumberBits - 1)

// Further bits that a notice keeps beside those of its receivers.
const (
	// byEstimate is set if settled use had not reached the share when the notice was sent.
	byEstimate = ToldAll >> 1
	// deniedSince is set if a request was denied since then, in the last tenth of the quota.
	deniedSince = ToldAll >> 2
	// bySettledUse is set in the notice that has replaced one with byEstimate.
	bySettledUse = ToldAll >> 3
)

// NoticeDoubt is how long a notice from before a loss is held back. An owner that was cut off may have sent it, and
// says so when it is back.
const NoticeDoubt = time.Minute

// IsQuota reports whether a limit can have notices: it is a fixed window of at least an hour, the same for all keys.
func IsQuota(l *limit.Limit) bool {
	return l.Algorithm == limit.FixedWindow && !l.FirstHit && (l.Calendar >= limit.Hour || l.Period >= time.Hour)
}

// notice records the notices that are due after a charge. A key whose requests cost many hits never uses the last ones,
// so a denial in the last tenth of the quota counts as 100 %. The shares of a balance are those of what it had after its
// last top-up. hits is what the charge has added to the bucket.
func (b *Books) notice(status *limit.Status, now int64, k *Booking, hits int64) {
	if k.Rule.Meter.Notices[0] == 0 || status.Limit == 0 || status.Cold && rules.ColdHits(k.Rule) > 0 {
		return
	}
	var before int64
	if k.Rule.Limit.IsBalance() {
		before = b.trackTopUp(now, k, status.Limit, hits)
	}
	whole := max(status.Limit-before, 1)
	percent := 100 * (whole - status.Remaining) / whole
	if !status.Allowed && percent >= 90 {
		percent = 100
	}
	for _, share := range k.Rule.Meter.Notices {
		if share == 0 || percent < int64(share) {
			continue
		}
		bucket, rule := b.table.Get(k.Bucket)
		if rule == nil || !IsQuota(&rule.Limit) {
			return
		}
		used, ends := bucket.Window()
		used += b.others.WindowHits(k.Bucket, ends)
		blocked := now >= ends || used < reachedAt(min(share, 90), before, status.Limit) // a block leaves nothing remaining too
		notice := record.NoticeOf(b.table, k.Bucket, ends, share)
		if blocked {
			continue
		}
		if notice.Exists() && !reachedAnew(&notice, k.Rule, status.Limit) {
			b.watchEstimate(&notice, now, !status.Allowed)
			continue
		}
		room := notice.Write(k.Rule.Domain, b.accountOf(now, k).Series, now, used, status.Limit)
		if k.Quiet {
			notice.AddReceivers(math.MaxInt64, ToldAll)
		}
		b.notified = b.notified && !room // without room, the next charge tries again
	}
}

// reachedAt returns the least hits that reach a share, in percent, of what a limit had left after some hits.
func reachedAt(share uint8, before, most int64) int64 {
	return before + (max(most-before, 0)*int64(share)+99)/100
}

// topUpOf returns the record of the last top-up of a balance. It is a closed notice of 0 %, with what had been spent at
// that time, and with the limit at the balance's last charge.
func (b *Books) topUpOf(bucket rules.Hash, ends int64) record.Notice {
	return record.NoticeOf(b.table, bucket, ends, 0)
}

// trackTopUp returns what a balance had spent at its last top-up. If its limit has risen since its last charge, that
// top-up was just now, and its notices come again. hits is what the present charge has added.
func (b *Books) trackTopUp(now int64, k *Booking, most, hits int64) (before int64) {
	bucket, rule := b.table.Get(k.Bucket)
	if rule == nil {
		return 0
	}
	ends := k.Rule.Limit.Forgets(now)
	spent, topUp := max(bucket.Spent()+b.others.WindowHits(k.Bucket, ends)-hits, 0), b.topUpOf(k.Bucket, ends)
	_, was, wasOf := topUp.Reached()
	before = min(was, spent) // a refund may be of hits from before the top-up
	if most > wasOf {
		before = spent
	}
	if most > wasOf && topUp.Exists() {
		b.Reset(k.Bucket, k.Rule)
	}
	if before != was || most != wasOf {
		if room := topUp.Write(k.Rule.Domain, 0, now, before, most); !room {
			return 0
		}
		topUp.AddReceivers(math.MaxInt64, ToldAll)
	}
	return before
}

// watchEstimate has Notices look at a notice again that only estimates had reached, since a charge has reached its share.
func (b *Books) watchEstimate(n *record.Notice, now int64, denied bool) {
	if n.Receivers()&byEstimate == 0 {
		return
	}
	b.notified = false
	if denied {
		n.AddReceivers(now, deniedSince)
	}
}

// settledUse returns what the bucket of a notice has used without its open estimates, what it had used at its last top-up,
// and its limit. ok is false if the bucket is gone, or in another window.
func (b *Books) settledUse(n *record.Notice, open map[rules.Hash]int64) (settled, before, most int64, ok bool) {
	bucket, rule := b.table.Get(n.Bucket())
	used, ends := bucket.Window()
	if rule == nil || ends != n.Ends() {
		return 0, 0, 0, false
	}
	topUp := b.topUpOf(n.Bucket(), ends)
	_, before, _ = topUp.Reached()
	return used + b.others.WindowHits(n.Bucket(), ends) - open[n.Bucket()], before, rule.Limit.Count, true
}

// markEstimate records in a notice that is about to be sent that settled use has not reached its share.
func (b *Books) markEstimate(n *record.Notice, open map[rules.Hash]int64) {
	at, used, of := n.Reached()
	settled, before, _, ok := b.settledUse(n, open)
	reached := ok && settled >= min(used, reachedAt(n.Percent(), before, of))
	if !reached && n.Receivers()&bySettledUse == 0 {
		n.AddReceivers(at, byEstimate)
	}
}

// withdrawn reports whether the hits that reached the share of an unsent notice were given back, as those of a request that
// another owner has denied are.
func (b *Books) withdrawn(n *record.Notice) bool {
	_, used, of := n.Reached()
	present, before, _, ok := b.settledUse(n, nil)
	least := reachedAt(n.Percent(), before, of)
	if byDenial := used < least; byDenial {
		least = min(used, reachedAt(90, before, of))
	}
	return ok && present < least && n.Receivers() == 0 && !n.Spent()
}

// repeatSettled makes a notice that only estimates had reached due again, if settled use has reached its share by now.
func (b *Books) repeatSettled(n *record.Notice, now int64, open map[rules.Hash]int64) {
	share := n.Percent()
	if n.Receivers()&deniedSince != 0 {
		share = min(share, 90)
	}
	settled, before, most, ok := b.settledUse(n, open)
	if !ok || n.Spent() || now >= n.Ends() {
		return
	}
	if lacking := reachedAt(share, before, most) - settled; lacking > 0 {
		b.notified = b.notified && open[n.Bucket()] < lacking // a settlement for less than its estimate is no charge
		return
	}
	n.Write(n.Domain(), n.Account().Series, now, settled, most) // it exists, so it needs no memory
	n.AddReceivers(math.MaxInt64, bySettledUse)
	b.notified = false
}

// reachedAnew reports whether a key has been below the share of a notice since that was due: it was reset, or its
// limit was raised by enough. A limit that a signal scales rises all the time, which does not count. The new notice
// also replaces one that is still open, since no further charge may come.
func reachedAnew(n *record.Notice, rule *rules.Rule, most int64) bool {
	_, used, was := n.Reached()
	raised := rule.Signal == 0 && most > was && 100*used < most*int64(n.Percent())
	return raised || n.Spent()
}

// Reset records that a bucket is about to be reset, so that its notices come anew.
func (b *Books) Reset(bucket rules.Hash, rule *rules.Rule) {
	s, _ := b.table.Get(bucket)
	_, ends := s.Window()
	for _, share := range rule.Meter.Notices {
		notice := record.NoticeOf(b.table, bucket, ends, share)
		notice.Spend()
	}
}

// doubts reports whether a notice of some time is held back.
func (b *Books) doubts(at, now int64) bool {
	inherited := at < b.tenure && now-b.tenure < int64(NoticeDoubt)
	return inherited && now-b.endOfLosses(now) < int64(NoticeDoubt)
}

// Notices returns the notices that are not closed. It leaves out those that this owner has had for less than some time.
func (b *Books) Notices(now int64, age time.Duration) (due []Notice) {
	if b.notified {
		return nil
	}
	b.notified = true
	open := sync.OnceValue(func() map[rules.Hash]int64 { return b.OpenEstimates(now) })
	for r := range record.All(b.table, now) {
		n, ok := r.Notice()
		if !ok {
			continue
		}
		if n.Receivers()&ToldAll != 0 {
			if n.Receivers()&byEstimate != 0 {
				b.repeatSettled(&n, now, open())
			}
			continue
		}
		b.notified = false
		at, used, of := n.Reached()
		if b.tenure == 0 || now-max(at, b.tenure) < int64(age) || b.doubts(at, now) {
			continue
		}
		if b.withdrawn(&n) {
			n.Spend() // so that it comes again
			n.AddReceivers(at, ToldAll)
			continue
		}
		b.markEstimate(&n, open())
		var inheritedAt int64
		if at < b.tenure {
			inheritedAt = b.tenure
		}
		due = append(due, Notice{
			Bucket: n.Bucket(), Name: b.nameOf(n.Account()), Domain: n.Domain(), Percent: n.Percent(),
			Used: used, Limit: of, Told: n.Receivers() &^ (byEstimate | deniedSince | bySettledUse), At: at, Ends: n.Ends(),
			Settled: n.Receivers()&bySettledUse != 0, InheritedAt: inheritedAt,
		})
	}
	return due
}

// NoticeSent adds bits to the Told of a notice.
func (b *Books) NoticeSent(n *Notice, told int64) {
	notice := record.NoticeOf(b.table, n.Bucket, n.Ends, n.Percent)
	notice.AddReceivers(n.At, told)
}
