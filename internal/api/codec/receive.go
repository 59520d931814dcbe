package codec

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

// A transport is gRPC's own stream below a call. RecvMsg buffers a whole message before anybody learns
// its size, so a thousand streams hold a thousand messages. A transport tells the size first, and lets
// the client send only as much as is asked for. gRPC does not promise these methods;
// TestMessagesWaitForMemory of package grpcapi fails if they are gone.
type transport interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

// StreamWindow is how many bytes of a stream a server should buffer unread, beyond the message that it
// reads. gRPC would raise it to 16 MiB by itself.
const StreamWindow = 64 << 10

const (
	headerBytes = 5        // of a gRPC message: whether it is compressed, then its length
	skipBytes   = 16 << 10 // of a refused message that are in memory at a time
)

// Receive reads the next message of the call that ctx belongs to, and takes the memory for it before
// it arrives. A batch of a stream waits for memory as [admission.Client.Await] says. Every message then waits
// for its turn, which lasts until the frame is released. If the message
// is refused or malformed, f.Err says why. An error ends the call; it is io.EOF after the last batch of
// a stream. recv is the call's RecvMsg, which is used if gRPC offers no transport.
// The caller releases the frame, also after an error.
func Receive(ctx context.Context, kind Kind, client *admission.Client, recv func(any) error) (f *Frame, err error) {
	f = NewFrame(kind, client)
	t, ok := grpc.ServerTransportStreamFromContext(ctx).(transport)
	if !ok {
		return f, recv(f)
	}
	size, err := nextSize(t, &f.header)
	switch {
	case kind == Stream && errors.Is(err, io.EOF):
		return f, io.EOF
	case err != nil:
		return f, unfinished(err)
	}
	if f.admit(ctx, size); f.Err != nil {
		return f, unfinished(f.skip(t, size))
	}
	f.hold.Arriving()
	data, err := t.Read(size)
	f.hold.Arrived()
	if err != nil {
		return f, unfinished(err)
	}
	defer data.Free()
	if kind == Stream {
		if err := f.hold.AwaitTrial(ctx); err != nil {
			return f, status.FromContextError(err).Err()
		}
	}
	turn, refused := f.enter(ctx, data)
	if refused != nil {
		f.Err, f.cost, f.id = refused, 0, firstID(data)
		return f, nil
	}
	f = f.fitted() // only now, so that waiting batches hold no large frames
	f.turn = turn
	f.read(data)
	return f, nil
}

// domainPaths has the field numbers that lead to the domain of a message's first request.
var domainPaths = [...][]protowire.Number{Check: {1}, Batch: {1, 1}, Stream: {2, 1}}

// enter waits for the turn of a message that has arrived, and takes the memory to decide it.
func (f *Frame) enter(ctx context.Context, data mem.BufferSlice) (fairqueue.Turn, *limiter.Error) {
	turn, err := f.client.Enter(ctx, data.Len(), func() string { return admission.ProtoDomain(data, domainPaths[f.kind]...) })
	if err == nil {
		err = f.hold.Extend(f.cost)
	}
	if err != nil {
		turn.Leave()
	}
	return turn, err
}

// nextSize reads the header of the next message, and returns the bytes of its body.
func nextSize(t transport, header *[headerBytes]byte) (int, error) {
	if err := t.ReadMessageHeader(header[:]); err != nil {
		return 0, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	switch {
	case header[0] != 0:
		return 0, status.Error(codes.Unimplemented, "the message is compressed: send it uncompressed")
	case size > bounds.MaxAdminMessage: // not worth skipping
		return 0, status.Errorf(codes.ResourceExhausted, "the message has %d bytes, more than any call accepts: send less at once", size)
	}
	return int(size), nil
}

// unfinished turns the end of a call's input into a status, and leaves other errors alone.
func unfinished(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return status.Error(codes.Internal, "the call ended before its message did")
	}
	return err
}

// admit takes the memory for a message of n bytes, or sets f.Err.
func (f *Frame) admit(ctx context.Context, n int) {
	switch {
	case n > bounds.MaxMessage:
		f.Err = tooLarge(n)
	case f.kind == Stream:
		f.cost = admission.BatchCost(int64(n))
		f.hold, f.Err = f.client.Await(ctx, f.cost)
	case f.kind == Batch || n > smallCheck:
		f.cost = admission.BatchCost(int64(n))
		f.hold, f.Err = f.client.Reserve(int64(n)) // the rest is taken when it is decoded
	}
}

// skip reads past a refused batch of a stream, of which it keeps the id. Other calls end anyway.
func (f *Frame) skip(t transport, n int) error {
	for left := n; f.kind == Stream && left > 0; left -= skipBytes {
		data, err := t.Read(min(left, skipBytes))
		if err != nil {
			return err
		}
		if left == n {
			f.id = firstID(data)
		}
		data.Free()
	}
	return nil
}
