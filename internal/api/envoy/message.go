// Requests are read by hand: generated code fails a call that is not UTF-8, and Envoy then lets it pass.

package envoy

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unsafe"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/admission"
	"github.com/weir-io/weir/internal/api/grpccodec"
	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
)

// A message is a RateLimitRequest. Its strings are views of its bytes.
type message struct {
	domain      string
	descriptors []descriptor
	hits        uint32         // of descriptors that have none of their own; 0 = 1
	err         *limiter.Error // why it cannot be decided
	excess      string         // the bound that it is beyond, as "1000 descriptors"; "" = none

	in         []byte
	entries    []envoyattr.Entry // of all descriptors
	named      []envoyattr.Entry // as envoyattr.Append has them
	attributes []policy.Attribute
	client     *admission.Client // takes the memory
	hold       admission.Hold
}

// A descriptor is one RateLimitDescriptor.
type descriptor struct {
	// rawPath is what [urlpath.Raw] returns for the path.
	rawPath    string
	first, end int    // its entries
	hits       uint64 // its own, if own is set; else those of the call
	own        bool
	negative   bool      // gives hits back
	limit      *override // nil = that of the policies
	request    int       // its place in the batch; -1 if it asks nothing
}

// An override is a limit that a descriptor brings along.
type override struct{ count, unit, multiplier uint32 }

var _ grpccodec.Reader = (*message)(nil)

// smallMessage is the size in bytes up to which a message is not counted in the budget.
const smallMessage = 4 << 10

// Bounds of a call. One beyond them, or beyond [bounds.MaxMessage], is over the limit: a client of Envoy
// can make a call large, and an error would let its request pass.
const (
	maxDescriptors = 1000
	maxEntries     = 256     // of one descriptor
	maxLimits      = 1 << 16 // that apply to all descriptors
)

var (
	tooManyBytes       = fmt.Sprintf("%d bytes", bounds.MaxMessage)
	tooManyDescriptors = fmt.Sprintf("%d descriptors", maxDescriptors)
	tooManyEntries     = fmt.Sprintf("%d entries in a descriptor", maxEntries)
	tooManyLimits      = fmt.Sprintf("%d limits", maxLimits)
)

// Bounds that depend on the state of the cluster.
const (
	tooManyForAPeer = "the limits that one node can forward to another"
	tooMuchMemory   = "the node has memory for now"
)

const reported = bucket.Report

func (m *message) reset() {
	m.hold.Release()
	clear(m.entries)
	clear(m.named)
	clear(m.attributes)
	*m = message{in: m.in[:0], descriptors: m.descriptors[:0], entries: m.entries[:0], named: m.named[:0], attributes: m.attributes[:0]}
}

// ReadMessage reads a message out of gRPC's buffers. If it is malformed, m.err says how.
func (m *message) ReadMessage(data mem.BufferSlice) error {
	n := data.Len()
	if n > bounds.MaxMessage {
		m.excess = tooManyBytes
		return nil
	}
	if m.hold = m.client.Hold(); n > smallMessage && !m.hold.Require(admission.BatchCost(int64(n))) {
		m.excess = tooMuchMemory
		return nil
	}
	m.in = slices.Grow(m.in[:0], n)[:n]
	data.CopyTo(m.in)
	if !m.read(m.in) {
		m.err = invalid("", "the message is not valid protobuf: encode it with code generated from envoy/service/ratelimit/v3/rls.proto")
	}
	return nil
}

func invalid(field, format string, args ...any) *limiter.Error {
	return &limiter.Error{Code: limiter.InvalidArgument, Field: field, Message: fmt.Sprintf(format, args...)}
}

// check returns what is wrong with how Envoy is configured. It finds no fault with anything that
// Envoy's clients write.
func (m *message) check(caller *auth.Caller) *limiter.Error {
	if caller.Limited() {
		var refused *limiter.Error
		if m.domain != "" {
			m.domain = envoyattr.Name(m.domain)
		}
		if m.domain, refused = limiter.Confine(caller, m.domain); refused != nil {
			return refused
		}
	}
	switch {
	case m.domain == "":
		return invalid("domain", "is missing: set the domain of Envoy's rate limit filter")
	case len(m.descriptors) == 0:
		return invalid("descriptors", "are missing: give the route a rate limit with actions")
	}
	return nil
}

// notePaths sets the raw path of each descriptor whose path has several readings. It returns a cause if the call must be
// refused for a path.
func (m *message) notePaths() (cause urlpath.Cause) {
	for i := range m.descriptors {
		d := &m.descriptors[i]
		raw, refused := rawPathOf(m.entries[d.first:d.end])
		d.rawPath, cause = raw, cmp.Or(cause, refused)
	}
	return cause
}

// rawPathOf returns the text of [urlpath.RawAttribute] for a descriptor, or why the descriptor is refused.
func rawPathOf(entries []envoyattr.Entry) (raw string, cause urlpath.Cause) {
	// The attribute path comes from the first entry of that name, or else from the first :path.
	source := slices.IndexFunc(entries, func(e envoyattr.Entry) bool { return e.Key == httpattr.NamePath })
	if source < 0 {
		source = slices.IndexFunc(entries, isURLPath)
	}
	for i, e := range entries {
		if !isURLPath(e) {
			continue
		}
		cause = cmp.Or(cause, urlpath.SegmentRefusal(e.Value))
		if i == source {
			value, noRoom := urlpath.Raw(e.Value)
			raw, cause = value, cmp.Or(cause, noRoom)
			isOneReading := !urlpath.HasEscapedSlash(raw) && urlpath.RefusalWithoutReadings(e.Value) == ""
			if isOneReading && e.Key == httpattr.NamePath { // this entry is not decoded, so it lacks the reading with slashes
				raw = urlpath.WithSlashes(raw)
			}
		} else if e.Value != entries[source].Value {
			cause = cmp.Or(cause, urlpath.RefusalWithoutReadings(e.Value))
		}
	}
	if raw == "" || cause != "" {
		return "", cause
	}
	named := envoyattr.Append(nil, entries)
	isRaw := func(e envoyattr.Entry) bool { return e.Key == urlpath.RawAttribute }
	if len(named) >= bounds.MaxAttributes || slices.ContainsFunc(named, isRaw) {
		return "", urlpath.NoRoom
	}
	return raw, ""
}

func isURLPath(e envoyattr.Entry) bool {
	return e.Key == ":path" || (e.Key == httpattr.NamePath && strings.HasPrefix(e.Value, "/"))
}

// periods are the lengths of the units of a limit, by their number in type.v3.RateLimitUnit.
var periods = [...]time.Duration{1: time.Second, time.Minute, time.Hour, day, 30 * day, 365 * day}

const day = 24 * time.Hour

// limit returns the limit that o stands for. It is not valid if the unit is unknown.
func (o *override) limit() bucket.Limit {
	l := bucket.Limit{Algorithm: bucket.FixedWindow, Count: int64(o.count)}
	if o.unit > 0 && int(o.unit) < len(periods) {
		unit := periods[o.unit]
		l.Period = unit * min(time.Duration(cmp.Or(o.multiplier, 1)), math.MaxInt64/unit) // must not overflow
	}
	return l
}

// request returns what a descriptor asks of the limiter. Its own limit counts only in a domain that
// is known.
func (m *message) request(d *descriptor, k *known) limiter.Request {
	r := limiter.Request{Domain: envoyattr.Name(m.domain), Hits: int64(m.hits)}
	if d.own {
		r.Hits = int64(min(d.hits, bounds.MaxHits))
		r.NoHits = d.hits == 0
	}
	if d.negative && !r.NoHits {
		r.Intent = bucket.Return
	}
	entries := m.entries[d.first:d.end]
	if d.limit != nil && k.domains[r.Domain] {
		limit := d.limit.limit()
		key := envoyattr.Key(entries) + limit.Period.String() // windows of two lengths cannot share a count
		r.Inline = &limiter.Inline{Name: "envoy", Key: key, Limit: limit, Overrides: true}
	}
	m.named = envoyattr.Append(m.named[:0], entries)
	if d.rawPath != "" {
		m.named = append(m.named, envoyattr.Entry{Key: urlpath.RawAttribute, Value: httpattr.PathValue(d.rawPath)})
	}
	m.named = envoyattr.WithEnds(m.named, entries)
	if name, ends, ok := httpattr.Ends(urlpath.RawAttribute, d.rawPath); ok {
		hasEnds := slices.ContainsFunc(m.named, func(e envoyattr.Entry) bool { return e.Key == name })
		if !hasEnds && len(m.named) < bounds.MaxAttributes {
			m.named = append(m.named, envoyattr.Entry{Key: name, Value: ends})
		}
	}
	first := len(m.attributes)
	for _, e := range m.named {
		m.attributes = append(m.attributes, policy.Attribute{Key: e.Key, Value: e.Value})
	}
	r.Attributes = m.attributes[first:len(m.attributes):len(m.attributes)]
	return r
}

// read reads a RateLimitRequest and reports whether b is valid protobuf.
func (m *message) read(b []byte) bool {
	return fields(b, func(num protowire.Number, v value) bool {
		switch {
		case num == 1 && v.is(protowire.BytesType):
			m.domain = view(v.bytes)
		case num == 2 && v.is(protowire.BytesType):
			if len(m.descriptors) == maxDescriptors {
				m.excess = tooManyDescriptors
				return true
			}
			return m.readDescriptor(v.bytes)
		case num == 3 && v.is(protowire.VarintType):
			m.hits = uint32(v.varint)
		}
		return true
	})
}

func (m *message) readDescriptor(b []byte) bool {
	d := descriptor{first: len(m.entries)}
	ok := fields(b, func(num protowire.Number, v value) bool {
		switch {
		case num == 1 && v.is(protowire.BytesType):
			if len(m.entries)-d.first == maxEntries {
				m.excess = tooManyEntries
				return true
			}
			return m.readEntry(v.bytes)
		case num == 2 && v.is(protowire.BytesType):
			if d.limit == nil {
				d.limit = &override{}
			}
			return d.limit.read(v.bytes)
		case num == 3 && v.is(protowire.BytesType):
			d.own = true
			return readWrapped(v.bytes, &d.hits)
		case num == 4 && v.is(protowire.VarintType):
			d.negative = protowire.DecodeBool(v.varint)
		}
		return true
	})
	d.end = len(m.entries)
	m.descriptors = append(m.descriptors, d)
	return ok
}

func (m *message) readEntry(b []byte) bool {
	var e envoyattr.Entry
	ok := fields(b, func(num protowire.Number, v value) bool {
		switch {
		case num == 1 && v.is(protowire.BytesType):
			e.Key = view(v.bytes)
		case num == 2 && v.is(protowire.BytesType):
			e.Value = view(v.bytes)
		}
		return true
	})
	m.entries = append(m.entries, e)
	return ok
}

func (o *override) read(b []byte) bool {
	return fields(b, func(num protowire.Number, v value) bool {
		switch {
		case num == 1 && v.is(protowire.VarintType):
			o.count = uint32(v.varint)
		case num == 2 && v.is(protowire.VarintType):
			o.unit = uint32(v.varint)
		case num == 3 && v.is(protowire.BytesType):
			multiplier := uint64(o.multiplier)
			ok := readWrapped(v.bytes, &multiplier)
			o.multiplier = uint32(multiplier)
			return ok
		}
		return true
	})
}

// readWrapped reads a UInt32Value or UInt64Value.
func readWrapped(b []byte, n *uint64) bool {
	return fields(b, func(num protowire.Number, v value) bool {
		if num == 1 && v.is(protowire.VarintType) {
			*n = v.varint
		}
		return true
	})
}

// A value is that of a field: bytes or a varint, by its type.
type value struct {
	typ    protowire.Type
	bytes  []byte
	varint uint64
}

func (v *value) is(t protowire.Type) bool { return v.typ == t }

// fields calls f with each field of a message until it returns false. It reports whether b is valid
// protobuf and f returned true each time.
func fields(b []byte, f func(protowire.Number, value) bool) bool {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return false
		}
		b = b[n:]
		v := value{typ: typ}
		switch typ {
		case protowire.BytesType:
			v.bytes, n = protowire.ConsumeBytes(b)
		case protowire.VarintType:
			v.varint, n = protowire.ConsumeVarint(b)
		default:
			n = protowire.ConsumeFieldValue(num, typ, b)
		}
		if n < 0 || !f(num, v) {
			return false
		}
		b = b[n:]
	}
	return true
}

// view returns a string of the bytes of b, which must not change while it lives.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
