package canon

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/test/errtest"
)

func templates(t testing.TB, texts ...string) *Templates {
	t.Helper()
	all := &Templates{}
	for _, s := range texts {
		if err := all.Add(s); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
	return all
}

func apply(t testing.TB, words, value string, templates *Templates) string {
	t.Helper()
	c, err := Parse(strings.Fields(words), strings.Contains(words, "ip"), templates)
	if err != nil {
		t.Fatalf("%s: %v", words, err)
	}
	var buf Buffer
	var ip pattern.Address
	return string(c.Apply(value, &ip, &buf))
}

func TestApply(t *testing.T) {
	paths := templates(t, "/v1/orders/{id}", "/v1/orders/{id}/lines", "/v1/orders/new", "/v1/search/**")
	for _, tt := range []struct{ words, value, want string }{
		{"", " Ann ", " Ann "},
		{"trim", " \t\u00a0Ann B\u2003", "Ann B"},
		{"trim", " \t ", ""},
		{"lower", "ANN Ünal", "ann ünal"},
		{"lower", "ÉcoleXYZ", "écolexyz"},
		{"lower", "ȺB", "ⱥb"}, // grows from two bytes to three
		{"lower", "A\xffB\xfe", "a\xffb\xfe"},
		{"nfc", "e\u0301", "é"},
		{"nfkc trim lower", "\u3000Ｃaro\u2113", "carol"},
		{"trim lower nfc", " E\u0301 ", "é"},
		{"ipv4/24", "192.0.2.77", "192.0.2.0/24"},
		{"ipv4/24", "::ffff:192.0.2.77", "192.0.2.0/24"},
		{"ipv4/24", "2001:db8::1", "2001:db8::1"},
		{"ipv4/24 ipv6/64", "2001:db8::1:2:3:4", "2001:db8::/64"},
		{"ipv6/128", "2001:db8::1", "2001:db8::1"},
		{"template", "/v1/orders/7", "/v1/orders/{id}"},
		{"template", "/v1/orders/new", "/v1/orders/{id}"}, // the first that fits
		{"template", "/v1/orders/7/lines", "/v1/orders/{id}/lines"},
		{"template", "/v1/orders/", ""},
		{"template", "/v1/orders", ""},
		{"template", "/v1/search", "/v1/search/**"},
		{"template", "/v1/search/a/b", "/v1/search/**"},
		{"lower template", "/V1/Orders/7", "/v1/orders/{id}"},
	} {
		if got := apply(t, tt.words, tt.value, paths); got != tt.want {
			t.Errorf("%s of %q: %q, want %q", tt.words, tt.value, got, tt.want)
		}
	}
}

func TestParseRefuses(t *testing.T) {
	for _, tt := range []struct {
		words   string
		address bool
		want    string
	}{
		{"upper", false, "take one of trim"},
		{"ipv4/24", false, "for client_ip alone"},
		{"lower", true, "already normalised"},
		{"ipv4/33", true, "from 1 to 32"},
		{"ipv4/0", true, "from 1 to 32"},
		{"ipv6/064", true, "from 1 to 128"},
		{"ipv6", true, "from 1 to 128"},
		{"trim trim", false, "there already"},
		{"trim/3", false, "take one of"},
		{"template", false, "no templates for this attribute"},
	} {
		if _, err := Parse(strings.Fields(tt.words), tt.address, nil); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.words, err, tt.want)
		}
	}
	all := templates(t, "/a/{id}", "/b/**")
	for _, s := range []string{"/a/{other}", "/b/**", "/**/a", "/a*", "/{}", "/{a}b"} {
		if err := all.Add(s); !errtest.Contains(err, "never matches", "only at the end", "is not a segment") {
			t.Errorf("template %q is taken, or the error is wrong: %v", s, err)
		}
	}
}

func TestApplyAllocatesNothing(t *testing.T) {
	paths := templates(t, "/v1/orders/{id}", "/v1/search/**")
	for _, tt := range []struct{ words, value string }{
		{"trim lower nfc", " Ann Ünal "}, {"ipv4/24 ipv6/64", "2001:db8::1:2:3:4"}, {"template", "/v1/orders/7"},
	} {
		c, err := Parse(strings.Fields(tt.words), strings.Contains(tt.words, "ip"), paths)
		if err != nil {
			t.Fatal(err)
		}
		var buf Buffer
		var ip pattern.Address
		if n := testing.AllocsPerRun(100, func() { ip.Reset(); c.Apply(tt.value, &ip, &buf) }); n > 0 {
			t.Errorf("%s: %v allocations", tt.words, n)
		}
	}
}

// FuzzApply compares each step with the standard library's equivalent.
func FuzzApply(f *testing.F) {
	f.Add(" Ann ", uint8(0))
	f.Add("ȺÉ\xff e\u0301", uint8(1))
	f.Add("::ffff:10.1.2.3", uint8(24))
	f.Add("/a/b/c", uint8(7))
	paths := []string{"/a/{x}", "/{x}/b", "/a/**", "/{x}/{y}/c", "/b", "**"}
	all := templates(f, paths...)
	f.Fuzz(func(t *testing.T, value string, bits uint8) {
		if got, want := apply(t, "trim", value, nil), strings.TrimFunc(value, unicode.IsSpace); got != want {
			t.Errorf("trim %q: %q, want %q", value, got, want)
		}
		if strings.ToValidUTF8(value, "") == value {
			if got, want := apply(t, "lower", value, nil), strings.ToLower(value); got != want {
				t.Errorf("lower %q: %q, want %q", value, got, want)
			}
		}
		if got, want := apply(t, "nfc", value, nil), norm.NFC.String(value); got != want {
			t.Errorf("nfc %q: %q, want %q", value, got, want)
		}
		if ip, ok := pattern.ParseAddr(value); ok && ip.Is4() {
			n := int(bits%32) + 1
			want := netip.PrefixFrom(ip, n).Masked().String()
			if n == 32 {
				want = ip.String()
			}
			if got := apply(t, fmt.Sprintf("ipv4/%d", n), value, nil); got != want {
				t.Errorf("%s/%d: %q, want %q", value, n, got, want)
			}
		}
		want := ""
		for _, p := range paths {
			e := regexp.QuoteMeta(p)
			e = regexp.MustCompile(`\\\{.\\\}`).ReplaceAllString(e, "[^/]+")
			e = strings.ReplaceAll(strings.ReplaceAll(e, `/\*\*`, "(/(?s:.*))?"), `\*\*`, "(?s:.*)")
			if regexp.MustCompile("^(?:" + e + ")$").MatchString(value) {
				want = p
				break
			}
		}
		if got := apply(t, "template", value, all); got != want {
			t.Errorf("template of %q: %q, want %q", value, got, want)
		}
	})
}
