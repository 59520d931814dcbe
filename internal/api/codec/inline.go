package codec

import (
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
)

// decodeInline reads the InlineLimit of a request and reports whether b is valid protobuf.
// Numbers that make no limit are the request's own error. A second InlineLimit, which
// generated code would merge into the first, is refused.
func decodeInline(b []byte, r *limiter.Request) bool {
	if r.Inline != nil {
		return false
	}
	var in limiter.Inline
	var anchor string
	var algorithm, count, period, burst uint64
	for len(b) > 0 {
		t, rest := next(b)
		switch t {
		case bytes1, bytes2, bytes7:
			raw, n := protowire.ConsumeBytes(rest)
			if n < 0 {
				return false
			}
			switch t {
			case bytes1:
				in.Name = view(raw)
			case bytes2:
				in.Key = view(raw)
			case bytes7:
				anchor = view(raw)
			}
			b = rest[n:]
		case varint3, varint4, varint6:
			v, n := protowire.ConsumeVarint(rest)
			if n < 0 {
				return false
			}
			switch t {
			case varint3:
				algorithm = v
			case varint4:
				count = v
			case varint6:
				burst = v
			}
			b = rest[n:]
		case double5:
			v, n := protowire.ConsumeFixed64(rest)
			if n < 0 {
				return false
			}
			period, b = v, rest[n:]
		default:
			if b = skip(t, rest); b == nil {
				return false
			}
		}
	}
	r.Inline = &in
	r.Err = setNumbers(&in, algorithm, count, math.Float64frombits(period), burst, anchor)
	return true
}

// setNumbers sets the limit of in from the fields of an InlineLimit.
func setNumbers(in *limiter.Inline, algorithm, count uint64, period float64, burst uint64, anchor string) (err *limiter.Error) {
	if anchor != "" {
		if algorithm != 0 {
			return errAnchorWithAlgorithm
		}
		algorithm = uint64(bucket.FixedWindow)
	}
	if in.Limit, err = limiter.InlineLimit(bucket.Algorithm(min(algorithm, math.MaxUint8)), count, period, burst); err != nil {
		return err
	}
	return in.SetAnchor(anchor)
}

var errAnchorWithAlgorithm = &limiter.Error{
	Code: limiter.InvalidArgument, Field: "limit.algorithm",
	Message: "is set beside anchor: leave it unset, since an anchor implies fixed_window",
}
