package member

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/fanout"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// unreportedTopic has the members record that a client cannot report some hits. Each answers with the number of its partitions.
var unreportedTopic = fanout.NewTopic[*weirv1.ReportLossRequest, *wrapperspb.Int64Value]("ledger.unreported")

// AnnounceUnreported marks the rows of a domain that lack hits from between two ages. It fails unless each partition has
// recorded that, and may be repeated.
func (m *Member) AnnounceUnreported(ctx context.Context, domain string, first, last time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, announceLossTime)
	defer cancel()
	loss := &weirv1.ReportLossRequest{Domain: domain, FirstAge: first.Seconds(), LastAge: last.Seconds()}
	answers, err := unreportedTopic.Gather(ctx, m.replacer.asker, loss)
	if err != nil {
		return err
	}
	missing := int64(bucket.Partitions)
	for _, recorded := range answers.Of {
		missing -= recorded.GetValue()
	}
	if missing > 0 {
		return fmt.Errorf("%d partitions have not recorded the loss: report it again", missing)
	}
	return nil
}

func (m *Member) recordUnreported(_ context.Context, loss *weirv1.ReportLossRequest) (*wrapperspb.Int64Value, error) {
	now := m.cfg.Clock.Now()
	at := func(age float64) int64 { return now - int64(age*float64(time.Second)) }
	partitions := m.Buckets.RecordUnreported(now, bucket.DomainID(loss.GetDomain()), at(loss.GetFirstAge()), at(loss.GetLastAge()))
	return wrapperspb.Int64(int64(partitions)), nil
}
