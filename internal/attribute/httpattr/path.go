package httpattr

import (
	"bytes"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// Path returns the path of a request target as policies see it: without query and
// fragment, percent-decoded once, without dot segments and doubled slashes. A slash at
// the end, parameters (";v=1") and the case of letters stay as they are. Targets are of any form that HTTP
// has: "/a?b", "http://host/a", "http:/a", "*"; that of CONNECT ("host:443") has no path: "".
//
// A path that is not an attribute value keeps its shape, so that policies of its prefix
// still apply: each segment that is not UTF-8, and each long one of a path of more than
// [MaxValue] bytes, becomes its hash, as by [Value].
//
// plain is false if the target is [Ambiguous], or if the path has hashes in it. Only an
// ambiguous target is a reason to refuse a request.
func Path(target string) (path string, plain bool) {
	decoded, ok := decodedPath(target)
	clean := withoutDots(decoded)
	path = PathValue(clean)
	return path, ok && path == clean
}

// Ambiguous reports whether servers disagree on which resource a target names: it has none
// of the forms of HTTP, or its path has a "#", a malformed escape, a dot segment in any spelling
// ("/a/../b", "/a/..%2fb", "/a/..;x/b"), an escaped slash in a parameter ("/a;%2fb"), or a segment
// of only parameters before its last one ("/;x/a"). An unescaped backslash before the query, and a
// line feed at the end of the path ("/a%0a"), make a target ambiguous too.
func Ambiguous(target string) bool {
	_, ok := decodedPath(target)
	return !ok
}

// decodedPath returns the path of a target, decoded once. It begins with a slash unless it is
// "*" or there is none. ok is false if the target is ambiguous.
func decodedPath(target string) (path string, ok bool) {
	if target == "" || target == "*" {
		return target, true
	}
	raw, _, _ := strings.Cut(target, "?")
	raw, _, _ = strings.Cut(raw, "#")
	raw = urlpath.Of(raw)
	path, _ = urlpath.Unescape(raw)
	return path, urlpath.Refusal(target) == "" && !urlpath.EndsWithLineFeed(raw)
}

// withoutDots removes dot segments (RFC 3986, 5.2.4) and empty segments from a path that
// begins with a slash.
func withoutDots(path string) string {
	if !strings.Contains(path, "//") && !strings.Contains(path, "/.") {
		return path
	}
	b := make([]byte, 0, len(path))
	last := ""
	for segment := range strings.SplitSeq(path[1:], "/") {
		last = segment
		switch segment {
		case "", ".":
		case "..":
			b = b[:max(bytes.LastIndexByte(b, '/'), 0)]
		default:
			b = append(append(b, '/'), segment...)
		}
	}
	if last == "" || last == "." || last == ".." {
		b = append(b, '/')
	}
	return string(b)
}

// PathValue is [Value] for a path that is decoded and clean already: it keeps as many
// segments as a value can hold.
func PathValue(path string) string {
	if len(path) <= MaxValue && utf8.ValidString(path) {
		return path
	}
	path = withDigests(path, MaxValue)
	if len(path) > MaxValue {
		path = withDigests(path, digestSize)
	}
	if len(path) <= MaxValue {
		return path
	}
	// Very many segments: those in the middle become one. None is longer than two digests,
	// so that both halves have slashes.
	const half = (MaxValue - digestSize) / 2
	head := strings.LastIndexByte(path[:half], '/') + 1
	tail := len(path) - half + strings.IndexByte(path[len(path)-half:], '/')
	return path[:head] + digest(path[head:tail]) + path[tail:]
}

// withDigests replaces the segments that are not UTF-8 or longer than most. The parameters of a segment
// get a digest of their own, so that they cannot hide its name from policies.
func withDigests(path string, most int) string {
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		name, parameters, hasParameters := strings.Cut(segment, ";")
		segments[i] = textOrDigest(name, most)
		if hasParameters {
			segments[i] += ";" + textOrDigest(parameters, digestSize)
		}
	}
	return strings.Join(segments, "/")
}

// textOrDigest returns a text, or its digest if it is not UTF-8 or longer than most.
func textOrDigest(text string, most int) string {
	if len(text) > most || !utf8.ValidString(text) {
		return digest(text)
	}
	return text
}
