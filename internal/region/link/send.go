package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/region/exchange"
	"github.com/weir-io/weir/internal/region/peering"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Two attempts to connect lie firstRetry to longestRetry apart.
const (
	firstRetry   = 25 * time.Millisecond
	longestRetry = time.Second
)

// maxReply bounds an answer in bytes. It has room for the digests of 60,000 domains with the longest names.
const maxReply = 16 << 20

var errSilent = fmt.Errorf("no response within %v", exchange.Patience)

// A link sends this node's counts to one region.
type link struct {
	of        *Links
	peer      peering.Peer
	stop      context.CancelFunc
	sentBytes atomic.Int64

	mu      sync.Mutex // guards the rest
	sender  *exchange.Sender
	client  weirv1.RegionLinkClient // is nil unless the present stream has been answered
	theirs  *weirv1.RegionSetup     // is nil before the first answer
	failure string                  // says why the last stream ended, until another is answered
	status  exchange.Status
	warned  bool // the log says that the region is behind
}

func (l *Links) start(ctx context.Context, wg *sync.WaitGroup, peer peering.Peer) *link {
	k := &link{of: l, peer: peer, sender: exchange.NewSender(l.now(), l.cfg.Buckets, bucket.RegionOf(peer.Name), rand.Uint32())}
	ctx, k.stop = context.WithCancel(ctx)
	wg.Go(func() { k.run(ctx) })
	return k
}

// run opens one stream after the other. Nodes begin at different addresses, to spread their streams.
func (k *link) run(ctx context.Context) {
	pause := firstRetry
	for attempt := rand.IntN(len(k.peer.Addresses)); ctx.Err() == nil; attempt++ {
		address, began := k.peer.Addresses[attempt%len(k.peer.Addresses)], time.Now()
		err := k.stream(ctx, address)
		k.mu.Lock()
		k.client, k.failure = nil, peering.Failure(k.peer, address, err)
		k.sender.Closed(k.of.now())
		k.mu.Unlock()
		pause = min(2*pause, longestRetry)
		if time.Since(began) > exchange.Patience {
			pause = firstRetry
		}
		_ = await.Sleep(ctx, pause)
	}
}

// stream sends frames to one address, and returns why it has stopped.
func (k *link) stream(ctx context.Context, address string) error {
	conn, err := k.of.cfg.Peering.Dial(k.peer, address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // it fails only if it is repeated
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	silence := time.AfterFunc(exchange.Patience, func() { end(errSilent) })
	defer silence.Stop()
	client := weirv1.NewRegionLinkClient(conn)
	stream, err := client.Share(ctx, grpc.MaxCallRecvMsgSize(maxReply), grpc.ForceCodecV2(grpccodec.New()))
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		if err := k.send(ctx, stream); !errors.Is(err, io.EOF) { // after EOF, Recv returns the reason
			end(err)
		}
	})
	for {
		reply, err := stream.Recv()
		if err == nil {
			err = k.answered(client, reply)
		}
		if err != nil {
			end(err)
			return context.Cause(ctx)
		}
		silence.Reset(exchange.Patience)
	}
}

// send sends frames until the stream fails. Counts follow the first answer, so a region that refuses costs little.
func (k *link) send(ctx context.Context, stream weirv1.RegionLink_ShareClient) error {
	for ctx.Err() == nil {
		next := clock.Beat(exchange.Tick)
		k.mu.Lock()
		frame, more := k.sender.Frame(k.of.now(), k.client != nil && k.of.cfg.Cluster.Leased())
		k.mu.Unlock()
		if frame != nil {
			if err := stream.SendMsg(counted{frame, &k.sentBytes}); err != nil {
				return err
			}
		}
		if !more {
			select {
			case <-next:
			case <-ctx.Done():
			}
		}
	}
	return ctx.Err()
}

// A counted is a frame that adds its size to a sum when it is sent. gRPC's own codec would clear a buffer of 1 MiB for it.
type counted struct {
	frame *weirv1.RegionFrame
	bytes *atomic.Int64
}

// WriteMessage implements [grpccodec.Writer].
func (c counted) WriteMessage() (mem.BufferSlice, error) {
	b, err := proto.Marshal(c.frame)
	c.bytes.Add(int64(len(b)))
	return mem.BufferSlice{mem.SliceBuffer(b)}, err
}

func (k *link) answered(by weirv1.RegionLinkClient, reply *weirv1.RegionReply) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.client, k.failure, k.theirs = by, "", cmp.Or(reply.GetSetup(), k.theirs)
	return k.sender.Answered(k.of.now(), reply)
}
