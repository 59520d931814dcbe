package render

import (
	"encoding/csv"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestJSON(t *testing.T) {
	for _, c := range []struct {
		in   proto.Message
		want string
	}{
		{&weirv1.GetTopKeysResponse{}, `{"nodes":[],"missing":[],"looked_at":0,"keys":[],"gaps":[]}`},
		{&weirv1.GetUsageResponse{LookedAt: math.NaN()}, `{"nodes":[],"missing":[],"looked_at":null,"rows":[],"distinct":0,"gaps":[]}`},
		{&weirv1.ViolationEvent{Event: "dropped", Dropped: 1 << 60}, `{"id":"","event":"dropped","dropped":1152921504606846976}`},
		{
			&weirv1.Incident{Checks: 7},
			`{"id":"","kind":"","severity":"","subjects":[],"target":{},"checks":7,"confidence":0,"evidence":[],"proposal":null,"domain":"","state":""}`,
		},
		{
			&weirv1.TopKey{Key: map[string]string{"user": "<b>\n{", "ip": "1"}, Checks: 7},
			`{"domain":"","policy":"","key":{"ip":"1","user":"\u003cb\u003e\n{"},"checks":7,"denied":0,"error":0,"mode":"","customer":""}`,
		},
		{
			&weirv1.CheckCounts{Time: timestamppb.New(time.Unix(60, 5e8)), P50: 0.25},
			`{"time":"1970-01-01T00:01:00.5Z","checks":0,"allowed":0,"denied":0,"errors":0,"degraded":0,"shadow_denied":0,"p50":0.25,"p99":0}`,
		},
	} {
		if got := string(JSON(c.in)); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestEveryByteIsEscapedAsEncodingJSONDoes(t *testing.T) {
	for c := range 256 {
		text := string([]byte{'a', byte(c), 'z'})
		want, err := json.Marshal(text)
		if got := appendText(nil, text); err != nil || string(got) != string(want) {
			t.Errorf("%q: got %s, want %s, %v", text, got, want, err)
		}
	}
}

func TestValuesStayTextInCSV(t *testing.T) {
	for value, want := range map[string]string{
		"ann":          "ann",
		`a,"b"`:        `a,"b"`,
		"=cmd()":       "'=cmd()",
		" +1":          "' +1",
		"-1":           "'-1",
		"@SUM(A1)":     "'@SUM(A1)",
		"a;=cmd()":     "a;'=cmd()",
		`a;"=cmd()"`:   `a;'"=cmd()"`,
		"\t=cmd()":     `\t=cmd()`,
		"a\r\n=cmd()":  `a\r\n=cmd()`,
		"\x1b[2Jclear": `\x1b[2Jclear`,
	} {
		var b strings.Builder
		if err := UsageCSV(&b, &weirv1.GetUsageResponse{Rows: []*weirv1.UsageRow{{Value: value, Checks: 3, Denied: 2, Error: 1}}}); err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(strings.NewReader(b.String())).ReadAll()
		if err != nil || len(rows) != 2 || !slices.Equal(rows[1], []string{want, "3", "2", "1"}) {
			t.Errorf("%q: got %q, %v; want the value %q", value, rows, err, want)
		}
	}
}

func TestFigure(t *testing.T) {
	for v, want := range map[float64]string{0: "0", 0.95: "0.95", 0.00012345: "0.000123", 12.345: "12.3", 400: "400", 1234567.8: "1,234,568"} {
		if got := Figure(v); got != want {
			t.Errorf("Figure(%v) = %s, want %s", v, got, want)
		}
	}
}
