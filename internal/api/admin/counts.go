package admin

import (
	"context"
	"fmt"
	"math"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/audit/chain"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// AddCounts counts what a snapshot says of one partition, on top of what is counted.
func (a *Admin) AddCounts(ctx context.Context, in *weirv1.AddCountsRequest) (*weirv1.AddCountsResponse, error) {
	bad := func(field, format string, args ...any) error {
		return problem.Status(&limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)})
	}
	if id := a.cfg.Log.ClusterID(); in.GetClusterId() != id {
		return nil, bad("cluster_id", "the counts are of cluster %q, this one is %q: keys have other buckets here", in.GetClusterId(), id)
	}
	p := int(in.GetPartition())
	if p >= bucket.Partitions {
		return nil, bad("partition", "%d is not below %d", p, bucket.Partitions)
	}
	read := bucket.NewStore(bucket.Config{Memory: math.MaxInt64 / 2})
	read.SetState(p, bucket.Shadow)
	for i, section := range in.GetBuckets() {
		if err := read.Import(p, section); err != nil {
			return nil, bad(fmt.Sprintf("buckets[%d]", i), "%v", err)
		}
	}
	charges, permits := read.Used(a.cfg.Clock.Now(), p)
	charges = beyondCheckpoints(charges, a.cfg.Policies.State().Spending)
	out := &weirv1.AddCountsResponse{Buckets: uint32(len(charges)), Permits: uint32(permits)}
	for i := range charges {
		out.Hits += uint64(charges[i].Hits)
	}
	if in.GetDryRun() || len(charges) == 0 {
		return out, nil
	}
	record := chain.Record{
		Action: "counts.add", Object: fmt.Sprintf("partition %d", p), After: fmt.Sprintf("%d more hits in %d buckets", out.Hits, out.Buckets),
	}
	if err := a.recorded(ctx, record, func() error {
		if err := a.cfg.Limiter.Recount(ctx, charges); err != nil {
			return problem.Status(problem.Of(err))
		}
		return nil
	}); err != nil {
		return nil, err
	}
	return out, nil
}

// beyondCheckpoints takes the checkpoints of balances off the charges of a snapshot, because their buckets count those
// hits already. It drops the charges that have no hits then.
func beyondCheckpoints(charges []bucket.Charge, checkpoints *spending.Table) (beyond []bucket.Charge) {
	for _, c := range charges {
		counted, _ := checkpoints.Spent(c.Hash.Partition(), spending.Bucket(c.Bucket()))
		if c.Hits -= counted; c.Hits > 0 {
			beyond = append(beyond, c)
		}
	}
	return beyond
}
