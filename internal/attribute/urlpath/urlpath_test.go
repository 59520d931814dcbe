package urlpath_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/urlpath"
)

func TestAmbiguous(t *testing.T) {
	for want, paths := range map[bool][]string{
		true: {
			"/a/../b", "/a/./b", "/a/..", "/.", "/a/..?b", "/a/%2e%2E/b", "/a%2f..%2Fb", "/a/..;/b", "/a/.;x=1/b", "/a/..%3bx/b",
			"/a;%2fb", "/a;x%2F/b", "/;x/a", `/a\b`, `/a\b?#`, `/a\`, "/a/..%5Cb", "/a%0a", "/a%0A?b",
		},
		false: {
			"", "*", "/", "/a//b", "/.well-known/..a/...", "/a?b=/../c;%2f", "/a%2fb;x", "/a;x/b%2fc", "/a;../b", "/a/;x",
			"/a/%252e%252e/b", "/100%", `/a?b=\`, "/a%5Cb", "/a%0ab", "/a?b%0a", "/a%250a",
		},
	} {
		for _, path := range paths {
			if got := urlpath.Ambiguous(path); got != want {
				t.Errorf("Ambiguous(%q) = %t, want %t", path, got, want)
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
