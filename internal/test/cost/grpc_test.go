//go:build slow && linux

package cost

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// grpcConnections is a multiple of all numbers of nodes, so that as many calls share a write with one node as with three.
const grpcConnections = 6

// An rpc is a way to check over gRPC.
type rpc struct {
	callers int
	call    func(ctx context.Context, conn *grpc.ClientConn, next func() request, sum *tally) error
}

// over connects to some addresses, and returns a generator and a function that disconnects.
func (r rpc) over(addrs []string) (generator, func(), error) {
	var all []*grpc.ClientConn
	disconnect := func() {
		for _, conn := range all {
			_ = conn.Close()
		}
	}
	for i := range grpcConnections {
		conn, err := grpc.NewClient("passthrough:///"+addrs[i%len(addrs)], grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			disconnect()
			return nil, nil, err
		}
		all = append(all, conn)
	}
	return func(next func() request, until time.Time) (sum tally, err error) {
		ctx, cancel := context.WithDeadline(context.Background(), until.Add(time.Minute))
		defer cancel()
		sums, errs := make([]tally, r.callers), make([]error, r.callers)
		var wg sync.WaitGroup
		for i := range r.callers {
			wg.Go(func() {
				for errs[i] == nil && time.Now().Before(until) {
					errs[i] = r.call(ctx, all[i%len(all)], next, &sums[i])
				}
			})
		}
		wg.Wait()
		for _, own := range sums {
			sum.checks, sum.denied = sum.checks+own.checks, sum.denied+own.denied
		}
		return sum, errors.Join(errs...)
	}, disconnect, nil
}

func (r request) message() *weirv1.CheckRequest {
	m := &weirv1.CheckRequest{Domain: "bench"}
	for name, value := range r.attributes {
		m.Attributes = append(m.Attributes, &weirv1.Attribute{Key: name, Value: value})
	}
	return m
}

// finish counts some verdicts, and releases their permits in one call.
func finish(ctx context.Context, limiter weirv1.LimiterClient, sum *tally, verdicts ...*weirv1.CheckResponse) error {
	var permits [][]byte
	for _, v := range verdicts {
		if v.GetError() != nil {
			return fmt.Errorf("a check has failed: %v", v.GetError())
		}
		sum.add(v.GetAllowed())
		if len(v.GetPermit()) > 0 {
			permits = append(permits, v.GetPermit())
		}
	}
	if len(permits) == 0 {
		return nil
	}
	_, err := limiter.Release(ctx, &weirv1.ReleaseRequest{Permits: permits})
	return err
}

func checkBatch(ctx context.Context, conn *grpc.ClientConn, sum *tally, size int, next func() *weirv1.CheckRequest) error {
	limiter, batch := weirv1.NewLimiterClient(conn), &weirv1.CheckBatchRequest{}
	for range size {
		batch.Requests = append(batch.Requests, next())
	}
	response, err := limiter.CheckBatch(ctx, batch)
	if err != nil {
		return err
	}
	return finish(ctx, limiter, sum, response.GetResponses()...)
}

func batchesOf(size int) rpc {
	return rpc{batchCallers, func(ctx context.Context, conn *grpc.ClientConn, next func() request, sum *tally) error {
		return checkBatch(ctx, conn, sum, size, func() *weirv1.CheckRequest { return next().message() })
	}}
}

var (
	checkOverGRPC = rpc{callers, func(ctx context.Context, conn *grpc.ClientConn, next func() request, sum *tally) error {
		limiter := weirv1.NewLimiterClient(conn)
		v, err := limiter.Check(ctx, next().message())
		if err != nil {
			return err
		}
		return finish(ctx, limiter, sum, v)
	}}
	batches = batchesOf(batchSize)
	envoy   = rpc{callers, func(ctx context.Context, conn *grpc.ClientConn, next func() request, sum *tally) error {
		descriptor := &ratelimitv3.RateLimitDescriptor{}
		for name, value := range next().attributes {
			descriptor.Entries = append(descriptor.Entries, &ratelimitv3.RateLimitDescriptor_Entry{Key: name, Value: value})
		}
		response, err := rlsv3.NewRateLimitServiceClient(conn).ShouldRateLimit(ctx,
			&rlsv3.RateLimitRequest{Domain: "bench", Descriptors: []*ratelimitv3.RateLimitDescriptor{descriptor}})
		sum.add(response.GetOverallCode() == rlsv3.RateLimitResponse_OK)
		return err
	}}
)
