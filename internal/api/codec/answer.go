package codec

import (
	"slices"

	"google.golang.org/grpc/mem"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

// An Answer is an encoded answer. It is sent once: gRPC returns its memory when the client has
// taken it, or when the stream is gone.
type Answer struct {
	buf  *[]byte
	hold admission.Hold
}

var (
	_ grpccodec.Writer = (*Answer)(nil)
	_ mem.BufferPool   = (*Answer)(nil)
)

// buffers keeps the memory of answers by size, since an answer may wait for its client: a small
// one must not hold a large buffer. gRPC does not return buffers of up to 1 KiB.
var buffers = mem.NewTieredBufferPool(2<<10, 4<<10, 8<<10, 16<<10, 32<<10, 64<<10, 128<<10, 256<<10, 512<<10, 1<<20, 2<<20, 4<<20, 8<<20)

const smallAnswer = 1 << 10

var errAnswerTooLarge = &limiter.Error{Code: problem.TooLarge, Message: "the checks were decided, but the response is larger than 8 MiB: send smaller batches"}

// Answer encodes the answer to the frame's requests and releases the frame. It returns an error
// if the answer is too large to be sent; for a batch of a stream that error, or f.Err, is the
// answer.
func (f *Frame) Answer() (*Answer, *limiter.Error) {
	defer f.Release()
	f.out = f.appendAnswer(f.out[:0])
	if len(f.out) > bounds.MaxAnswer {
		if f.kind != Stream {
			return nil, errAnswerTooLarge
		}
		f.Err = errAnswerTooLarge
		f.out = f.appendAnswer(f.out[:0])
	}
	if len(f.out) <= smallAnswer {
		return &Answer{buf: new(slices.Clone(f.out))}, nil
	}
	a := &Answer{buf: buffers.Get(len(f.out)), hold: f.hold}
	copy(*a.buf, f.out)
	f.hold = admission.Hold{}
	a.hold.Resize(int64(cap(*a.buf)))
	return a, nil
}

// WriteMessage hands the answer to gRPC.
func (a *Answer) WriteMessage() (mem.BufferSlice, error) {
	if len(*a.buf) <= smallAnswer {
		return mem.BufferSlice{mem.SliceBuffer(*a.buf)}, nil
	}
	a.hold.Sent()
	return mem.BufferSlice{mem.NewBuffer(a.buf, a)}, nil
}

// Get returns a buffer, as a pool must; gRPC only returns the one it was given.
func (a *Answer) Get(length int) *[]byte { return buffers.Get(length) }

// Put returns the memory of the answer.
func (a *Answer) Put(b *[]byte) {
	a.hold.Release()
	buffers.Put(b)
}
