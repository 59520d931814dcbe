package accesslog_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/accesslog"
)

// This is the example of release 0215ba2, with a Format for NewReader.
func ExampleNewOrderer() {
	text := `10.0.0.2 - - [17/May/2015:10:05:04 +0000] "GET /b?page=2 HTTP/1.1" 200 12 "-" "curl/8"
this line is not one of an access log
10.0.0.1 - - [17/May/2015:10:05:03 +0000] "GET /a HTTP/1.1" 404 0
`
	r := accesslog.NewReader(strings.NewReader(text), accesslog.Format{})
	records, err := accesslog.All(accesslog.NewOrderer(r, accesslog.Window))
	if err != nil {
		fmt.Println(err)
	}
	for _, rec := range records {
		fmt.Print(rec.Time.Format("15:04:05"))
		for name, value := range rec.Attributes() {
			fmt.Printf(" %s=%s", name, value)
		}
		fmt.Println()
	}
	for _, p := range r.Problems() {
		fmt.Println(p)
	}
	// Output:
	// 10:05:03 client_ip=10.0.0.1 method=GET path=/a status=404
	// 10:05:04 client_ip=10.0.0.2 method=GET path=/b status=200 user_agent=curl/8
	// line 2: time: no [ that opens it
}

func TestDeprecatedOrdererKeepsLateRecords(t *testing.T) {
	var text strings.Builder
	for _, second := range []int{2, 1, 3, 4, 0} {
		fmt.Fprintf(&text, "10.0.0.1 - - [17/May/2015:10:05:0%d +0000] \"GET / HTTP/1.1\" 200 0\n", second)
	}
	text.WriteString("\n" + strings.Repeat("x", accesslog.MaxLine+1) + "\n")
	r := accesslog.NewReader(strings.NewReader(text.String()), accesslog.Format{})
	o := accesslog.NewOrderer(r, 1)
	records, err := accesslog.All(o)
	var got []int
	for _, rec := range records {
		got = append(got, rec.Time.Second())
	}
	if want := []int{1, 2, 3, 0, 4}; err != nil || !slices.Equal(got, want) || o.Late() != 1 {
		t.Errorf("seconds = %v, %v with %d late, want %v with 1", got, err, o.Late(), want)
	}
	if r.Lines() != 7 || r.Malformed() != 1 {
		t.Errorf("%d lines, %d malformed, want 7 and 1", r.Lines(), r.Malformed())
	}
}

// The results are those of release 0215ba2.
func TestDeprecatedParseAndCombined(t *testing.T) {
	const at = " - - [17/May/2015:10:05:03 +0200] "
	for _, c := range []struct{ line, want string }{
		{`10.0.0.1` + at + `"GET /a%20b?key=1 HTTP/1.0" 200 12 "-" "a \"b\""`, `10.0.0.1` + at + `"GET /a%20b HTTP/1.1" 200 - "-" "a \"b\""`},
		{`10.0.0.1` + at + `"GET / HTTP/1.1" 200 1 "-" "-" "192.0.2.7"`, `10.0.0.1` + at + `"GET / HTTP/1.1" 200 - "-" "-"`},
		{`10.0.0.1` + at + `"GET / HTTP/1.1" 200 1 "-" "ua" 0.003 "x`, `10.0.0.1` + at + `"GET / HTTP/1.1" 200 - "-" "ua"`},
		{`pc.example` + at + `"GET http://shop.example/a#b HTTP/1.1" 404 -`, `pc.example` + at + `"GET /a HTTP/1.1" 404 - "-" "-"`},
		{`::1` + at + `"CONNECT shop.example:443 HTTP/1.1" 200 0`, `::1` + at + `"CONNECT  HTTP/1.1" 200 - "-" "-"`},
		{`-` + at + `"\x16\x03" 400 0`, `-` + at + `"-" 400 - "-" "-"`},
		{`10.0.0.1` + at + `"GET / HTTP/1.1" 20 0`, `status: "20" is not three digits`},
		{`10.0.0.1` + at + `"GET / HTTP/1.1" 200 0 "-" "cu`, `user agent: no quote that closes it: the line was cut off`},
		{`no log`, `time: no [ that opens it`},
	} {
		rec, err := accesslog.Parse(c.line)
		got := rec.Combined()
		if err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("%s\n got %s\nwant %s", c.line, got, c.want)
		}
	}
}
