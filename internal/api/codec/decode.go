// By hand: generated code allocates a struct for each message of a batch (ADR 0005).

package codec

import (
	"encoding/binary"
	"fmt"
	"math"
	"unsafe"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// The tags that requests are made of.
const (
	bytes1   = 1<<3 | uint64(protowire.BytesType)
	bytes2   = 2<<3 | uint64(protowire.BytesType)
	varint1  = 1<<3 | uint64(protowire.VarintType)
	varint2  = 2<<3 | uint64(protowire.VarintType)
	varint3  = 3<<3 | uint64(protowire.VarintType)
	varint4  = 4<<3 | uint64(protowire.VarintType)
	varint5  = 5<<3 | uint64(protowire.VarintType)
	varint6  = 6<<3 | uint64(protowire.VarintType)
	varint7  = 7<<3 | uint64(protowire.VarintType)
	bytes7   = 7<<3 | uint64(protowire.BytesType)
	varint10 = 10<<3 | uint64(protowire.VarintType)
	varint11 = 11<<3 | uint64(protowire.VarintType)
	varint13 = 13<<3 | uint64(protowire.VarintType)
	varint15 = 15<<3 | uint64(protowire.VarintType)
	varint18 = 18<<3 | uint64(protowire.VarintType)
	varint21 = 21<<3 | uint64(protowire.VarintType)
	double14 = 14<<3 | uint64(protowire.Fixed64Type)
	double5  = 5<<3 | uint64(protowire.Fixed64Type)
	double17 = 17<<3 | uint64(protowire.Fixed64Type)
	fixed19  = 19<<3 | uint64(protowire.Fixed64Type)
	fixed22  = 22<<3 | uint64(protowire.Fixed64Type)
	double20 = 20<<3 | uint64(protowire.Fixed64Type)
	bytes9   = 9<<3 | uint64(protowire.BytesType)
	bytes12  = 12<<3 | uint64(protowire.BytesType)
	bytes8   = 8<<3 | uint64(protowire.BytesType)
)

var errMalformed = &limiter.Error{Code: limiter.InvalidArgument, Message: "the message is not valid protobuf: encode it with code generated from weir/v1/limiter.proto"}

func tooLarge(n int) *limiter.Error {
	return &limiter.Error{Code: problem.TooLarge, Message: fmt.Sprintf("the message has %d bytes, at most %d are accepted: send smaller batches", n, bounds.MaxMessage)}
}

// firstID returns the id of a CheckStreamRequest that is not decoded, 0 if the message does not
// begin with one.
func firstID(data mem.BufferSlice) uint64 {
	var head [1 + binary.MaxVarintLen64]byte
	n := 0
	for i := 0; i < len(data) && n < len(head); i++ {
		n += copy(head[n:], data[i].ReadOnlyData())
	}
	if uint64(head[0]) != varint1 {
		return 0
	}
	id, _ := protowire.ConsumeVarint(head[1:n])
	return id
}

// decode walks the message and fills in the batch.
func (f *Frame) decode() *limiter.Error {
	if f.kind != Check {
		return f.decodeBatch(f.in)
	}
	f.Batch.Requests = append(f.Batch.Requests, limiter.Request{})
	if !f.decodeRequest(f.in, &f.Batch.Requests[0]) {
		return errMalformed
	}
	return nil
}

// decodeBatch reads a CheckBatchRequest, or a CheckStreamRequest, which has its id first
// and its requests next.
func (f *Frame) decodeBatch(b []byte) *limiter.Error {
	requests, id, together := bytes1, uint64(0), varint2 // 0 is not a tag
	if f.kind == Stream {
		requests, id, together = bytes2, varint1, varint3
	}
	for len(b) > 0 {
		t, rest := next(b)
		switch {
		case t == requests:
			raw, n := protowire.ConsumeBytes(rest)
			if n < 0 {
				return errMalformed
			}
			if len(f.Batch.Requests) == bounds.MaxItems {
				return &limiter.Error{Code: limiter.InvalidArgument, Field: "requests", Message: fmt.Sprintf("there are more than %d requests: split the batch", bounds.MaxItems)}
			}
			f.Batch.Requests = append(f.Batch.Requests, limiter.Request{})
			if !f.decodeRequest(raw, &f.Batch.Requests[len(f.Batch.Requests)-1]) {
				return errMalformed
			}
			b = rest[n:]
		case t == id && id != 0:
			v, n := protowire.ConsumeVarint(rest)
			if n < 0 {
				return errMalformed
			}
			f.id, b = v, rest[n:]
		case t == together, f.kind == Stream && (t == varint4 || t == varint5):
			v, n := protowire.ConsumeVarint(rest)
			if n < 0 {
				return errMalformed
			}
			b = rest[n:]
			switch t {
			case varint4:
				f.wantsHints = protowire.DecodeBool(v)
			case varint5:
				f.sharesDescriptions = protowire.DecodeBool(v)
			default:
				f.Batch.Together = protowire.DecodeBool(v)
			}
		default:
			if b = skip(t, rest); b == nil {
				return errMalformed
			}
		}
	}
	return nil
}

// decodeRequest reads a CheckRequest and reports whether b is valid protobuf. The limiter
// validates the fields later, for each request by itself.
func (f *Frame) decodeRequest(b []byte, r *limiter.Request) bool {
	first := len(f.attributes)
	var report, refund bool
	for len(b) > 0 {
		t, rest := next(b)
		switch t {
		case bytes1:
			raw, n := protowire.ConsumeBytes(rest)
			if n < 0 {
				return false
			}
			r.Domain, b = view(raw), rest[n:]
		case bytes2:
			raw, n := protowire.ConsumeBytes(rest)
			var a policy.Attribute
			if n < 0 || !decodeAttribute(raw, &a) {
				return false
			}
			if len(f.attributes)-first <= bounds.MaxAttributes { // one too many is enough to refuse it
				f.attributes = append(f.attributes, a)
			}
			b = rest[n:]
		case varint3, varint4, varint5, varint6, varint7, varint10, varint11, varint13, varint15, varint18, varint21:
			v, n := protowire.ConsumeVarint(rest)
			if n < 0 {
				return false
			}
			switch t {
			case varint3:
				r.Hits = int64(uint32(v))
			case varint4:
				r.Peek = protowire.DecodeBool(v)
			case varint5:
				report = protowire.DecodeBool(v)
			case varint6:
				refund = protowire.DecodeBool(v)
			case varint10:
				r.Elsewhere.Allowed = uint32(v)
			case varint11:
				r.Elsewhere.Denied = uint32(v)
			case varint13:
				r.Describe = protowire.DecodeBool(v)
			case varint15:
				r.Requests = uint32(v)
			case varint18:
				r.Quiet = protowire.DecodeBool(v)
			case varint21:
				r.Imported = protowire.DecodeBool(v)
			case varint7:
				r.Reserve = protowire.DecodeBool(v)
			}
			b = rest[n:]
		case double14:
			v, n := protowire.ConsumeFixed64(rest)
			if n < 0 {
				return false
			}
			r.Age, b = math.Float64frombits(v), rest[n:]
		case fixed19:
			v, n := protowire.ConsumeFixed64(rest)
			if n < 0 {
				return false
			}
			r.CheckID, b = v, rest[n:]
		case fixed22:
			v, n := protowire.ConsumeFixed64(rest)
			if n < 0 {
				return false
			}
			r.Rules, b = v, rest[n:]
		case double20:
			v, n := protowire.ConsumeFixed64(rest)
			if n < 0 {
				return false
			}
			r.CheckAge, b = math.Float64frombits(v), rest[n:]
		case bytes9:
			raw, n := protowire.ConsumeBytes(rest)
			if n < 0 {
				return false
			}
			r.IdempotencyKey, b = view(raw), rest[n:]
		case double17:
			bits, n := protowire.ConsumeFixed64(rest)
			if n < 0 {
				return false
			}
			r.SetMaxWait(math.Float64frombits(bits))
			b = rest[n:]
		case bytes12:
			raw, n := protowire.ConsumeBytes(rest)
			if n < 0 {
				return false
			}
			r.ReservationID, b = view(raw), rest[n:]
		case bytes8:
			raw, n := protowire.ConsumeBytes(rest)
			if n < 0 || !decodeInline(raw, r) {
				return false
			}
			b = rest[n:]
		default:
			if b = skip(t, rest); b == nil {
				return false
			}
		}
	}
	r.Attributes = f.attributes[first:len(f.attributes):len(f.attributes)]
	r.SetIntent(report, refund)
	return true
}

// decodeAttribute reads an Attribute.
func decodeAttribute(b []byte, a *policy.Attribute) bool {
	for len(b) > 0 {
		t, rest := next(b)
		switch t {
		case bytes1, bytes2:
			raw, n := protowire.ConsumeBytes(rest)
			if n < 0 {
				return false
			}
			if t == bytes1 {
				a.Key = view(raw)
			} else {
				a.Value = view(raw)
			}
			b = rest[n:]
		default:
			if b = skip(t, rest); b == nil {
				return false
			}
		}
	}
	return true
}

// next splits b, which is not empty, into a field's tag and what follows it. The tag is 0
// if b does not begin with one.
func next(b []byte) (uint64, []byte) {
	if b[0] < 0x80 {
		return uint64(b[0]), b[1:]
	}
	t, n := protowire.ConsumeVarint(b)
	if n < 0 {
		return 0, nil
	}
	return t, b[n:]
}

// skip returns what follows the value of a field that is unknown, or known with another
// type. It returns nil if b is not the value of a field.
func skip(t uint64, b []byte) []byte {
	num, typ := t>>3, protowire.Type(t&7)
	if num < uint64(protowire.MinValidNumber) || num > uint64(protowire.MaxValidNumber) || typ == protowire.EndGroupType {
		return nil
	}
	n := protowire.ConsumeFieldValue(protowire.Number(num), typ, b)
	if n < 0 {
		return nil
	}
	return b[n:]
}

// view returns a string of the bytes of b, which must not change while it lives.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
