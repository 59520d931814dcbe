package ledger

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/base/printable"
	"github.com/weir-io/weir/internal/watch/notify"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// noticeEvery is the time between two messages to a receiver.
	noticeEvery = time.Second
	// noticeWait is how long a notice waits for its name and its replica.
	noticeWait = 2 * noticeEvery
	// inheritedWait is how long a new owner holds back a notice that was already due. The previous owner may have sent it,
	// and says so when the receiver has answered.
	inheritedWait = notify.SendTime + noticeWait
	// noticesAtOnce is the most notices that a receiver is offered at a time.
	noticesAtOnce = 100
	// maxRecent is how many sent notices a node remembers for the next owners of their partitions.
	maxRecent = 10_000
)

// sentTopic reaches the new owner of a partition that moved soon after its notice was sent.
var sentTopic = fanout.NewTopic[*weirv1.NoticeSent, *weirv1.NoticeSent]("ledger.sent")

// A notice is one that is due in a partition of this node.
type notice struct {
	bucket.Notice
	partition int
}

// Announce sends the notices of this node's partitions until ctx ends. audience returns the receivers that want them,
// in the same order at all nodes.
func (l *Ledger) Announce(ctx context.Context, audience func() []*notify.Listener) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(noticeEvery):
		}
		select {
		case <-ctx.Done():
			return
		case recent := <-l.recent:
			recent = l.passOn(ctx, recent)
			if l.cfg.Policies().Metered() && l.cfg.InSync() {
				recent = append(l.sendDue(ctx, audience()), recent...)
				recent = l.passOn(ctx, recent[:min(len(recent), maxRecent)])
			}
			l.recent <- recent
		}
	}
}

// sendDue offers each receiver its next notices, and returns those that were taken.
func (l *Ledger) sendDue(ctx context.Context, receivers []*notify.Listener) (sent []sentNotice) {
	due := l.due(len(receivers))
	var wg sync.WaitGroup
	for i, r := range receivers {
		wg.Go(func() { due[i] = due[i][:r.Tell(ctx, l.alertsOf(due[i]))] })
	}
	wg.Wait()
	for i := range due {
		for _, n := range due[i] {
			sent = append(sent, sentNotice{n, 1 << i, time.Now()})
		}
	}
	return sent
}

// FinishNotices waits for the receivers' pending responses, and tells the present owners which notices were sent. The node
// sends no further notice. It is called once, after the node has handed its partitions over.
func (l *Ledger) FinishNotices(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, inheritedWait)
	defer cancel()
	select {
	case <-ctx.Done():
	case recent := <-l.recent:
		l.passOn(ctx, recent)
	}
}

// A sentNotice has reached a receiver.
type sentNotice struct {
	notice
	told int64
	at   time.Time
}

// passOn tells the present owners of some notices that they were sent, and returns those to remember. The replica may
// have missed that if this node was being cut off.
func (l *Ledger) passOn(ctx context.Context, recent []sentNotice) []sentNotice {
	ctx, cancel := context.WithTimeout(ctx, 2*noticeEvery)
	defer cancel()
	return slices.DeleteFunc(recent, func(n sentNotice) bool {
		if !l.cfg.Buckets.NoticeSent(n.partition, &n.Notice, n.told) && ctx.Err() == nil {
			answers, _ := sentTopic.Gather(ctx, l.asker, &weirv1.NoticeSent{ // if it fails, the next round tries again
				Partition: uint32(n.partition), BucketHi: n.Bucket.Hi, BucketLo: n.Bucket.Lo,
				Percent: uint32(n.Percent), EndsNanos: n.Ends, AtNanos: n.At, Told: uint32(n.told),
			})
			if answers.Of[l.cfg.Owner(n.partition)].GetTold() != 0 {
				return true
			}
		}
		return time.Since(n.at) > 2*bucket.NoticeDoubt
	})
}

// due returns the next notices for each receiver, and closes those that all receivers have.
func (l *Ledger) due(receivers int) [][]notice {
	due, now, all := make([][]notice, receivers), l.cfg.Clock.Now(), int64(1)<<receivers-1
	for p := range bucket.Partitions {
		for _, n := range l.cfg.Buckets.Notices(now, p, noticeWait) {
			if n.InheritedAt != 0 && now-n.InheritedAt < int64(inheritedWait) {
				continue
			}
			if n.Told&all == all {
				l.cfg.Buckets.NoticeSent(p, &n, bucket.ToldAll)
			}
			if receivers == 0 {
				l.cfg.Logger.Warn("a quota's notice has no receiver: add one of severity info to the file of notify", "notice", l.alertOf(&n).Summary,
					condition.Every(time.Minute))
			}
			for i := range due {
				if n.Told>>i&1 == 0 && len(due[i]) < noticesAtOnce {
					due[i] = append(due[i], notice{n, p})
				}
			}
		}
	}
	return due
}

// answerSent returns its question if this node has recorded it, and an empty message otherwise.
func (l *Ledger) answerSent(_ context.Context, in *weirv1.NoticeSent) (*weirv1.NoticeSent, error) {
	p := int(in.GetPartition() % bucket.Partitions)
	n := bucket.Notice{Bucket: bucket.Hash{Hi: in.GetBucketHi(), Lo: in.GetBucketLo()}, Percent: uint8(in.GetPercent()), Ends: in.GetEndsNanos()}
	n.At = in.GetAtNanos()
	if !l.cfg.Buckets.NoticeSent(p, &n, int64(in.GetTold())) {
		return new(weirv1.NoticeSent), nil
	}
	return in, nil
}

func (l *Ledger) alertsOf(notices []notice) (alerts []notify.Alert) {
	for i := range notices {
		alerts = append(alerts, l.alertOf(&notices[i].Notice))
	}
	return alerts
}

func (l *Ledger) alertOf(n *bucket.Notice) notify.Alert {
	name, ends := parseName(n.Name), time.Unix(0, n.Ends).UTC().Format(time.RFC3339)
	domain, _ := l.cfg.Policies().DomainByID(n.Domain)
	who, unit := printable.Pairs(name.key), cmp.Or(name.Unit, "hits")
	labels := map[string]string{
		"domain": domain, "policy": name.Policy, "limit_name": name.Limit, "key": who, "id": idOf(n.Bucket), "unit": unit,
		"percent": fmt.Sprint(n.Percent), "used": fmt.Sprint(n.Used), "limit": fmt.Sprint(n.Limit),
	}
	limit := fmt.Sprintf("%s/%s/%s", domain, name.Policy, name.Limit)
	what := fmt.Sprintf("reached %d %% of quota %s: %d of %d %s until %s", n.Percent, limit, n.Used, n.Limit, unit, ends)
	if n.Ends-n.At <= 2*int64(bucket.MaxPeriod) { // only the window of a prepaid balance is longer
		labels["period_end"] = ends
	} else {
		labels["left"] = fmt.Sprint(max(n.Limit-n.Used, 0))
		what = fmt.Sprintf("used %d %% of balance %s since its last top-up: %s %s are left", n.Percent, limit, labels["left"], unit)
	}
	if n.Settled { // the label gives the notice another id than the first one has
		labels["settled"], what = "true", what+", without open reservations"
	}
	if len(name.client) > 0 {
		labels["client"] = printable.Pairs(name.client)
		who += " (" + labels["client"] + ")"
	}
	return notify.Alert{
		Name: "WeirQuotaUsed", Severity: "info", Labels: labels, Since: time.Unix(0, n.At).UTC().Truncate(time.Second),
		Summary: cmp.Or(who, "A key") + " has " + what,
		Runbook: "https://github.com/weir-io/weir/blob/main/docs/quotas.md#notices",
		// Without these, the notice of a global policy has the same id in all regions.
		Incidental: []string{"policy", "limit_name", "unit", "key", "client", "used", "left"},
	}
}
