package gubernator

import (
	"fmt"
	"unsafe"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
)

// maxItems is the most requests of a call, as at Gubernator.
const maxItems = 1000

// smallMessage is the size in bytes up to which a message is not counted in the budget.
const smallMessage = 4 << 10

const outOfRange = limiter.Code(codes.OutOfRange)

var (
	errTooMany = &limiter.Error{Code: outOfRange,
		Message: fmt.Sprintf("Requests.RateLimits list too large; max size is '%d'", maxItems)}
	errMalformed = &limiter.Error{Code: limiter.InvalidArgument,
		Message: "the message is not valid protobuf: encode it with code generated from gubernator.proto"}
)

// A message is a GetRateLimitsReq. The strings of its items are views of its bytes.
type message struct {
	items []item
	err   *limiter.Error // why it cannot be decided

	in     []byte
	client *admission.Client // takes the memory
	hold   admission.Hold
}

// ReadMessage reads a message out of gRPC's buffers. If it is refused, m.err says why.
func (m *message) ReadMessage(data mem.BufferSlice) error {
	if m.err = m.admit(data.Len()); m.err == nil {
		m.in = append(m.in[:0], make([]byte, data.Len())...)
		data.CopyTo(m.in)
		m.err = m.read(m.in)
	}
	return nil
}

// admit takes the memory for a message of size bytes.
func (m *message) admit(size int) (err *limiter.Error) {
	switch {
	case size > bounds.MaxMessage:
		return &limiter.Error{Code: problem.TooLarge,
			Message: fmt.Sprintf("the message has %d bytes, at most %d are accepted: send less at once", size, bounds.MaxMessage)}
	case size > smallMessage:
		m.hold, err = m.client.Reserve(admission.BatchCost(int64(size)))
	default:
		m.hold = m.client.Hold()
	}
	return err
}

func (m *message) read(b []byte) *limiter.Error {
	for len(b) > 0 {
		number, _, text, rest, ok := next(b)
		if b = rest; !ok {
			return errMalformed
		}
		if number != 1 || text == nil {
			continue
		}
		if len(m.items) == maxItems {
			return errTooMany
		}
		if m.items = append(m.items, item{}); !m.items[len(m.items)-1].read(text) {
			return errMalformed
		}
	}
	return nil
}

// read reads a RateLimitReq, and reports whether it is valid protobuf.
func (it *item) read(b []byte) bool {
	for len(b) > 0 {
		number, n, text, rest, ok := next(b)
		if b = rest; !ok {
			return false
		}
		switch number {
		case 1:
			it.name = unsafe.String(unsafe.SliceData(text), len(text))
		case 2:
			it.key = unsafe.String(unsafe.SliceData(text), len(text))
		case 3:
			it.hits = n
		case 4:
			it.limit = n
		case 5:
			it.duration = n
		case 6:
			it.algorithm = n
		case 7:
			it.behavior = n
		case 8:
			it.burst = n
		}
	}
	return true
}

// next returns the first field of a message, which has a number n or a text, and what follows it.
func next(b []byte) (number protowire.Number, n int64, text, rest []byte, ok bool) {
	number, kind, size := protowire.ConsumeField(b)
	if size < 0 {
		return 0, 0, nil, nil, false
	}
	_, _, tag := protowire.ConsumeTag(b)
	switch kind {
	case protowire.VarintType:
		v, _ := protowire.ConsumeVarint(b[tag:])
		n = int64(v)
	case protowire.BytesType:
		text, _ = protowire.ConsumeBytes(b[tag:])
	}
	return number, n, text, b[size:], true
}

// An answer is an encoded message.
type answer []byte

// WriteMessage hands the answer to gRPC.
func (a answer) WriteMessage() (mem.BufferSlice, error) {
	return mem.BufferSlice{mem.SliceBuffer(a)}, nil
}

// A response is a RateLimitResp.
type response struct {
	over                        bool
	limit, remaining, resetTime int64
	err                         string
	degraded                    string // the value of that key of its metadata
}

// appendTo appends r to a GetRateLimitsResp.
func (r *response) appendTo(all []byte) []byte {
	var buf [64]byte
	b := appendNumber(buf[:0], 1, int64(protowire.EncodeBool(r.over)))
	b = appendNumber(appendNumber(appendNumber(b, 2, r.limit), 3, r.remaining), 4, r.resetTime)
	b = appendText(b, 5, r.err)
	if r.degraded != "" {
		b = appendText(b, 6, string(appendText(appendText(nil, 1, "degraded"), 2, r.degraded)))
	}
	return protowire.AppendBytes(protowire.AppendTag(all, 1, protowire.BytesType), b)
}

func appendNumber(b []byte, number protowire.Number, n int64) []byte {
	if n == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), uint64(n))
}

func appendText(b []byte, number protowire.Number, s string) []byte {
	if s == "" {
		return b
	}
	return protowire.AppendString(protowire.AppendTag(b, number, protowire.BytesType), s)
}
