package rules

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/internal/billing/rowname"
)

// ErrMalformed is wrapped by the errors of reading rules and buckets that no store wrote.
// Nothing of what was read has been applied.
var ErrMalformed = errors.New("malformed")

// Rules travel as the message LimitNumbers of proto/weir/v1/peer.proto. These are its
// fields.
const (
	fieldAlgorithm protowire.Number = 1 + iota
	fieldCount
	fieldPeriod
	fieldBurst
	fieldMaxWait // plus one
	fieldTTL
	fieldCalendar
	fieldZone
	fieldHashHi
	fieldHashLo
	fieldVersion
	fieldFailMode
	fieldPartitionMode
	fieldColdStart
	fieldDurability
	fieldBlock
	fieldAnchor
	fieldCarry
	fieldAfreshSince
	fieldSignal
	fieldFactor
	fieldDomain
	fieldColdFresh
	fieldWarmSince
	fieldAssumedHits
	fieldAssumedAt
	fieldYields
	fieldFirstHit
	fieldDrain
	fieldMeter
	fieldGlobal
	fieldSeries
)

// The fields of a limit's span.
const (
	fieldSpanFrom protowire.Number = 35 + iota
	fieldSpanTo
	fieldSpanInherits
)

// Further fields of LimitNumbers.
const (
	fieldGranted protowire.Number = 50 + iota
	fieldTerms                    // Known in bit 0, Own in bit 1, and Plan above them
	fieldAssumedSpent
	fieldExtraUntil
	fieldExtra
	fieldExtraEnded
)

// AppendRule appends all that another node needs to decide by r.
func AppendRule(b []byte, r *Rule) []byte { return appendRule(b, r, &r.Limit) }

// AppendStoredRule is AppendRule for a rule that goes with states. It also says which form they have.
func AppendStoredRule(b []byte, r *Rule) []byte { return appendRule(b, r, storedLimit(r)) }

// appendRule appends r with l in place of its limit.
func appendRule(b []byte, r *Rule, l *limit.Limit) []byte {
	b = appendNumber(appendCommon(b, r, l), fieldDomain, r.Domain)
	if r.ColdStart == ColdFresh {
		b = appendNumber(b, fieldColdFresh, 1)
	}
	if r.Yields {
		b = appendNumber(b, fieldYields, 1)
	}
	if l.FirstHit {
		b = appendNumber(b, fieldFirstHit, 1)
	}
	if l.Drain {
		b = appendNumber(b, fieldDrain, 1)
	}
	if r.Global {
		b = appendNumber(b, fieldGlobal, 1)
	}
	m := &r.Meter
	b = appendNumber(b, fieldMeter, uint64(m.Days)|uint64(m.Months)<<16|uint64(binary.LittleEndian.Uint32(m.Notices[:]))<<32)
	b = appendNumber(b, fieldSeries, uint64(r.Series))
	b = r.AppendTerms(b)
	b = appendNumber(b, fieldAssumedSpent, uint64(r.assumed.Spent))
	b = appendNumber(b, fieldWarmSince, uint64(r.WarmSince))
	b = appendNumber(b, fieldAssumedHits, uint64(r.assumed.Hits))
	return appendNumber(b, fieldAssumedAt, uint64(r.assumed.At))
}

// AppendTerms appends the fields of an encoded rule that hold its terms and the span of its limit.
func (r *Rule) AppendTerms(b []byte) []byte {
	t, span := &r.Terms, &r.Limit.Span
	b = appendNumber(appendNumber(b, fieldSpanFrom, uint64(span.From)), fieldSpanTo, uint64(span.To))
	b = appendNumber(b, fieldSpanInherits, protowire.EncodeBool(span.Inherits))
	b = appendNumber(b, fieldExtraUntil, uint64(t.Extra.Until))
	b = appendNumber(b, fieldExtra, uint64(t.Extra.Amount))
	b = appendNumber(b, fieldExtraEnded, uint64(t.Extra.Ended))
	packed := uint64(t.Plan)<<2 | protowire.EncodeBool(t.Own)<<1 | protowire.EncodeBool(t.Known)
	return appendNumber(appendNumber(b, fieldGranted, uint64(t.Granted)), fieldTerms, packed)
}

// appendNumber appends a field unless it is 0.
func appendNumber(b []byte, field protowire.Number, n uint64) []byte {
	if n == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), n)
}

// appendCommon appends the fields that nodes of every release keep. A digest covers only these: a node
// that skips the others must come to the same sum.
func appendCommon(b []byte, r *Rule, l *limit.Limit) []byte {
	number := func(field protowire.Number, n uint64) { b = appendNumber(b, field, n) }
	hash := func(field protowire.Number, half uint64) {
		b = protowire.AppendFixed64(protowire.AppendTag(b, field, protowire.Fixed64Type), half)
	}
	number(fieldAlgorithm, uint64(l.Algorithm))
	number(fieldCount, uint64(l.Count))
	number(fieldPeriod, uint64(l.Period))
	number(fieldBurst, uint64(l.Burst))
	number(fieldMaxWait, uint64(l.MaxWait+1))
	number(fieldTTL, uint64(l.TTL))
	number(fieldCalendar, uint64(l.Calendar))
	if l.Zone != nil {
		b = protowire.AppendString(protowire.AppendTag(b, fieldZone, protowire.BytesType), l.Zone.String())
	}
	hash(fieldHashHi, r.Hash.Hi)
	hash(fieldHashLo, r.Hash.Lo)
	number(fieldVersion, uint64(r.Version))
	number(fieldFailMode, uint64(r.FailMode))
	number(fieldPartitionMode, uint64(r.PartitionMode))
	number(fieldColdStart, uint64(min(r.ColdStart, ColdReplay))) // ColdFresh has a field of its own
	number(fieldBlock, uint64(l.Block))
	number(fieldAnchor, uint64(l.Anchor))
	number(fieldCarry, uint64(r.Carry))
	number(fieldAfreshSince, uint64(r.AfreshSince))
	number(fieldSignal, uint64(r.Signal))
	number(fieldFactor, uint64(r.factor))
	return b
}

// Digest returns a hash of the fields of r that nodes of every release keep.
func Digest(r *Rule) uint64 { return xxh3.Hash(appendCommon(nil, r, storedLimit(r))) }

// ReadRule reads what AppendRule appended, and nothing behind it. Fields that it does not
// know are skipped. The error wraps ErrMalformed; it includes numbers that Validate
// refuses.
func ReadRule(b []byte) (*Rule, error) { return readRule(b, false) }

func readRule(b []byte, stored bool) (*Rule, error) {
	r := &Rule{Limit: limit.Limit{MaxWait: -1}}
	zone, fresh := "", false
	for len(b) > 0 {
		field, n, text, size := nextField(b)
		if size < 0 {
			return nil, fmt.Errorf("%w limit: %w", ErrMalformed, protowire.ParseError(size))
		}
		b = b[size:]
		if field == fieldZone {
			zone = string(text)
		} else if field == fieldColdFresh {
			fresh = n != 0
		} else if !r.setField(field, n) {
			return nil, fmt.Errorf("%w limit: %d is out of range", ErrMalformed, n)
		}
	}
	if fresh {
		r.ColdStart = ColdFresh
	}
	if stored {
		r.readStoredLimit()
	}
	if zone != "" {
		location, err := time.LoadLocation(zone)
		if err != nil {
			return nil, fmt.Errorf("%w limit: %w", ErrMalformed, err)
		}
		r.Limit.Zone = location
	}
	if err := r.Limit.Validate(); err != nil {
		return nil, fmt.Errorf("%w limit: %w", ErrMalformed, err)
	}
	return r, nil
}

// nextField returns the first field of a message: its number, its value or its text, and
// how many bytes it takes, which is negative if it is malformed.
func nextField(b []byte) (field protowire.Number, n uint64, text []byte, size int) {
	field, kind, size := protowire.ConsumeTag(b)
	if size < 0 {
		return 0, 0, nil, size
	}
	more := 0
	switch b = b[size:]; kind {
	case protowire.VarintType:
		n, more = protowire.ConsumeVarint(b)
	case protowire.Fixed64Type:
		n, more = protowire.ConsumeFixed64(b)
	case protowire.BytesType:
		text, more = protowire.ConsumeBytes(b)
	default:
		field, more = 0, protowire.ConsumeFieldValue(field, kind, b)
	}
	if more < 0 {
		return 0, 0, nil, more
	}
	return field, n, text, size + more
}

// setField sets one field that is a number, and reports whether it can have that value.
func (r *Rule) setField(field protowire.Number, n uint64) bool {
	l := &r.Limit
	most := uint64(math.MaxInt64)
	switch field {
	case fieldAlgorithm:
		l.Algorithm, most = limit.Algorithm(n), uint64(windowLog)
	case fieldCount:
		l.Count = int64(n)
	case fieldPeriod:
		l.Period = time.Duration(n)
	case fieldBurst:
		l.Burst = int64(n)
	case fieldMaxWait:
		l.MaxWait = time.Duration(n) - 1
	case fieldTTL:
		l.TTL = time.Duration(n)
	case fieldCalendar:
		l.Calendar, most = limit.Calendar(n), uint64(limit.Prepaid)
	case fieldHashHi:
		r.Hash.Hi, most = n, math.MaxUint64
	case fieldHashLo:
		r.Hash.Lo, most = n, math.MaxUint64
	case fieldVersion:
		r.Version, most = PolicyVersion(n), math.MaxUint64
	case fieldFailMode:
		r.FailMode, most = FailMode(n), uint64(FailClosed)
	case fieldPartitionMode:
		r.PartitionMode, most = PartitionMode(n), uint64(PartitionOpen)
	case fieldColdStart:
		r.ColdStart, most = ColdStart(n), uint64(ColdReplay)
	case fieldBlock:
		l.Block = time.Duration(n)
	case fieldAnchor:
		l.Anchor, most = int32(n), math.MaxInt32
	case fieldCarry:
		r.Carry, most = limit.Carry(n), uint64(limit.Afresh)
	case fieldAfreshSince:
		r.AfreshSince, most = PolicyVersion(n), math.MaxUint64
	case fieldSignal:
		r.Signal, most = Signal(n), math.MaxUint64
	case fieldFactor:
		r.factor, most = limit.Factor(n), uint64(limit.MaxFactor)
	case fieldDomain:
		r.Domain, most = n, math.MaxUint64
	case fieldWarmSince:
		r.WarmSince = int64(n)
	case fieldAssumedHits:
		r.assumed.Hits, most = int64(n), 2*limit.MaxBalance
	case fieldAssumedSpent:
		r.assumed.Spent, most = int64(n), 2*limit.MaxBalance
	case fieldGranted:
		r.Terms.Granted = int64(n) // withdrawals can make it negative
		return r.Terms.Granted >= -limit.MaxBalance && r.Terms.Granted <= limit.MaxBalance
	case fieldExtraUntil:
		r.Terms.Extra.Until = int64(n)
	case fieldExtra:
		r.Terms.Extra.Amount = int64(n)
	case fieldExtraEnded:
		r.Terms.Extra.Ended = int64(n)
	case fieldTerms:
		r.Terms.Plan, r.Terms.Own, r.Terms.Known = uint32(n>>2), n&2 != 0, n&1 != 0
	case fieldAssumedAt:
		r.assumed.At, most = int64(n), uint64(limit.Clamp(math.MaxInt64))
	case fieldYields:
		r.Yields = n != 0
	case fieldFirstHit:
		l.FirstHit = n != 0
	case fieldMeter:
		r.Meter.Days, r.Meter.Months = uint16(n), uint16(n>>16)
		binary.LittleEndian.PutUint32(r.Meter.Notices[:], uint32(n>>32))
		return r.Meter.Days <= MaxMeterDays && r.Meter.Months <= MaxMeterMonths
	case fieldGlobal:
		r.Global = n != 0
	case fieldSeries:
		r.Series, most = uint32(n), 1<<rowname.SeriesBits-1
	case fieldSpanFrom:
		l.Span.From = int64(n)
	case fieldSpanTo:
		l.Span.To = int64(n)
	case fieldSpanInherits:
		l.Span.Inherits = n != 0
	case fieldDrain:
		l.Drain = n != 0
	default:
		return true
	}
	return n <= most
}

// maxKnownRules bounds the rules that a RuleReader remembers. A cluster has fewer limits;
// more come only from a sender that makes them up.
const maxKnownRules = 1 << 16

// maxInlineRules bounds those among them that requests have brought along.
const maxInlineRules = 1 << 12

// A RuleReader reads rules and remembers them by their bytes, so that one that comes again
// costs a look into a map. It belongs to one goroutine at a time. The zero RuleReader is
// ready.
type RuleReader struct {
	// Intern returns the rule to use for one that was read; nil = itself.
	Intern func(*Rule) *Rule
	// Stored is set for rules that AppendStoredRule has written.
	Stored bool

	known  map[string]*Rule
	inline int // is how many of the known rules are those of inline limits
}

// Read is ReadRule.
func (r *RuleReader) Read(b []byte) (*Rule, error) {
	if rule := r.known[string(b)]; rule != nil {
		return rule, nil
	}
	rule, err := readRule(b, r.Stored)
	if err != nil {
		return nil, err
	}
	if r.Intern != nil {
		rule = r.Intern(rule)
	}
	if r.known == nil || len(r.known) >= maxKnownRules || r.inline >= maxInlineRules {
		r.known, r.inline = map[string]*Rule{}, 0
	}
	if Weight(rule) > 0 {
		r.inline++
	}
	r.known[string(b)] = rule
	return rule, nil
}
