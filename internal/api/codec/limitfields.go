package codec

import (
	"encoding/binary"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

// Tags of the fields of CheckResponse and LimitStatus that depend on the limit alone.
const (
	tagPolicy    = 3<<3 | byte(protowire.BytesType)
	tagLimitName = 4<<3 | byte(protowire.BytesType)
	tagAlgorithm = 5<<3 | byte(protowire.VarintType)
)

// limitFields keeps those fields (policy, limit_name, algorithm and limit) encoded for the
// limits that a frame answered with last: answers repeat them, and a copy costs half of
// what encoding costs. A limit's place follows from its hash; of two limits with one place
// the later replaces the earlier. The zero value is ready.
type limitFields [64]limitField

type limitField struct {
	limit  *policy.CompiledLimit
	fields []byte
	// window has the bits of the window's seconds at the time at.
	window uint64
	at     int64
}

// of returns the encoded fields of a status. They are valid until the next call.
func (t *limitFields) of(s *limiter.LimitStatus) *limitField {
	rule := s.Limit.Rule
	e := &t[(rule.Hash.Lo+uint64(rule.Limit.Anchor))%uint64(len(t))] // clients may have months of their own
	if e.limit != s.Limit {
		e.limit, e.fields, e.at = s.Limit, appendLimitFields(e.fields[:0], s), unknownTime
	}
	return e
}

// windowAt returns the bits of the seconds in which limit hits come back.
func (e *limitField) windowAt(s *limiter.LimitStatus, at int64) uint64 {
	if e.at == unknownTime || e.at != at && s.Limit.Rule.Limit.Calendar != 0 { // days and months differ in length
		e.window, e.at = math.Float64bits(s.Window(at).Seconds()), at
	}
	return e.window
}

const unknownTime = math.MinInt64

// appendLimitFields appends the fields of a status that depend on its limit alone.
func appendLimitFields(b []byte, s *limiter.LimitStatus) []byte {
	b = protowire.AppendString(append(b, tagPolicy), s.Policy.Name)
	b = protowire.AppendString(append(b, tagLimitName), s.Limit.Name)
	b = append(b, tagAlgorithm, byte(s.Limit.Rule.Limit.Algorithm))
	if most := s.Limit.Rule.Limit.Most(); most > 0 {
		b = binary.AppendUvarint(append(b, tagLimit), uint64(most))
	}
	return b
}
