package urlpath_test

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/urlpath"
)

func TestRefusal(t *testing.T) {
	for want, targets := range map[urlpath.Cause][]string{
		urlpath.DotSegment: {
			"/a/../b", "/a/./b", "/a/..", "/.", "/a/..?b", "/a/%2e%2E/b", "/a%2f..%2Fb", "/a/..;/b", "/a/.;x=1/b", "/a/..%3bx/b",
			"/a/..%5Cb", "http://a/..",
		},
		urlpath.SlashInParameter: {"/a;%2fb", "/a;x%2F/b"},
		urlpath.OnlyParameters:   {"/;x/a"},
		urlpath.Backslash:        {`/a\b`, `/a\b?#`, `/a\`, `http://a\b/c`},
		urlpath.Fragment:         {"/a#b"},
		urlpath.MalformedEscape:  {"/100%", "/%zz"},
		urlpath.NotATarget:       {"a/b"},
		urlpath.FinalLineFeed:    {"/a%0a", "/a%0A?b"},
		urlpath.LeadingSlashes:   {"//a", "//x/a", "http://a//x", "http:///x/a"},
		urlpath.EscapedBackslash: {"/a%5Cb", "/a%5cb"},
		"": {
			"", "*", "/", "//", "/a//b", "/.well-known/..a/...", "/a?b=/../c;%2f", "/a%2fb;x", "/a;x/b%2fc", "/a;../b", "/a/;x",
			"/a/%252e%252e/b", `/a?b=\`, "/a%0ab", "/a?b%0a", "/a%250a", "/a?b=%5C", "a:443", "http://a",
		},
	} {
		for _, target := range targets {
			if got := cmp.Or(urlpath.Refusal(target), urlpath.RefusalWithoutReadings(target)); got != want {
				t.Errorf("%q: the cause is %q, want %q", target, got, want)
			}
		}
	}
}

func TestWithoutParameters(t *testing.T) {
	for path, want := range map[string]string{
		"/a/b": "/a/b", "/a;x/b;y=1;z": "/a/b", "/a;/": "/a/", "/a/;x": "/a/", "/;x/a": "/a", "/;": "/", "/a//b;x": "/a//b",
		"a;b": "a;b", ";": ";", "": "",
	} {
		if got := urlpath.WithoutParameters(path); got != want {
			t.Errorf("WithoutParameters(%q) = %q, want %q", path, got, want)
		}
	}
}

// FuzzWithoutParameters compares the function with regular expressions.
func FuzzWithoutParameters(f *testing.F) {
	for _, path := range []string{"a;x/b", ";x/;y/;z", "a//;/b;;"} {
		f.Add(path)
	}
	emptySegments, parameters := regexp.MustCompile(`/(;[^/]*/)+`), regexp.MustCompile(`;[^/]*`)
	f.Fuzz(func(t *testing.T, path string) {
		path = "/" + strings.ToValidUTF8(path, "?")
		want := parameters.ReplaceAllString(emptySegments.ReplaceAllString(path, "/"), "")
		if got := urlpath.WithoutParameters(path); got != want {
			t.Errorf("WithoutParameters(%q) = %q, want %q", path, got, want)
		}
	})
}
