package link

import (
	"context"
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/region/exchange"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An owner holds up the frames of a stream for ownerTimeout at most, and then gets none for ownerPause.
const (
	ownerTimeout = time.Second
	ownerPause   = 3 * time.Second
)

// stalls has for some owners when they last let a frame time out.
type stalls map[string]time.Time

var countsTopic = fanout.NewTopic[*weirv1.RegionFrame, *weirv1.RegionReply]("region-counts")

// Share takes the frames of one node of another region. The caller is checked for each, so removing a region ends its
// streams.
func (l *Links) Share(stream weirv1.RegionLink_ShareServer) error {
	var told *setup
	stalled := stalls{}
	for {
		frame, err := stream.Recv()
		if err != nil {
			return err
		}
		from, err := l.cfg.Peering.Caller(stream.Context())
		if err != nil {
			return err
		}
		refused, err := l.deliver(stream.Context(), from, frame, stalled)
		if err != nil {
			return err
		}
		reply := &weirv1.RegionReply{Refused: refused, TimeNanos: l.cfg.Clock.Now()}
		if now := l.setup.Load(); now != told && len(now.peers) > 0 {
			reply.Setup, told = now.message, now
		}
		if err := stream.Send(reply); err != nil {
			return err
		}
	}
}

// deliver passes the parts of a frame to their owners, and returns the series that they refuse. The part of an owner
// that does not answer is dropped: its partitions notice the gap in the next update that reaches them.
func (l *Links) deliver(ctx context.Context, from string, frame *weirv1.RegionFrame, stalled stalls) (map[uint32]uint32, error) {
	table := l.cfg.Cluster.Table()
	if len(table.Members) == 0 {
		return nil, status.Error(codes.Unavailable, "the node is starting")
	}
	parts, err := exchange.Split(frame, from, table)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	maps.DeleteFunc(stalled, func(_ string, at time.Time) bool { return time.Since(at) > ownerPause })
	for owner := range stalled {
		delete(parts, owner)
	}
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	refused := map[uint32]uint32{}
	var mu sync.Mutex // guards refused, stalled and err
	var wg sync.WaitGroup
	for owner, part := range parts {
		wg.Go(func() {
			reply, failed := l.pass(ctx, owner, part)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(refused, reply.GetRefused())
			if code := status.Code(failed); code == codes.InvalidArgument {
				err = failed
			} else if code == codes.DeadlineExceeded {
				stalled[owner] = time.Now()
			}
		})
	}
	wg.Wait()
	return refused, err
}

func (l *Links) pass(ctx context.Context, owner string, part *weirv1.RegionFrame) (*weirv1.RegionReply, error) {
	if owner == l.cfg.NodeID {
		return l.take(ctx, part)
	}
	return countsTopic.Ask(ctx, l.cfg.Cluster, owner, part)
}

func (l *Links) take(_ context.Context, part *weirv1.RegionFrame) (*weirv1.RegionReply, error) {
	reply, err := exchange.Take(l.cfg.Buckets, l.cfg.Clock.Now(), part)
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return reply, nil
}
