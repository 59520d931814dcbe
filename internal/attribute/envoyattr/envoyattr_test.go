package envoyattr_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/envoyattr"
	"github.com/weir-io/weir/internal/base/bounds"
)

func TestName(t *testing.T) {
	long := strings.Repeat("x", 65)
	for _, tt := range []struct{ in, want string }{
		{"remote_address", "remote_address"},
		{"eg/http", "eg:2fhttp"},
		{"*", ":2a"},
		{"", ":"},
		{"ü", ":c3:bc"},
		{strings.Repeat("x", 64), strings.Repeat("x", 64)},
		{long, strings.Repeat("x", 31) + ":9537c5fdf120482f7d58d25e9ed583f5"},
	} {
		if got := envoyattr.Name(tt.in); got != tt.want || !bounds.IsName(got) {
			t.Errorf("%q: %q, want %q", tt.in, got, tt.want)
		}
	}
}

func TestAppend(t *testing.T) {
	type entry = envoyattr.Entry
	for _, tt := range []struct {
		name     string
		in, want []entry
	}{
		{"one", []entry{{"a", "1"}}, []entry{{"a", "1"}, {"descriptor", "a"}}},
		{"twice a name", []entry{{"a", "1"}, {"b", "2"}, {"a", "3"}, {"a", "4"}}, []entry{{"a", "1"}, {"b", "2"}, {"a.2", "3"}, {"a.3", "4"}, {"descriptor", "a/b/a.2/a.3"}}},
		{"a name that looks like a second", []entry{{"a", "1"}, {"a.2", "2"}, {"a", "3"}}, []entry{{"a", "1"}, {"a.2", "2"}, {"a.3", "3"}, {"descriptor", "a/a.2/a.3"}}},
		{"descriptor", []entry{{"descriptor", "x"}}, []entry{{"descriptor.2", "x"}, {"descriptor", "descriptor.2"}}},
		{"no value", []entry{{"a", ""}}, []entry{{"a", "\x00"}, {"descriptor", "a"}}},
		{"not UTF-8", []entry{{"a", "\xff"}}, []entry{{"a", "sha256:a8100ae6aa1940d0b663bb31cd466142ebbdbd5187131b92d93818987832eb89"}, {"descriptor", "a"}}},
		{"an address", []entry{{"client_ip", "10.0.0.1"}}, []entry{{"client_ip", "10.0.0.1"}, {"descriptor", "client_ip"}}},
		{"Envoy's address", []entry{{"remote_address", "::1"}}, []entry{{"remote_address", "::1"}, {"descriptor", "remote_address"}, {"client_ip", "::1"}}},
		{"a socket", []entry{{"remote_address", "@a"}}, []entry{{"remote_address", "@a"}, {"descriptor", "remote_address"}}},
		{"two addresses", []entry{{"remote_address", "::1"}, {"client_ip", "::2"}}, []entry{{"remote_address", "::1"}, {"client_ip", "::2"}, {"descriptor", "remote_address/client_ip"}}},
		{"Envoy's path", []entry{{":path", "//a?b"}}, []entry{{":path", "//a?b"}, {"descriptor", ":path"}, {"path", "/a"}}},
		{"a reserved name", []entry{{"geo.country", "DE"}}, []entry{{"geo.country", "DE"}, {"descriptor", "geo.country"}, {"entry.geo.country", "DE"}}},
		{"ports", []entry{{"client_ip", "10.0.0.1:5000"}}, []entry{{"client_ip", "10.0.0.1"}, {"descriptor", "client_ip"}}},
		{"Envoy's address with a port", []entry{{"remote_address", "[::1]:443"}},
			[]entry{{"remote_address", "[::1]:443"}, {"descriptor", "remote_address"}, {"client_ip", "::1"}}},
		{"no address", []entry{{"client_ip", "\xff"}}, []entry{{"client_ip", "100::a810:ae6:aa19:40d0"}, {"descriptor", "client_ip"}}},
	} {
		if got := envoyattr.Append(nil, tt.in); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// The attributes of any descriptor are valid and have distinct names.
func FuzzAppend(f *testing.F) {
	f.Add("a", "b", "c", "d", "e")
	f.Add("a", "a", "a.2", "", "\xff")
	f.Add("descriptor", "client_ip", "client_ip", "1", "10.0.0.1")
	f.Fuzz(func(t *testing.T, a, b, c, x, y string) {
		got := envoyattr.Append(nil, []envoyattr.Entry{{a, x}, {b, y}, {c, x}, {a, y}})
		seen := map[string]bool{}
		for _, e := range got {
			if seen[e.Key] || !bounds.IsName(e.Key) || e.Value == "" || len(e.Value) > bounds.MaxValue || !utf8.ValidString(e.Value) {
				t.Errorf("%q", fmt.Sprint(got))
			}
			seen[e.Key] = true
		}
	})
}
