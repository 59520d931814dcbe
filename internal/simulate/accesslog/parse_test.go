package accesslog

import (
	"maps"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// shown writes what a record says of its request.
func shown(r *Record) string {
	var b strings.Builder
	for name, value := range r.Attributes() {
		b.WriteString(" " + name + "=" + value)
	}
	return strings.TrimPrefix(b.String(), " ")
}

func TestParseCommon(t *testing.T) {
	const stamp = "[17/May/2015:10:05:03 +0200]"
	for _, c := range []struct{ name, line, want, flaw string }{
		{"combined", `83.149.9.216 - - ` + stamp + ` "GET /a/b.png?x=1 HTTP/1.1" 200 203023 "http://example.com/" "Mozilla/5.0 (X11)"`,
			"client_ip=83.149.9.216 method=GET path=/a/b.png status=200 user_agent=Mozilla/5.0 (X11) referer=http://example.com/", ""},
		{"common", `10.0.0.1 - frank ` + stamp + ` "POST / HTTP/1.0" 201 -`, "client_ip=10.0.0.1 method=POST path=/ status=201 user=frank", ""},
		{"user with a blank", `2001:DB8::1 - john doe ` + stamp + ` "HEAD /x HTTP/2.0" 304 0 "-" "-"`, "client_ip=2001:db8::1 method=HEAD path=/x status=304 user=john doe", ""},
		{"host name", `host.example - - ` + stamp + ` "GET /x HTTP/1.1" 200 1 "-" "curl"`, "method=GET path=/x status=200 user_agent=curl", ""},
		{"address as user", `host.example - 203.0.113.9 ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "method=GET path=/x status=200 user=203.0.113.9", ""},
		{"time as user", `203.0.113.7 - [17/May/2001:10:05:03 +0200] ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200 user=[17/May/2001:10:05:03 +0200]", ""},
		{"port", `203.0.113.7:4711 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200", ""},
		{"IPv6 and port", `[2001:DB8::7]:4711 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=2001:db8::7 method=GET path=/x status=200", ""},
		{"virtual host", `Shop.example:443 203.0.113.7 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x host=shop.example status=200", ""},
		{"virtual host that is an address", `192.0.2.1:80 203.0.113.7 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200", ""},
		{"syslog", `May 17 10:05:03 192.0.2.1 nginx[17]: 203.0.113.7 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200", ""},
		{"newer syslog", `<190>1 2015-05-17T10:05:03Z web1 nginx 17 - - 203.0.113.7 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200", ""},
		{"list first", `198.51.100.1, 203.0.113.7, 10.0.0.1 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200", ""},
		{"quoted list first", `"203.0.113.7, 10.0.0.1" - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200", ""},
		{"no list first", `- 203.0.113.7 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/x status=200", ""},
		{"list last", `10.0.0.5 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1 "-" "curl" "198.51.100.1, 203.0.113.7"`, "client_ip=203.0.113.7 method=GET path=/x status=200 user_agent=curl", ""},
		{"list last of no proxy", `203.0.113.7 - - ` + stamp + ` "GET /x HTTP/1.1" 200 1 "-" "curl" "198.51.100.1"`, "client_ip=203.0.113.7 method=GET path=/x status=200 user_agent=curl", ""},
		{"no client", `- - - ` + stamp + ` "GET /x HTTP/1.1" 200 1`, "method=GET path=/x status=200", ""},
		{"escapes", `::1 - - ` + stamp + ` "GET /\"q\" HTTP/1.1" 200 1 "a\\b" "say \"hi\"\t\x41"`, `client_ip=::1 method=GET path=/"q" status=200 user_agent=say "hi"` + "\t" + `A referer=a\b`, ""},
		{"not UTF-8", `::1 - - ` + stamp + ` "GET / HTTP/1.1" 200 1 "-" "\xff"`, "client_ip=::1 method=GET path=/ status=200 user_agent=" + httpattr.Value("\xff"), ""},
		{"no request", `::1 - - ` + stamp + ` "-" 408 0 "-" "-"`, "client_ip=::1 status=408", ""},
		{"no request, without quotes", `::1 - - ` + stamp + ` - 408 0 - -`, "client_ip=::1 status=408", ""},
		{"empty request", `::1 - - ` + stamp + ` "" 400 0`, "client_ip=::1 status=400", ""},
		{"TLS on a plain port", `::1 - - ` + stamp + ` "\x16\x03\x01\x00" 400 226 "-" "-"`, "client_ip=::1 status=400", ""},
		{"blank in the target", `::1 - - ` + stamp + ` "GET /a b HTTP/1.1" 404 1`, "client_ip=::1 method=GET path=/a b status=404", ""},
		{"HTTP/0.9", `::1 - - ` + stamp + ` "GET /old" 200 1`, "client_ip=::1 method=GET path=/old status=200", ""},
		{"whole URL", `::1 - - ` + stamp + ` "GET http://h.example:80/p?q HTTP/1.1" 200 1`, "client_ip=::1 method=GET path=/p host=h.example status=200", ""},
		{"asterisk", `::1 - - ` + stamp + ` "OPTIONS * HTTP/1.1" 200 -`, "client_ip=::1 method=OPTIONS path=* status=200", ""},
		{"tunnel", `::1 - - ` + stamp + ` "CONNECT h.example:443 HTTP/1.1" 405 0`, "client_ip=::1 method=CONNECT status=405", ""},
		{"status not known", `::1 - - ` + stamp + ` "GET / HTTP/1.1" - -`, "client_ip=::1 method=GET path=/", ""},
		{"no size", `::1 - - ` + stamp + ` "GET / HTTP/1.1" 200 "ref" "ua"`, "client_ip=::1 method=GET path=/ status=200 user_agent=ua referer=ref", ""},
		{"time taken before the referer", `::1 - - ` + stamp + ` "GET / HTTP/1.1" 200 12 0.003 "-" "ua"`, "client_ip=::1 method=GET path=/ status=200 user_agent=ua", ""},
		{"no quotes around what is blank", `::1 - - ` + stamp + ` "GET / HTTP/1.1" 200 12 - "ua"`, "client_ip=::1 method=GET path=/ status=200 user_agent=ua", ""},
		{"ends early", `::1 - - ` + stamp + ` "GET / HTTP/1.1"`, "client_ip=::1 method=GET path=/", ""},
		{"odd status", `::1 - - ` + stamp + ` "GET / HTTP/1.1" 2000 1`, "client_ip=::1 method=GET path=/", `status: "2000" is not three digits`},
		{"cut off in the referer", `::1 - - ` + stamp + ` "GET / HTTP/1.1" 200 1 "ref`, "client_ip=::1 method=GET path=/ status=200", "referer: no quote that closes it: the line was cut off"},
		{"cut off in the user agent", `::1 - - ` + stamp + ` "GET / HTTP/1.1" 200 1 "-" "ua\"`, "client_ip=::1 method=GET path=/ status=200", "user agent: no quote that closes it: the line was cut off"},
		{"cut off after the path", `::1 - - ` + stamp + ` "GET /x HTTP/1.`, "client_ip=::1 method=GET path=/x", "status: the line was cut off"},
	} {
		got, err := new(Format).parseLine(c.line)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if s := shown(&got); s != c.want || got.Flaw != c.flaw || !got.Seconds || got.Text != c.line {
			t.Errorf("%s: got  %s, flaw %q\nwant %s, flaw %q", c.name, s, got.Flaw, c.want, c.flaw)
		}
		if want := time.Date(2015, time.May, 17, 8, 5, 3, 0, time.UTC); !got.Time.Equal(want) {
			t.Errorf("%s: time %v, want %v", c.name, got.Time, want)
		}
	}
}

func TestClientSource(t *testing.T) {
	const line = ` - - [17/May/2015:10:05:03 +0200] "GET / HTTP/1.1" 200 1 "-" "curl" "198.51.100.1, 203.0.113.7"`
	var cdn httpattr.Proxies
	if err := cdn.UnmarshalText([]byte("192.0.2.0/24")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		peer            string
		format          Format
		client          string
		behind, doubted bool
	}{
		{"10.0.0.5", Format{}, "203.0.113.7", true, false},
		{"10.0.0.5", Format{Client: ClientPeer}, "10.0.0.5", false, false},
		{"192.0.2.1", Format{}, "192.0.2.1", false, true},
		{"192.0.2.1", Format{Proxies: cdn}, "203.0.113.7", true, false},
		{"192.0.2.1", Format{Client: ClientForwarded}, "203.0.113.7", true, false},
		{"10.0.0.5", Format{Proxies: cdn}, "10.0.0.5", false, true},
	} {
		r, err := c.format.parseLine(c.peer + line)
		if err != nil || r.Request.Client.String() != c.client || r.Behind != c.behind || r.Doubted != c.doubted {
			t.Errorf("%s, %+v: client %v, behind %v, doubted %v, error %v; want %s, %v, %v",
				c.peer, c.format, r.Request.Client, r.Behind, r.Doubted, err, c.client, c.behind, c.doubted)
		}
	}
}

func TestParseOtherFormats(t *testing.T) {
	at := time.Date(2026, time.March, 4, 10, 0, 4, 0, time.UTC)
	fields := Format{Fields: map[string]string{"client_ip": "who.addr", "time": "at", "path": "url", "api_key": "key", "plan": "who.plan"}}
	for _, c := range []struct {
		name    string
		format  Format
		line    string
		want    string
		time    time.Duration // after at
		seconds bool
	}{
		{"Caddy", Format{}, `{"level":"info","ts":1772618404.25,"logger":"http.log.access","msg":"handled request","request":{"remote_ip":"10.0.0.5","client_ip":"203.0.113.7","proto":"HTTP/2.0","method":"GET","host":"shop.example","uri":"/a?x=1","headers":{"User-Agent":["curl/8"],"X-Forwarded-For":["192.0.2.1"]}},"status":200}`,
			"client_ip=203.0.113.7 method=GET path=/a host=shop.example status=200 user_agent=curl/8", 250 * time.Millisecond, false},
		{"nginx", Format{}, `{"time_local":"04/Mar/2026:10:00:04 +0000","remote_addr":"10.0.0.5","http_x_forwarded_for":"203.0.113.7","request":"GET /a HTTP/1.1","status":"200","http_user_agent":"cu\x22rl","http_referer":"-"}`,
			`client_ip=203.0.113.7 method=GET path=/a status=200 user_agent=cu"rl`, 0, true},
		{"Traefik", Format{}, `{"ClientHost":"203.0.113.7","DownstreamStatus":404,"RequestHost":"shop.example","RequestMethod":"GET","RequestPath":"/a?x","StartUTC":"2026-03-04T10:00:04.5Z","request_User-Agent":"curl/8","time":"2026-03-04T10:00:09Z"}`,
			"client_ip=203.0.113.7 method=GET path=/a host=shop.example status=404 user_agent=curl/8", 500 * time.Millisecond, false},
		{"own fields", fields, `{"at":1772618404250,"who":{"addr":"203.0.113.7","plan":"gold"},"url":"/a","key":"k1"}`,
			"client_ip=203.0.113.7 path=/a api_key=k1 plan=gold", 250 * time.Millisecond, false},
		{"no method", Format{}, `{"ts":1772618404,"remote_addr":"203.0.113.7","method":"\u0016\u0003","uri":"/a"}`, "client_ip=203.0.113.7 path=/a", 0, true},
		{"after what a collector wrote", Format{}, `web-1  | {"ts":1772618404,"remote_addr":"203.0.113.7","method":"GET","uri":"/a"}`, "client_ip=203.0.113.7 method=GET path=/a", 0, true},
		{"load balancer", Format{}, `h2 2026-03-04T10:00:06.123456Z app/site/0123456789abcdef 203.0.113.7:50814 10.0.1.9:80 0.000 0.001 0.000 200 200 34 366 "GET https://shop.example:443/a?x=1 HTTP/2.0" "curl/8" - - - "-" "-" "-" 0 2026-03-04T10:00:04.120000Z "forward" "-" "-" "-" "-" "-" "-"`,
			"client_ip=203.0.113.7 method=GET path=/a host=shop.example status=200 user_agent=curl/8", 120 * time.Millisecond, false},
		{"fraction", Format{}, `203.0.113.7 - - [04/Mar/2026:10:00:04.250 +0000] "GET /a HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/a status=200", 250 * time.Millisecond, false},
		{"no zone", Format{}, `203.0.113.7 - - [04/Mar/2026:10:00:04] "GET /a HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/a status=200", 0, true},
		{"ISO 8601", Format{}, `203.0.113.7 - - [2026-03-04T11:00:04+01:00] "GET /a HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/a status=200", 0, true},
		{"nginx $msec", Format{}, `203.0.113.7 - - [1772618404.250] "GET /a HTTP/1.1" 200 1`, "client_ip=203.0.113.7 method=GET path=/a status=200", 250 * time.Millisecond, false},
	} {
		got, err := c.format.parseLine(c.line)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if s := shown(&got); s != c.want || !got.Time.Equal(at.Add(c.time)) || got.Seconds != c.seconds {
			t.Errorf("%s: got  %s at %v, whole seconds %v\nwant %s at %v, %v", c.name, s, got.Time, got.Seconds, c.want, at.Add(c.time), c.seconds)
		}
	}
}

func TestParseMalformed(t *testing.T) {
	for _, c := range []struct{ line, reason string }{
		{"", "time: no ["},
		{"word", "time: no ["},
		{"h - - 17/May/2015:10:05:03 +0000 x", "time: no ["},
		{"h - - [17/May/2015:10:05:03 +0000", "time: no ]"},
		{`h - - [17/Mai/2015:10:05:03 +0000] "GET / HTTP/1.1" 200 1`, `time: "17/Mai/`},
		{`h - - [31/Feb/2015:10:05:03 +0000] "GET / HTTP/1.1" 200 1`, "time: "},
		{`h - - [00/Mar/2015:10:05:60 +0000] "GET / HTTP/1.1" 200 1`, "time: "},
		{`h - - [17/May/2015:24:05:03 +0000] "GET / HTTP/1.1" 200 1`, "time: "},
		{`h - - [17/May/2015:10:05:03 *0000] "GET / HTTP/1.1" 200 1`, "time: "},
		{`h - - [17/May/2015:10:05:03 +0000] GET / HTTP/1.1 200 1`, "request: no quote that opens"},
		{`h - - [17/May/2015:10:05:03 +0000] "GET /par`, "request: no quote that closes"},
		{`{"ts":1772618404,"msg":"serving initial configuration"}`, "request: no field"},
		{`{"msg":"x"}`, "time: none of the fields"},
		{`{"ts":"yesterday","method":"GET"}`, `time: "yesterday"`},
		{`{"ts":1772618404,`, "json: "},
		{`h2 2026-03-04T10:00:06Z app/site/0 203.0.113.7:1 -`, "request: the line has 5 fields"},
	} {
		_, err := new(Format).parseLine(c.line)
		if err == nil || !strings.HasPrefix(err.Error(), c.reason) {
			t.Errorf("%s\nerror %v, want one that begins with %q", c.line, err, c.reason)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`83.149.9.216 - - [17/May/2015:10:05:03 +0000] "GET /a?b HTTP/1.1" 200 203023 "http://example.com/" "Mozilla/5.0"`)
	f.Add(`::1 - "x y" [29/Feb/2016:23:59:60 -0930] "GET /\"q\" \xe4 HTTP/1.1" 200 - "\\" "\x00" "::2"`)
	f.Add(`- - - [01/Jan/0000:00:00:00 +2359] "" - -`)
	f.Add(`{"ts":1772618404.1,"request":{"client_ip":"::1","method":"GET","uri":"/a\u0000","headers":{"Referer":["a",1]}},"status":200}`)
	f.Add(`h2 2026-03-04T10:00:06Z a ::1 - - - - 200 - - - "GET https://a:1/ HTTP/2.0" "x"`)
	f.Fuzz(func(t *testing.T, line string) {
		rec, err := new(Format).parseLine(line)
		if err != nil {
			return
		}
		for name, value := range rec.Attributes() {
			if value == "" || len(value) > httpattr.MaxValue || !utf8.ValidString(value) {
				t.Errorf("attribute %s = %q is not one that a check accepts", name, value)
			}
		}
		if rec.Request.Method == "" || strings.TrimSpace(rec.Request.Target) != rec.Request.Target || rec.Time.Year() > 9999 || rec.Time.Year() < 0 {
			return // the combined format has no place for it
		}
		again, err := new(Format).parseLine(rec.combinedLine())
		if err != nil {
			t.Fatalf("%q was written as %q: %v", line, rec.combinedLine(), err)
		}
		if !again.Time.Equal(rec.Time.Truncate(time.Second)) {
			t.Errorf("time %v came back as %v", rec.Time, again.Time)
		}
		before, after := maps.Collect(rec.Attributes()), maps.Collect(again.Attributes())
		delete(before, httpattr.NameHost)
		delete(after, httpattr.NameHost)
		if !maps.Equal(before, after) {
			t.Errorf("%v\ncame back as %v", before, after)
		}
	})
}

func TestAServersAddressIsNotTheClient(t *testing.T) {
	const line = `10.0.0.5 - - [17/May/2015:10:05:03 +0200] "GET / HTTP/1.1" 200 1 "-" "curl" `
	for _, end := range []string{`"203.0.113.7:8080"`, `"10.0.0.9"`, `"127.0.0.1:9000"`, `0.003 "203.0.113.7"`} {
		if r, err := new(Format).parseLine(line + end); r.Request.Client.String() != "10.0.0.5" || r.Behind || !r.Unsure {
			t.Errorf("%s: got %+v, %v; want the peer, and Unsure", end, r, err)
		}
		if r, err := (&Format{Client: ClientForwarded}).parseLine(line + end); !r.Behind || r.Unsure {
			t.Errorf("%s as forwarded: got %+v, %v; want the field", end, r, err)
		}
	}
}
