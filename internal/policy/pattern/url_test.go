package pattern

import "testing"

func TestCrossSlashesBehindHost(t *testing.T) {
	for _, tt := range []struct{ glob, fits, not string }{
		{"https://*.example.com", "https://a.b.example.com", "https://evil.test/x.example.com"},
		{"https://*.example.com/*", "https://a.example.com/x/y", "https://evil.test/x.example.com/y"},
		{"https://*.example.com/**", "https://a.example.com", "https://evil.test/x.example.com"},
		{"https://*.example.com*", "https://a.example.com/x/y", "https://evil.test/x.example.com"},
		{"https://*.example.*/a", "https://a.example.org/a", "https://a.example.org/b/a"},
		{"https://*.example.com?*=1", "https://a.example.com?a/b=1", "https://evil.test/x.example.com?a=1"},
		{"*://*.example.com/*.html", "http://a.example.com/x/y.html", "https://evil.test/x://a.example.com/y.html"},
		{"https://*/**", "https://a", "http://a/b"},
		{"https://example.com/*/b", "https://example.com/x/y/b", "https://example.com/b"},
		{"https://*", "https://example.com/x", "http://example.com"},
		{"https://**.example.com", "https://evil.test/x.example.com", "https://example.org"},
		{"*spam.example*", "https://spam.example/x", "https://example.org/"},
		{"*?to=http://*.test", "https://a/b?to=http://c/d.test", "https://a/b"},
	} {
		p, err := Parse(tt.glob, false)
		if err != nil {
			t.Fatal(err)
		}
		s := One(p.CrossSlashesBehindHost())
		if fits, other := s.Matches(tt.fits, nil), s.Matches(tt.not, nil); !fits || other {
			t.Errorf("%s fits %q: %v, %q: %v; want only the first", tt.glob, tt.fits, fits, tt.not, other)
		}
	}
}
