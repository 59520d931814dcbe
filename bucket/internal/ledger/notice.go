package ledger

import (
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
}

// ToldAll is the bit of [Notice.Told] that closes a notice.
const ToldAll = 1 << (record.NumberBits - 1)

// NoticeDoubt is how long a notice from before a loss is held back. An owner that was cut off may have sent it, and
// says so when it is back.
const NoticeDoubt = time.Minute

// IsQuota reports whether a limit can have notices: it is a fixed window of at least an hour, the same for all keys.
func IsQuota(l *limit.Limit) bool {
	return l.Algorithm == limit.FixedWindow && !l.FirstHit && (l.Calendar >= limit.Hour || l.Period >= time.Hour)
}

// notice records the notices that are due after a charge. A key whose requests cost many hits never uses the last ones,
// so a denial in the last tenth of the quota counts as 100 %.
func (b *Books) notice(status *limit.Status, now int64, k *Booking) {
	if k.Rule.Meter.Notices[0] == 0 || status.Limit == 0 || status.Cold && rules.ColdHits(k.Rule) > 0 {
		return
	}
	percent := 100 * (status.Limit - status.Remaining) / status.Limit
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
		blocked := now >= ends || 100*used < status.Limit*int64(min(share, 90)) // a block leaves nothing remaining too
		notice := record.NoticeOf(b.table, k.Bucket, ends, share)
		if blocked || notice.Exists() && !reachedAnew(&notice, k.Rule, status.Limit) {
			continue
		}
		room := notice.Write(k.Rule.Domain, b.accountOf(now, k).Series, now, used, status.Limit)
		b.notified = b.notified && !room // without room, the next charge tries again
	}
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
	loss := record.LossOf(b.table, now)
	_, lossEnd := loss.Span()
	inherited := at < b.tenure && now-b.tenure < int64(NoticeDoubt)
	return inherited && loss.Exists() && now-lossEnd < int64(NoticeDoubt)
}

// Notices returns the notices that are not closed. It leaves out those that this owner has had for less than some time.
func (b *Books) Notices(now int64, age time.Duration) (due []Notice) {
	if b.notified {
		return nil
	}
	b.notified = true
	for r := range record.All(b.table, now) {
		n, ok := r.Notice()
		if !ok || n.Receivers()&ToldAll != 0 {
			continue
		}
		b.notified = false
		at, used, of := n.Reached()
		if b.tenure == 0 || now-max(at, b.tenure) < int64(age) || b.doubts(at, now) {
			continue
		}
		due = append(due, Notice{
			Bucket: n.Bucket(), Name: b.nameOf(n.Account()), Domain: n.Domain(), Percent: n.Percent(),
			Used: used, Limit: of, Told: n.Receivers(), At: at, Ends: n.Ends(),
		})
	}
	return due
}

// NoticeSent adds bits to the Told of a notice.
func (b *Books) NoticeSent(n *Notice, told int64) {
	notice := record.NoticeOf(b.table, n.Bucket, n.Ends, n.Percent)
	notice.AddReceivers(n.At, told)
}
