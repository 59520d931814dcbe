package httpapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/file/strictjson"
	"github.com/weir-io/weir/limiter"
)

// A check is read as encoding/json decodes it into a struct, or refused.
func FuzzCheckJSON(f *testing.F) {
	for _, seed := range []string{
		`{"domain":"shop-api","attributes":{"client":"acme","method":"GET","path":"/v1/orders/7"},"hits":1,"peek":false}`,
		`{}`, ` { "domain" : "\u00e4\ud83d\ude00\n\"" } `, `{"hits":4294967295}`, `{"hits":4294967296}`, `{"hits":-1}`, `{"hits":1e2}`, `{"hits":01}`,
		`{"domain":"a","domain":"b"}`, `{"attributes":{"a":"1","a":"2"}}`, `{"unknown":1}`, `{"domain":null}`, `{"peek":tru}`, `{"domain":"\ud800"}`, `{}{}`, `[`,
		`{"attributes":{"a":1.50,"b":null,"c":false,"d":-0},"hits":"7"}`, `{"attributes":[],"limit":null}`, `{"attributes":{"a":1.}}`,
		`{"report":true,"refund":true}`, `{"reserve":true,"limit":{"name":"a","key":"k","algorithm":"token_bucket","count":30,"period":1.5e1,"burst":15}}`,
		`{"limit":{"algorithm":"sliding_log","count":1.5}}`, `{"limit":{"count":01}}`, `{"limit":{"period":-0}}`, `{"limit":[]}`, "{\"domain\":\"\x01\"}",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var got limiter.Request
		refused := readCheck(body, &got)

		var theirs struct {
			Domain     string             `json:"domain"`
			Attributes strictjson.Scalars `json:"attributes"`
			Hits       *strictjson.Scalar `json:"hits"`
			Peek       bool               `json:"peek"`
			Report     bool               `json:"report"`
			Refund     bool               `json:"refund"`
			Reserve    bool               `json:"reserve"`
			Limit      *struct {
				Name      string  `json:"name"`
				Key       string  `json:"key"`
				Algorithm string  `json:"algorithm"`
				Count     float64 `json:"count"`
				Period    float64 `json:"period"`
				Burst     float64 `json:"burst"`
			} `json:"limit"`
		}
		d := json.NewDecoder(bytes.NewReader(body))
		d.DisallowUnknownFields()
		err := d.Decode(&theirs)
		if refused != nil {
			if refused.Message == "" {
				t.Error("refused without a reason")
			}
			return // stricter about what is there twice, and names in another case
		}
		if err != nil || d.More() {
			t.Fatalf("%q is taken; encoding/json says %v", body, err)
		}
		maps.DeleteFunc(theirs.Attributes, func(_ string, value *strictjson.Scalar) bool { return value == nil })
		var hits int64
		if theirs.Hits != nil {
			hits, _ = strconv.ParseInt(string(*theirs.Hits), 10, 64)
		}
		if got.Domain != theirs.Domain || got.Hits != hits || got.Peek != theirs.Peek || len(got.Attributes) != len(theirs.Attributes) {
			t.Fatalf("%q is read as %+v, by encoding/json as %+v", body, got, theirs)
		}
		if got.Reserve != theirs.Reserve || got.Err == nil && (got.Intent == bucket.Report) != theirs.Report || (got.Inline != nil) != (theirs.Limit != nil) {
			t.Fatalf("%q is read as %+v, by encoding/json as %+v", body, got, theirs)
		}
		if l := theirs.Limit; l != nil {
			limit, err := limiter.InlineLimit(algorithmOf(l.Algorithm), uint64(l.Count), l.Period, uint64(l.Burst))
			if want := (limiter.Inline{Name: l.Name, Key: l.Key, Limit: limit}); err != nil || *got.Inline != want {
				t.Errorf("%q is read as %+v, by encoding/json as %+v (%v)", body, got.Inline, want, err)
			}
		}
		for _, a := range got.Attributes {
			if v, ok := theirs.Attributes[a.Key]; !ok || string(*v) != a.Value {
				t.Errorf("%q: attribute %q is %q, but not by encoding/json", body, a.Key, a.Value)
			}
		}
	})
}

func TestRequestsOfABatchKeepTheirAttributes(t *testing.T) {
	var x exchange
	for _, size := range []int{300, 7, 900} {
		requests := make([]string, size)
		for i := range requests {
			pairs := make([]string, i%(bounds.MaxAttributes+2))
			for j := range pairs {
				pairs[j] = fmt.Sprintf(`"a%d":"%d of %d"`, j, i, size)
			}
			requests[i] = `{"attributes":{` + strings.Join(pairs, ",") + "}}"
		}
		x.batch.Reset()
		if err := readBatch([]byte(`{"requests":[`+strings.Join(requests, ",")+"]}"), &x); err != nil {
			t.Fatal(err)
		}
		for i, want := range requests {
			var pairs []string
			for _, a := range x.batch.Requests[i].Attributes {
				pairs = append(pairs, fmt.Sprintf("%q:%q", a.Key, a.Value))
			}
			if got := `{"attributes":{` + strings.Join(pairs, ",") + "}}"; got != want {
				t.Fatalf("request %d of %d: got %s, want %s", i, size, got, want)
			}
		}
	}
}
