package httpsource_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/httpsource"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/base/bounds"
)

// read returns the attributes of a request from a trusted proxy; fields are names and values in turn.
func read(sources []httpsource.Source, fields ...string) (attributes []string, ambiguous string) {
	r := httptest.NewRequest(http.MethodGet, "http://own.example/", nil)
	r.RemoteAddr = "127.0.0.1:4711"
	for i := 0; i < len(fields); i += 2 {
		r.Header.Add(fields[i], fields[i+1])
	}
	cause := httpsource.Parsed{}.Read(r, httpattr.Request{Target: "/own"}, sources, httpattr.Loopback, func(name, value string) {
		attributes = append(attributes, name+"="+value)
	})
	return attributes, string(cause)
}

func TestRead(t *testing.T) {
	sources := []httpsource.Source{
		{Name: "key", Header: "A"}, {Name: "key", Header: "B"}, {Name: "host", Header: "H"}, {Name: "path", Header: "U"},
		{Name: "tenant", Header: "Host"},
	}
	if _, err := httpsource.Check(sources); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		fields []string
		want   string // without client_ip and tenant, or the cause of the refusal
	}{
		{nil, "path=/own"},
		{[]string{"A", "1"}, "path=/own key=1"},
		{[]string{"B", ""}, "path=/own"},
		{[]string{"U", ""}, "path=/own"},
		{[]string{"U", "/a//b?to=http://c/d"}, "path=/a/b"},
		{[]string{"U", "http://A.example:80/b?c"}, "path=/b host=a.example"},
		{[]string{"U", "http://a.example/b", "H", "H.example:80"}, "path=/b host=h.example"},
		{[]string{"A", "1", "B", "2"}, "the field B differs from another source of key"},
		{[]string{"A", "1", "A", "1"}, "the field A is repeated"},
		{[]string{"U", "/a", "U", "/b"}, "the field U is repeated"},
		{[]string{"U", "http://a.example?/b"}, "the field U has a URL with a ?, a # or an @ in its host"},
		{[]string{"U", "/%zz"}, string(urlpath.MalformedEscape)},
		{[]string{"U", `/a\b`}, string(urlpath.Backslash)},
		{[]string{"U", `http://a.example\b/c`}, string(urlpath.Backslash)},
		{[]string{"U", "//a/b"}, "path=/a/b weir.raw_path=//a/b"},
		{[]string{"U", "http://a.example//b/c"}, "path=/b/c host=a.example weir.raw_path=//b/c"},
		{[]string{"U", "http:///a/b"}, "path=/a/b weir.raw_path=///a/b"},
		{[]string{"U", "//favicon.ico?a/b"}, "path=/favicon.ico weir.raw_path=//favicon.ico"},
		{[]string{"U", "//a/"}, "path=/a/ weir.raw_path=//a/"},
		{[]string{"H", "a.example/b"}, "the host has a slash, a backslash, a ? or a #"},
		{[]string{"H", `a.example:80\b`}, "the host has a slash, a backslash, a ? or a #"},
	} {
		attributes, ambiguous := read(sources, c.fields...)
		got := strings.TrimPrefix(strings.Join(attributes, " "), "client_ip=127.0.0.1 ")
		if got = strings.Replace(got, " tenant=own.example", "", 1) + ambiguous; got != c.want {
			t.Errorf("%q: got %q, want %q", c.fields, got, c.want)
		}
	}
}

func TestConstantsAreTakenAsTheyAre(t *testing.T) {
	attributes, ambiguous := read([]httpsource.Source{{Name: "path", Value: "50%"}})
	if got, want := strings.Join(attributes, " ")+ambiguous, "client_ip=127.0.0.1 path=50%"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestClient(t *testing.T) {
	for _, c := range []struct{ field, value, want string }{
		{"X-Real-IP", "203.0.113.7", "203.0.113.7"},
		{"X-Real-IP", "192.0.2.1, 203.0.113.7:4711", "203.0.113.7"},
		{"X-Real-IP", "nobody", "127.0.0.1"},
		{"Forwarded", `for=192.0.2.1, proto=https;For="[2001:db8::7]:4711", for=127.0.0.9`, "2001:db8::7"},
		{"Forwarded", `for="192.0.2.1, for=203.0.113.7`, "203.0.113.7"},
		{"Forwarded", `for=192.0.2.1, proto=https`, "127.0.0.1"},
		{"Forwarded", `for=192.0.2.1, for=""`, "127.0.0.1"},
	} {
		got, _ := read([]httpsource.Source{{Name: "client_ip", Header: c.field}}, c.field, c.value, "X-Forwarded-For", "192.0.2.2")
		if got[0] != "client_ip="+c.want {
			t.Errorf("%s: %s: got %s, want %s", c.field, c.value, got[0], c.want)
		}
	}
}

// No field makes a value that a node would refuse.
func FuzzRead(f *testing.F) {
	for _, text := range []string{"", "\xff", "http://\xff/%ff", "/" + strings.Repeat("x", 3000), `for="[::1]"`} {
		f.Add(text)
	}
	sources := []httpsource.Source{
		{Name: "client_ip", Header: "Forwarded"}, {Name: "method", Header: "A"}, {Name: "path", Header: "B"}, {Name: "key", Header: "A"},
	}
	f.Fuzz(func(t *testing.T, text string) {
		attributes, _ := read(sources, "Forwarded", text, "A", text, "B", text)
		for _, a := range attributes {
			if _, value, _ := strings.Cut(a, "="); value == "" || len(value) > bounds.MaxValue || !utf8.ValidString(value) {
				t.Errorf("%q makes the attribute %q", text, a)
			}
		}
	})
}
