package httpattr_test

import (
	"net/netip"
	"net/url"
	"path"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

func TestPath(t *testing.T) {
	const hash = "sha256:" // followed by 64 digits, cut off below
	long := strings.Repeat("x", 3000)
	for _, c := range []struct {
		target, path string
		plain        bool
	}{
		{"/v1/orders/7", "/v1/orders/7", true},
		{"/v1/orders/7?page=2&x=/../a", "/v1/orders/7", true},
		{"/v1/orders?a#top", "/v1/orders", true},
		{"http:/few/1", "/few/1", true},
		{"x:/few/http://h/1", "/few/http:/h/1", true},
		{"http:///few/1", "/few/1", true},
		{"[::1]:443", "", true},
		{"/v1/%6frders/%37", "/v1/orders/7", true},
		{"/v1/%6Frders/7", "/v1/orders/7", true},
		{"/v1/%256frders/7", "/v1/%6frders/7", true}, // once
		{"//v1///orders/7", "/v1/orders/7", true},
		{"/v1/orders/", "/v1/orders/", true},
		{"/.well-known/..x/...", "/.well-known/..x/...", true},
		{"/", "/", true},
		{"http://shop.example/v1/orders?x", "/v1/orders", true},
		{"http://shop.example?x", "/", true},
		{"*", "*", true},
		{"shop.example:443", "", true},
		{"", "", true},
		{"/v1/orders%2F7", "/v1/orders/7", true},
		{"/caf%C3%A9", "/café", true},
		{"/v1;x/orders;v=1", "/v1;x/orders;v=1", true},

		{"/v1/./orders/7", "/v1/orders/7", false},
		{"/x/../v1/orders/7", "/v1/orders/7", false},
		{"/../../v1/orders/7", "/v1/orders/7", false},
		{"/v1/orders/7/..", "/v1/orders/", false},
		{"/v1/orders/.", "/v1/orders/", false},
		{"/..", "/", false},
		{"/v1/orders%2F..%2Fadmin", "/v1/admin", false},
		{"/v1/orders#top", "/v1/orders", false},
		{"/x#/../few/1", "/x", false},
		{"/a%2fb/../few/1", "/a/few/1", false},
		{"http:few/1", "", false},
		{"x:few://h/1", "", false},
		{"few/1", "", false},
		{"few/1:80", "", false},
		{"shop.example:443/few", "", false},
		{"?x", "", false},
		{"/v1/%2e%2e/admin", "/admin", false},
		{"/v1/100%/x", "/v1/100%/x", false},
		{"/v1/%zz%6f%6", "/v1/%zzo%6", false},
		{"/v1;%ff/%ff;x", "/v1;" + hash + "/" + hash + ";x", false},
		{"/" + long[:75] + ";" + long[:2000], "/" + long[:75] + ";" + hash, false},
		{"/v1/%ff/7", "/v1/" + hash + "/7", false},
		{"/v1/" + long + "/items", "/v1/" + hash + "/items", false},
		{"/v1" + strings.Repeat("/"+long[:1100], 2) + "/items", "/v1/" + hash + "/" + hash + "/items", false},
		{"/v1/" + strings.Repeat("0123456/", 400) + "items", "/v1/" + strings.Repeat("0123456/", 123) + hash + strings.Repeat("/0123456", 122) + "/items", false},
	} {
		got, plain := httpattr.Path(c.target)
		if cut := withoutDigits(got); cut != c.path || plain != c.plain {
			t.Errorf("Path(%.60q) = %.80q, %v, want %.80q, %v", c.target, cut, plain, c.path, c.plain)
		}
	}
}

// withoutDigits cuts the digits of hashes away.
func withoutDigits(s string) string {
	const mark = "sha256:"
	for from := 0; ; {
		i := strings.Index(s[from:], mark)
		if i < 0 {
			return s
		}
		from += i + len(mark)
		s = s[:from] + s[min(from+64, len(s)):]
	}
}

func TestClient(t *testing.T) {
	var trusted httpattr.Proxies
	if err := trusted.UnmarshalText([]byte("loopback, 10.0.0.0/8, 2001:db8:1::/48")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		peer, fields, client string // fields with ; between them
	}{
		{"203.0.113.7:4711", "", "203.0.113.7"},
		{"203.0.113.7:4711", "198.51.100.1", "203.0.113.7"}, // not a proxy: it may write what it likes
		{"10.0.0.1:80", "203.0.113.7", "203.0.113.7"},
		{"10.0.0.1:80", "198.51.100.1, 203.0.113.7", "203.0.113.7"}, // the client wrote the first
		{"10.0.0.1:80", "198.51.100.1;203.0.113.7", "203.0.113.7"},
		{"10.0.0.1:80", "198.51.100.1, 203.0.113.7, 10.2.2.2,127.0.0.1", "203.0.113.7"},
		{"10.0.0.1:80", "10.0.0.9", "10.0.0.9"}, // all trusted: the first of them
		{"10.0.0.1:80", "203.0.113.7, unknown", "10.0.0.1"},
		{"10.0.0.1:80", "203.0.113.7, , ", "203.0.113.7"},
		{"10.0.0.1:80", "203.0.113.7:50814", "203.0.113.7"},
		{"[::ffff:10.0.0.1]:80", "[2001:DB8::7]:50814", "2001:db8::7"},
		{"[2001:db8:1::5]:80", "2001:db8::7", "2001:db8::7"},
		{"@", "203.0.113.7", "203.0.113.7"}, // a unix socket
		{"", "", "127.0.0.1"},
	} {
		var fields []string
		if c.fields != "" {
			fields = strings.Split(c.fields, ";")
		}
		if got := httpattr.Client(httpattr.Peer(c.peer), fields, trusted); got.String() != c.client {
			t.Errorf("Client(%q, %q) = %v, want %s", c.peer, fields, got, c.client)
		}
	}
	if got := httpattr.Client(httpattr.Peer("127.0.0.1:1"), []string{"203.0.113.7"}, nil); got.String() != "127.0.0.1" {
		t.Errorf("with no trusted proxy the client is %v, want the peer", got)
	}
}

func TestProxies(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"", ""},
		{" 203.0.113.9 ,10.1.2.3/8", "203.0.113.9/32,10.0.0.0/8"},
		{"loopback", "127.0.0.0/8,::1/128"},
		{"::ffff:10.0.0.0/104,::ffff:192.0.2.1", "10.0.0.0/8,192.0.2.1/32"},
	} {
		var p httpattr.Proxies
		err := p.UnmarshalText([]byte(c.text))
		if got, _ := p.MarshalText(); string(got) != c.want || err != nil {
			t.Errorf("%q is %s, %v, want %s", c.text, got, err, c.want)
		}
	}
	var p httpattr.Proxies
	if err := p.UnmarshalText([]byte("loopback, proxy.example")); err == nil || !strings.Contains(err.Error(), `"proxy.example"`) {
		t.Errorf("got %v, want an error that names proxy.example", err)
	}
}

func TestHost(t *testing.T) {
	for _, c := range [][2]string{
		{"Shop.Example.COM:443", "shop.example.com"}, {"shop.example.com.", "shop.example.com"}, {"[2001:DB8::1]:80", "2001:db8::1"},
		{"192.0.2.1:80", "192.0.2.1"}, {"", ""}, {":80", ""}, {"localhost", "localhost"}, {"BÜCHER.example", "bÜcher.example"},
		{"shop.example:any", "shop.example"}, {"shop.example:80:80", "shop.example"}, {"[::1]:any", "::1"}, {"::1", "::1"},
	} {
		if got := httpattr.Host(c[0]); got != c[1] {
			t.Errorf("Host(%q) = %q, want %q", c[0], got, c[1])
		}
	}
}

func TestValue(t *testing.T) {
	long := strings.Repeat("a", 2049)
	for _, c := range [][2]string{
		{"gold", "gold"}, {"", "\x00"}, {long[1:], long[1:]}, {"ü\n", "ü\n"},
		{"\xff", "sha256:a8100ae6aa1940d0b663bb31cd466142ebbdbd5187131b92d93818987832eb89"},
	} {
		if got := httpattr.Value(c[0]); got != c[1] {
			t.Errorf("Value(%.20q) = %.80q, want %.80q", c[0], got, c[1])
		}
	}
	if a, b := httpattr.Value(long), httpattr.Value(long+"a"); a == b || len(a) != 71 {
		t.Errorf("values of long texts are %q and %q, want two hashes", a, b)
	}
}

func TestAttributes(t *testing.T) {
	r := httpattr.Request{Client: netip.MustParseAddr("203.0.113.7"), Method: "GET", Target: "/a/../b?c", Host: "Shop.example:80"}
	got := ""
	for name, value := range r.Attributes() {
		got += name + "=" + value + " "
	}
	if want := "client_ip=203.0.113.7 method=GET path=/b host=shop.example "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for range r.Attributes() {
		break // must not go on
	}
	for name := range (httpattr.Request{}).Attributes() {
		t.Errorf("a request of which nothing is known has %s", name)
	}
}

// servedPath returns the cleaned path that net/http reads from a target.
func servedPath(target string) (string, error) {
	u, err := url.ParseRequestURI(target)
	if err != nil {
		return "", err
	}
	if u.Opaque != "" || u.Path == "*" {
		return u.Path, nil
	}
	clean := path.Clean("/" + u.Path)
	if _, last := path.Split(u.Path); clean != "/" && (last == "" || last == "." || last == "..") {
		clean += "/"
	}
	return clean, nil
}

func FuzzPath(f *testing.F) {
	for _, s := range []string{"/a/b", "http:/a/b", "http://h", "/x#/../a", "h:1", "/a%2f..//%2e/b%", "http://h/\xff/..", "/" + strings.Repeat("ab/", 900), "/" + strings.Repeat("%ff/", 90)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, target string) {
		path, plain := httpattr.Path(target)
		if len(path) > httpattr.MaxValue || !utf8.ValidString(path) {
			t.Fatalf("Path(%q) = %q is no attribute value", target, path)
		}
		if want, err := servedPath(target); plain && err == nil && path != want {
			t.Errorf("Path(%q) = %q and plain, but net/http reads %q", target, path, want)
		}
		if path == "" || path == "*" {
			return
		}
		if path[0] != '/' || strings.Contains(path, "//") {
			t.Errorf("Path(%q) = %q, want a slash before each segment", target, path)
		}
		for segment := range strings.SplitSeq(path, "/") {
			if segment == "." || segment == ".." {
				t.Errorf("Path(%q) = %q has a dot segment", target, path)
			}
		}
		// The same path with every byte escaped names the same resource.
		if !plain {
			return
		}
		var escaped strings.Builder
		for _, c := range []byte(path) {
			if c == '/' {
				escaped.WriteByte(c)
				continue
			}
			const digits = "0123456789ABCDEF"
			escaped.Write([]byte{'%', digits[c>>4], digits[c&15]})
		}
		if again, _ := httpattr.Path(escaped.String() + "?q"); again != path {
			t.Errorf("Path(%q) = %q, but escaped it is %q", target, path, again)
		}
	})
}

func FuzzValue(f *testing.F) {
	for _, s := range []string{"", "a", "eg/http", "\xff\xfe", strings.Repeat("é", 1025), strings.Repeat("/", 22)} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if v := httpattr.Value(text); len(v) == 0 || len(v) > httpattr.MaxValue || !utf8.ValidString(v) {
			t.Errorf("Value(%q) = %q is no attribute value", text, v)
		}
		if h := httpattr.Host(text); len(h) > httpattr.MaxValue || !utf8.ValidString(h) {
			t.Errorf("Host(%q) = %q is no attribute value", text, h)
		}
	})
}

// FuzzClient holds that a client cannot choose its address: whatever it writes, the
// address that the trusted proxy saw is the client.
func FuzzClient(f *testing.F) {
	for _, s := range []string{"", "198.51.100.1", "10.0.0.1, 127.0.0.1", "[::1]:80,", "unknown, \xff", "[", "::%"} {
		f.Add(s)
	}
	trusted := append(httpattr.Loopback, httpattr.Private...)
	f.Fuzz(func(t *testing.T, forged string) {
		for _, fields := range [][]string{{forged + ", 203.0.113.7"}, {forged, "203.0.113.7, 10.9.9.9"}} {
			if got := httpattr.Client(httpattr.Peer("10.0.0.1:80"), fields, trusted); got.String() != "203.0.113.7" {
				t.Errorf("Client of %q is %v, want 203.0.113.7", fields, got)
			}
		}
		if addr, ok := httpattr.ParseAddr(forged); ok && (addr.Is4In6() || addr.Zone() != "") {
			t.Errorf("ParseAddr(%q) = %v has a second spelling", forged, addr)
		}
	})
}

func TestDotsAfterDoubledSlashes(t *testing.T) {
	for target, want := range map[string]bool{"/a//../b": true, "/a//b/./../../c": true, "/a//b/../c": true, "/../a//": true} {
		if got := httpattr.Ambiguous(target); got != want {
			t.Errorf("Ambiguous(%q) = %t, want %t", target, got, want)
		}
	}
}
