package link

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/region/exchange"
	"github.com/weir-io/weir/internal/security/audit/chain"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	resetTimeout = 2500 * time.Millisecond
	maxResets    = 4096 // is the most buckets of one call
	perBucket    = 4    // is how many numbers name a bucket in a call
)

// Reset resets global buckets in the other regions, and returns those that did not confirm it. It leaves the caller
// half of the time that ctx has.
func (l *Links) Reset(ctx context.Context, charges []bucket.Charge) (unreached []string) {
	timeout := resetTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(end)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	in := &weirv1.ResetBucketsRequest{}
	for _, c := range charges {
		in.Hashes = append(in.Hashes, c.Hash.Hi, c.Hash.Lo, c.Rule.Hash.Hi, c.Rule.Hash.Lo)
	}
	var confirmed sync.Map
	var wg sync.WaitGroup
	for _, k := range *l.links.Load() {
		wg.Go(func() { confirmed.Store(k.peer.Name, k.reset(ctx, in)) })
	}
	wg.Wait()
	for _, peer := range l.cfg.Peering.Peers() { // one that has just joined has no link yet
		if ok, _ := confirmed.Load(peer.Name); ok != true {
			unreached = append(unreached, peer.Name)
		}
	}
	return unreached
}

// reset reports whether the region has confirmed a reset. It then leaves the region time to send its empty buckets.
func (k *link) reset(ctx context.Context, in *weirv1.ResetBucketsRequest) bool {
	k.mu.Lock()
	client := k.client
	k.mu.Unlock()
	if client == nil {
		return false
	}
	if _, err := client.ResetBuckets(ctx, in); err != nil {
		k.of.cfg.Log.WarnContext(ctx, "a region did not confirm a reset", "region", k.peer.Name, "err", err, condition.Event)
		return false
	}
	_ = await.Sleep(ctx, 3*exchange.Tick)
	return true
}

// ResetBuckets resets buckets for another region. It leaves out limits that are not global here.
func (l *Links) ResetBuckets(ctx context.Context, in *weirv1.ResetBucketsRequest) (*weirv1.ResetBucketsResponse, error) {
	from, err := l.cfg.Peering.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if n := len(in.GetHashes()); n%perBucket != 0 || n > perBucket*maxResets {
		return nil, status.Errorf(codes.InvalidArgument, "%d hashes: send %d for each of at most %d buckets", n, perBucket, maxResets)
	}
	var charges []bucket.Charge
	for h := range slices.Chunk(in.GetHashes(), perBucket) {
		if rule := l.setup.Load().rules[bucket.Hash{Hi: h[2], Lo: h[3]}]; rule != nil {
			charges = append(charges, bucket.Charge{Hash: bucket.Hash{Hi: h[0], Lo: h[1]}, Rule: rule})
		}
	}
	if len(charges) == 0 {
		return &weirv1.ResetBucketsResponse{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, resetTimeout)
	defer cancel()
	record := chain.Record{
		Actor: "region:" + from, Action: "keys.reset", Object: "global policies",
		Before: fmt.Sprintf("key %016x%016x", charges[0].Hash.Hi, charges[0].Hash.Lo),
		After:  fmt.Sprintf("fresh buckets: %d", len(charges)),
	}
	if err := l.cfg.Recorder.Do(ctx, record, func() error { return l.cfg.Cluster.Forwarder().Reset(ctx, charges) }); err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return &weirv1.ResetBucketsResponse{}, nil
}
