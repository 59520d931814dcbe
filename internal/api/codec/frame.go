// Package codec reads and writes the messages of weir.v1.Limiter that carry checks: by hand,
// since they travel most.
//
// A [Frame] is one message and all the memory it takes to decide it. [Receive] returns
// one, a server has [limiter.Limiter] decide its Batch, and
// [Frame.Answer] encodes the [Answer]. The strings of a frame's requests are views of its
// bytes, so nothing may keep them.
//
// Frames and answers belong to one goroutine at a time. The package starts none.
package codec

import (
	"context"
	"math/bits"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"google.golang.org/grpc/mem"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Kind is the message that a frame carries.
type Kind uint8

// The kinds of frames.
const (
	Check  Kind = iota // CheckRequest and CheckResponse
	Batch              // CheckBatchRequest and CheckBatchResponse
	Stream             // CheckStreamRequest and CheckStreamResponse
)

// A Frame is a message of checks and all the memory it takes to answer it.
type Frame struct {
	Batch limiter.Batch
	Err   *limiter.Error // why the message as a whole is refused
	// AppendHints completes the answer to a batch of a stream that asks for hints; nil = it gets none.
	AppendHints func([]byte, *limiter.Batch) []byte

	kind        Kind
	header      [headerBytes]byte
	cost        int64              // bytes taken for it, or asked for in vain
	in          []byte             // the message; the strings of requests are views of it
	out         []byte             // the answer while it is encoded
	attributes  []policy.Attribute // of all requests
	firstInline limiter.Inline     // of the first request that AddRequest appends
	limits      limitFields
	id          uint64 // of a stream's batch
	wantsHints  bool
	client      *admission.Client // takes the memory
	hold        admission.Hold
	turn        fairqueue.Turn

	sharesDescriptions bool
	sameAs             []byte // same_description_as while the answer is encoded
}

var _ grpccodec.Reader = (*Frame)(nil)

// frames keeps frames by the cost of their messages, in powers of two. The budget counts a frame by its
// message, so one that is small, or that a stream still waits for, must not hold the memory of a large one.
var frames [8]sync.Pool

// poolOf returns the pool for a cost in bytes, nil from 8 MiB on: pools are not counted in the budget.
func poolOf(cost int64) *sync.Pool {
	if class := bits.Len64(uint64(cost) >> 16); class < len(frames) {
		return &frames[class]
	}
	return nil
}

// spare is the newest frame that was too large for the pools, until the next garbage collection.
// Growing such a frame takes longer than deciding its checks.
var spare atomic.Pointer[spareFrame]

type spareFrame struct {
	frame weak.Pointer[Frame]
	cost  int64 // of its last message
}

// takeSpare returns the spare frame, unless it may hold more memory than a cost pays for.
func takeSpare(cost int64) *Frame {
	if s := spare.Swap(nil); s != nil && s.cost <= cost {
		return s.frame.Value()
	}
	return nil
}

// NewFrame returns an empty frame from a pool. Its memory is taken of the client's budget.
func NewFrame(kind Kind, client *admission.Client) *Frame {
	f, ok := poolOf(0).Get().(*Frame)
	if !ok {
		f = new(Frame)
	}
	f.kind, f.client = kind, client
	return f
}

// Kind returns which message the frame carries.
func (f *Frame) Kind() Kind { return f.kind }

// Bound has the frame's batch refused before it is decided, if its limits cannot fit into an answer or the
// budget has no memory for them.
// A batch that was shed for memory, and is decided again, may overdraw the budget.
func (f *Frame) Bound() {
	f.Batch.AnswerBytes, f.Batch.Memory = leastBytes, &f.hold
	if f.Batch.Shed != nil {
		f.Batch.Memory = overdraft{&f.hold}
	}
}

// Leave lets the next call run before the frame is released.
func (f *Frame) Leave() { f.turn.Leave() }

// CountShed counts the refusal of a batch that was shed for memory, and is not decided again.
func (f *Frame) CountShed() {
	if f.Batch.Shed != nil {
		f.hold.CountRefusal()
	}
}

type overdraft struct{ hold *admission.Hold }

func (o overdraft) Cover(n int64) bool { return o.hold.Overdraw(n) }

// Attributes returns generated attributes in the form of the limiter.
func Attributes(in []*weirv1.Attribute) []policy.Attribute {
	out := make([]policy.Attribute, len(in))
	for i, a := range in {
		out[i] = policy.Attribute{Key: a.GetKey(), Value: a.GetValue()}
	}
	return out
}

// maxAttributesKept is how many attributes a frame in the pool has memory for.
const maxAttributesKept = 1 << 16

// smallCheck is the size in bytes up to which a single check is not counted in the budget: it is
// answered although batches have used the budget up.
const smallCheck = 4 << 10

// fitted returns a frame with memory for the message that f was admitted for. It takes the place of f.
func (f *Frame) fitted() *Frame {
	var large *Frame
	switch pool := poolOf(f.cost); {
	case pool == nil:
		large = takeSpare(f.cost)
	case pool != poolOf(0):
		large, _ = pool.Get().(*Frame)
	}
	if large == nil {
		return f
	}
	large.kind, large.client = f.kind, f.client
	large.cost, large.hold, f.cost, f.hold = f.cost, f.hold, 0, admission.Hold{}
	f.Release()
	return large
}

// Release returns the frame to the pool and its memory to the budget. Nothing of the frame may
// be used any more.
func (f *Frame) Release() {
	f.turn.Leave()
	f.hold.Release()
	cost, refused := f.cost, f.Err != nil
	f.Batch.Reset()
	if f.attributes = f.attributes[:0]; cap(f.attributes) > maxAttributesKept {
		f.attributes = nil
	}
	f.cost, f.id, f.Err, f.client = 0, 0, nil, nil
	f.AppendHints, f.wantsHints, f.sharesDescriptions = nil, false, false
	if pool := poolOf(cost); pool != nil {
		pool.Put(f)
	} else if !refused {
		spare.Store(&spareFrame{weak.Make(f), cost})
	}
}

// ReadMessage copies a message out of gRPC's buffers and walks it once. If it is malformed,
// f.Err says how; a message that is too large, or for which there is no memory, is not copied.
func (f *Frame) ReadMessage(data mem.BufferSlice) error {
	if f.admit(context.Background(), data.Len()); f.Err == nil {
		f.Err = f.hold.Extend(f.cost)
	}
	if f.Err == nil {
		f.read(data)
	} else if f.kind == Stream {
		f.id = firstID(data)
	}
	return nil
}

func (f *Frame) read(data mem.BufferSlice) {
	n := data.Len()
	f.in = slices.Grow(f.in[:0], n)[:n]
	data.CopyTo(f.in)
	f.Err = f.decode()
}
