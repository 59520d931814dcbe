// Package checkfields compares what a handwritten reader makes of a check with the message that the generated code reads.
//
// It takes the fields from the message's descriptor, so a new field fails the tests of each reader until both know it.
package checkfields

import (
	"math"
	"reflect"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// All returns the fields of a check.
func All() (all []protoreflect.FieldDescriptor) {
	fields := new(weirv1.CheckRequest).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		all = append(all, fields.Get(i))
	}
	return all
}

// Sample returns a value other than zero for a field, or nil if the field is a message.
func Sample(t testing.TB, field protoreflect.FieldDescriptor) any {
	value, known := map[protoreflect.Kind]any{
		protoreflect.BoolKind: true, protoreflect.StringKind: "a", protoreflect.Uint32Kind: uint32(7), protoreflect.DoubleKind: 1.5,
		protoreflect.Fixed64Kind: uint64(0x9f3c61d2a07b54e8), protoreflect.MessageKind: nil,
	}[field.Kind()]
	if !known {
		t.Fatalf("%s is a %s: add a sample of that kind", field.Name(), field.Kind())
	}
	return value
}

// Compare fails the test for each field in which a request differs from a message.
func Compare(t testing.TB, got *limiter.Request, m *weirv1.CheckRequest) {
	t.Helper()
	want, refused := converted(m)
	if (got.Err != nil) != refused {
		t.Errorf("%v has the error %v, want one: %t", m, got.Err, refused)
	}
	read := map[protoreflect.Name]any{
		"domain": got.Domain, "hits": got.Hits, "peek": got.Peek, "reserve": got.Reserve, "describe": got.Describe,
		"attributes": append([]policy.Attribute(nil), got.Attributes...), "limit": got.Inline, "max_wait": got.MaxWait,
		"report": got.Intent == bucket.Report, "refund": got.Intent == bucket.Return,
		"allowed_locally": got.Elsewhere.Allowed, "denied_locally": got.Elsewhere.Denied,
		"idempotency_key": got.IdempotencyKey, "reservation_id": got.ReservationID, "check_id": got.CheckID, "check_age": got.CheckAge,
		"age": got.Age, "requests": got.Requests, "quiet": got.Quiet, "imported": got.Imported, "rules": got.Rules,
	}
	if refused {
		read["limit"], want["limit"] = nil, nil // the limit of a refused request is not used
	}
	for _, field := range All() {
		wanted, isConverted := want[field.Name()]
		if !isConverted {
			wanted = m.ProtoReflect().Get(field).Interface()
		}
		if value := read[field.Name()]; !equal(value, wanted) {
			t.Errorf("%s of %v is read as %v, want %v", field.Name(), m, value, wanted)
		}
	}
}

// converted returns the fields that a request holds in another form than its message, and whether it is to be refused.
func converted(m *weirv1.CheckRequest) (fields map[protoreflect.Name]any, refused bool) {
	var r limiter.Request
	r.SetMaxWait(m.GetMaxWait())
	refused = r.Err != nil || (m.GetReport() && m.GetRefund())
	for _, a := range m.GetAttributes() {
		if len(r.Attributes) <= bounds.MaxAttributes { // one too many is enough for the limiter to refuse it
			r.Attributes = append(r.Attributes, policy.Attribute{Key: a.GetKey(), Value: a.GetValue()})
		}
	}
	if l := m.GetLimit(); l != nil {
		algorithm := bucket.Algorithm(min(uint32(l.GetAlgorithm()), math.MaxUint8))
		if l.GetAnchor() != "" {
			refused, algorithm = refused || algorithm != 0, bucket.FixedWindow
		}
		limit, err := limiter.InlineLimit(algorithm, l.GetCount(), l.GetPeriod(), l.GetBurst())
		r.Inline = &limiter.Inline{Name: l.GetName(), Key: string(l.GetKey()), Limit: limit}
		refused = refused || err != nil || r.Inline.SetAnchor(l.GetAnchor()) != nil
	}
	return map[protoreflect.Name]any{
		"attributes": r.Attributes, "limit": r.Inline, "max_wait": r.MaxWait, "hits": int64(m.GetHits()),
		"report": m.GetReport() && !m.GetRefund(), "refund": m.GetRefund() && !m.GetReport(),
	}, refused
}

func equal(a, b any) bool {
	x, _ := a.(float64)
	y, _ := b.(float64)
	return reflect.DeepEqual(a, b) || (math.IsNaN(x) && math.IsNaN(y))
}
