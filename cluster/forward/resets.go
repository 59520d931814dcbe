package forward

// This file tells all members of reset buckets, so that none of them takes such a bucket for exhausted during a later fault.

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/fanout"
)

const (
	// maxUnannouncedResets is how many names of buckets wait for the next message. Further ones are dropped.
	maxUnannouncedResets = 1 << 12
	// resetPause is the shortest time between two messages, however many keys are reset.
	resetPause = 100 * time.Millisecond
	// resetTimeout is the deadline of a message. A member that misses it forgets a denial at its next check of that key.
	resetTimeout = time.Second
	// nameBytes is the size of a bucket's name in a message: Hi and Lo, both big-endian.
	nameBytes = 16
)

// resetTopic carries the names of reset buckets.
var resetTopic = fanout.NewTopic[*wrapperspb.BytesValue, *emptypb.Empty]("buckets.reset")

// queueResets leaves the buckets of some charges to announceResets.
func (f *Forwarder) queueResets(charges []bucket.Charge) {
	for i := range charges {
		select {
		case f.resets <- charges[i].Bucket():
		default:
		}
	}
}

// announceResets sends the queued names to all members, until ctx ends.
func (f *Forwarder) announceResets(ctx context.Context) {
	asker := fanout.NewAsker(f.cfg.Members, f.cfg.Logger)
	for {
		var names []byte
		select {
		case name := <-f.resets:
			names = appendName(names, name)
		case <-ctx.Done():
			return
		}
		for range len(f.resets) {
			names = appendName(names, <-f.resets)
		}
		send, cancel := context.WithTimeout(ctx, resetTimeout)
		_, _ = resetTopic.Gather(send, asker, wrapperspb.Bytes(names)) // see resetTimeout
		cancel()
		if err := await.Sleep(ctx, resetPause); err != nil {
			return
		}
	}
}

func appendName(b []byte, name bucket.Hash) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, name.Hi), name.Lo)
}

// forgetResets is the handler of resetTopic.
func (f *Forwarder) forgetResets(_ context.Context, names *wrapperspb.BytesValue) (*emptypb.Empty, error) {
	for name := range slices.Chunk(names.GetValue(), nameBytes) {
		if len(name) == nameBytes {
			f.cfg.Denials.Forget(bucket.Hash{Hi: binary.BigEndian.Uint64(name), Lo: binary.BigEndian.Uint64(name[8:])})
		}
	}
	return &emptypb.Empty{}, nil
}
