package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/test/checkfields"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// onlyInGRPC are the fields that a check in JSON lacks. A header has the tag of the rules.
var onlyInGRPC = []protoreflect.Name{"allowed_locally", "denied_locally", "rules"}

// A check is read as encoding/json decodes it, or refused.
func FuzzCheckJSON(f *testing.F) {
	for _, seed := range []string{
		`{"domain":"shop-api","attributes":{"client":"acme","method":"GET","path":"/v1/orders/7"},"hits":1,"peek":false}`,
		`{}`, ` { "domain" : "\u00e4\ud83d\ude00\n\"" } `, `{"hits":4294967295}`, `{"hits":4294967296}`, `{"hits":-1}`, `{"hits":1e2}`, `{"hits":01}`,
		`{"domain":"a","domain":"b"}`, `{"attributes":{"a":"1","a":"2"}}`, `{"unknown":1}`, `{"domain":null}`, `{"peek":tru}`, `{"domain":"\ud800"}`, `{}{}`, `[`,
		`{"attributes":{"a":1.50,"b":null,"c":false,"d":-0},"hits":"7"}`, `{"attributes":[],"limit":null}`, `{"attributes":{"a":1.}}`,
		`{"report":true,"refund":true}`, `{"reserve":true,"limit":{"name":"a","key":"k","algorithm":"token_bucket","count":30,"period":1.5e1,"burst":15}}`,
		`{"limit":{"algorithm":"sliding_log","count":1.5}}`, `{"limit":{"count":01}}`, `{"limit":{"period":-0}}`, `{"limit":[]}`, "{\"domain\":\"\x01\"}",
		`{"free":true}`, filetext.Mark + `{"hits":2}`,
	} {
		f.Add([]byte(seed))
	}
	for _, field := range checkfields.All() {
		value := checkfields.Sample(f, field)
		if field.Kind() == protoreflect.Fixed64Kind {
			value = fmt.Sprintf("%x", value)
		}
		seed, err := json.Marshal(map[protoreflect.Name]any{field.Name(): value})
		if err != nil {
			f.Fatal(err)
		}
		if refused := readCheck(seed, new(limiter.Request)); refused != nil && !slices.Contains(onlyInGRPC, field.Name()) {
			f.Errorf("%s is refused: %v", seed, refused)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var got limiter.Request
		if refused := readCheck(body, &got); refused != nil {
			if refused.Message == "" {
				t.Error("refused without a reason")
			}
			return // stricter about what is there twice, and names in another case
		}
		members := decodeAs[map[string]json.RawMessage](t, bytes.TrimPrefix(body, []byte(filetext.Mark)))
		if free := string(members["free"]) == "true"; got.Free != free { // gRPC has no such field
			t.Errorf("%q: free is %t, want %t", body, got.Free, free)
		}
		delete(members, "free")
		want := new(weirv1.CheckRequest)
		for name, text := range members {
			setField(t, want, protoreflect.Name(name), text)
		}
		if len(got.Attributes) > bounds.MaxAttributes && len(want.GetAttributes()) > bounds.MaxAttributes {
			got.Attributes, want.Attributes = nil, nil // the limiter refuses them, whichever were kept
		}
		slices.SortFunc(got.Attributes, func(a, b policy.Attribute) int { return strings.Compare(a.Key, b.Key) })
		checkfields.Compare(t, &got, want)
	})
}

func decodeAs[T any](t *testing.T, text []byte) (value T) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&value); err != nil || !json.Valid(text) {
		t.Fatalf("%q is taken, but is no %T for encoding/json: %v", text, value, err)
	}
	return value
}

// setField sets a field of a message to a value in JSON. It sorts attributes by their keys.
func setField(t *testing.T, m *weirv1.CheckRequest, name protoreflect.Name, text []byte) {
	field := m.ProtoReflect().Descriptor().Fields().ByName(name)
	set := func(value any) { m.ProtoReflect().Set(field, protoreflect.ValueOf(value)) }
	switch {
	case field == nil:
		t.Fatalf("the unknown field %q is taken", name)
	case string(text) == "null":
	case name == "attributes":
		values := decodeAs[strictjson.Scalars](t, text)
		for _, key := range slices.Sorted(maps.Keys(values)) {
			if values[key] != nil {
				m.Attributes = append(m.Attributes, &weirv1.Attribute{Key: key, Value: string(*values[key])})
			}
		}
	case name == "limit":
		l := decodeAs[struct {
			Name, Key, Algorithm, Anchor string
			Count, Period, Burst         float64
		}](t, text)
		if l.Anchor != "" && l.Algorithm == "fixed_window" { // a message has only the anchor
			l.Algorithm = ""
		}
		m.Limit = &weirv1.InlineLimit{
			Name: l.Name, Key: []byte(l.Key), Algorithm: weirv1.Algorithm(algorithmOf(l.Algorithm)),
			Count: uint64(l.Count), Period: l.Period, Burst: uint64(l.Burst), Anchor: l.Anchor,
		}
	case field.Kind() == protoreflect.Fixed64Kind:
		n, err := strconv.ParseUint(decodeAs[string](t, text), 16, 64)
		if err != nil {
			t.Fatalf("%s is taken as %s: %v", text, name, err)
		}
		set(n)
	case field.Kind() == protoreflect.Uint32Kind:
		n, err := strconv.ParseFloat(string(decodeAs[strictjson.Scalar](t, text)), 64)
		if err != nil || float64(uint32(n)) != n {
			t.Fatalf("%s is taken as %s, but is no whole number of 32 bits: %v", text, name, err)
		}
		set(uint32(n))
	default:
		set(decodeAs[any](t, text))
	}
}
