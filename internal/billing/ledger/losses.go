package ledger

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/billing/losscause"
	"github.com/weir-io/weir/internal/limiter"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxLossesOfACause is how many losses of one cause a row or a page keeps apart.
const maxLossesOfACause = 8

// describe returns a loss as rows show it, rounded outward to seconds.
func describe(l bucket.Loss) *weirv1.Loss {
	loss := &weirv1.Loss{Cause: l.Cause.String(), To: time.Unix(0, l.To).Add(time.Second - 1).UTC().Format(time.RFC3339)}
	if l.From > 0 {
		loss.From = time.Unix(0, l.From).UTC().Format(time.RFC3339)
	}
	loss.Seconds = secondsBetween(loss.GetFrom(), loss.GetTo())
	return loss
}

// secondsBetween returns 0 if one of two times is not known.
func secondsBetween(from, to string) uint32 {
	first, errFirst := time.Parse(time.RFC3339, from)
	last, errLast := time.Parse(time.RFC3339, to)
	if errFirst != nil || errLast != nil {
		return 0
	}
	return uint32(max(last.Unix()-first.Unix(), 0))
}

// joinLosses returns the losses of both lists, the oldest first. It makes one of those of a cause that overlap, and of the
// closest ones if a cause has too many. It changes neither the lists nor their losses. Times sort as their strings do.
func joinLosses(losses []*weirv1.Loss, more ...*weirv1.Loss) []*weirv1.Loss {
	if len(more) == 0 {
		return losses
	}
	all := slices.Concat(losses, more)
	slices.SortFunc(all, func(a, b *weirv1.Loss) int {
		return cmp.Or(cmp.Compare(a.GetCause(), b.GetCause()), cmp.Compare(a.GetFrom(), b.GetFrom()), cmp.Compare(a.GetTo(), b.GetTo()))
	})
	var joined []*weirv1.Loss
	for len(all) > 0 {
		n := 1
		for n < len(all) && all[n].GetCause() == all[0].GetCause() {
			n++
		}
		joined, all = append(joined, joinSpans(all[:n])...), all[n:]
	}
	slices.SortStableFunc(joined, func(a, b *weirv1.Loss) int { return cmp.Compare(a.GetFrom(), b.GetFrom()) })
	return joined
}

// joinSpans is joinLosses for sorted losses of one cause.
func joinSpans(sorted []*weirv1.Loss) (spans []*weirv1.Loss) {
	for _, l := range sorted {
		last := len(spans) - 1
		if last >= 0 && l.GetFrom() <= spans[last].GetTo() {
			spans[last] = cover(spans[last], l)
		} else {
			spans = append(spans, l)
		}
	}
	gapAfter := func(i int) uint32 { return secondsBetween(spans[i].GetTo(), spans[i+1].GetFrom()) }
	for len(spans) > maxLossesOfACause {
		closest := 0
		for i := range len(spans) - 1 {
			if gapAfter(i) < gapAfter(closest) {
				closest = i
			}
		}
		spans = slices.Replace(spans, closest, closest+2, cover(spans[closest], spans[closest+1]))
	}
	return spans
}

// cover returns one loss for two of a cause, of which the first does not begin later.
func cover(first, second *weirv1.Loss) *weirv1.Loss {
	both := proto.CloneOf(first)
	both.To, both.Periods = max(first.GetTo(), second.GetTo()), widen(first.GetPeriods(), second.GetPeriods())
	both.Seconds = secondsBetween(both.GetFrom(), both.GetTo())
	if both.GetAccepted() {
		both.Accepted = new(second.GetAccepted())
	}
	return both
}

// Losses returns what the ledgers of all metered domains may have lost in a period. It leaves out the hits that members
// may still deliver.
func (l *Ledger) Losses(ctx context.Context, period string) ([]*weirv1.Loss, error) {
	all, asked := new(weirv1.GetLedgerResponse), map[string]bool{}
	for _, p := range l.cfg.Policies().Policies {
		if p.Spec().Meter == nil || asked[p.Domain] {
			continue
		}
		asked[p.Domain] = true
		in := &weirv1.GetLedgerRequest{Domain: p.Domain, Period: period, By: "day", Key: noKey}
		for more := true; more; more = in.GetCursor() != "" {
			page, err := l.Get(ctx, in)
			if err != nil {
				return nil, err
			}
			AddLosses(all, page)
			in.Cursor = page.GetNextCursor()
		}
	}
	return slices.DeleteFunc(all.GetLosses(), func(l *weirv1.Loss) bool { return l.GetCause() == losscause.Pending.String() }), nil
}

// Unaccepted returns the losses that no operator has accepted.
func Unaccepted(losses []*weirv1.Loss) []*weirv1.Loss {
	return slices.DeleteFunc(slices.Clone(losses), (*weirv1.Loss).GetAccepted)
}

var acceptTopic = fanout.NewTopic[*weirv1.AcceptLossesRequest, *weirv1.Losses]("ledger.accept")

// Accept records in all partitions that an operator accepts their losses so far. A member that is down needs no record,
// because its partitions have other owners.
func (l *Ledger) Accept(ctx context.Context) error {
	answers, err := acceptTopic.Gather(ctx, l.asker, &weirv1.AcceptLossesRequest{})
	if err != nil {
		return err
	}
	missing := map[string]bool{}
	for p := range bucket.Partitions {
		if owner := l.cfg.Owner(p); answers.Of[owner] == nil {
			missing[owner] = true
		}
	}
	if len(missing) > 0 {
		return &limiter.Error{Code: limiter.Shed, Message: fmt.Sprintf(
			"the losses on %s are not accepted, because a node is down or moves partitions: "+
				"try again when weir cluster members shows no warning", strings.Join(slices.Sorted(maps.Keys(missing)), ", "))}
	}
	return nil
}

// acceptOwn accepts the losses of this node's partitions.
func (l *Ledger) acceptOwn(context.Context, *weirv1.AcceptLossesRequest) (*weirv1.Losses, error) {
	for p := range bucket.Partitions {
		recorded := l.cfg.Buckets.AcceptLosses(l.cfg.Clock.Now(), p)
		if !recorded && l.cfg.Owner(p) == l.cfg.NodeID {
			return nil, fmt.Errorf("partition %d is moving, or memory is full", p)
		}
	}
	return new(weirv1.Losses), nil
}
