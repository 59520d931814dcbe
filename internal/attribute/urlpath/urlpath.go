// Package urlpath handles the parts of a URL's path that servers read in different ways: dot segments, backslashes, and
// path parameters such as ";jsessionid=1". A parameter runs from a semicolon to the end of its segment. Servlet containers
// and Spring ignore parameters when they route a request, and most other servers do not.
//
// All functions are pure and safe for concurrent use.
package urlpath

import "strings"

// Ambiguous reports whether servers disagree on which segments a path has. The path is not decoded yet, and may have
// a query. These paths are ambiguous:
//
//   - One with a dot segment, however it is escaped and also with parameters ("/a/../b", "/a/..;x/b"). Some servers
//     resolve it, and others route by the segments before it.
//   - One with an escaped slash in a parameter ("/a;%2fb"). The slash ends the parameter only if it is decoded first.
//   - One with a segment that has only parameters, unless it is the last ("/;x/a").
//   - One with a backslash that is not escaped. JavaScript's URL parsers read it as a slash.
//   - One that ends with a line feed ("/a%0a"). A route's regular expression may match before it, as in Starlette 0.25.
func Ambiguous(path string) bool {
	path, _, _ = strings.Cut(path, "?")
	if strings.Contains(path, `\`) {
		return true
	}
	if !strings.Contains(path, "%") && !strings.Contains(path, ";") && !strings.Contains(path, "/.") {
		return false
	}
	for segment := range strings.SplitSeq(path, "/") {
		_, parameters, _ := strings.Cut(segment, ";")
		if strings.Contains(parameters, "%2f") || strings.Contains(parameters, "%2F") {
			return true
		}
	}
	rest, _ := Unescape(path)
	if strings.HasSuffix(rest, "\n") {
		return true
	}
	rest = strings.ReplaceAll(rest, `\`, "/") // Sinatra resolves "/a/..%5cb"
	for more := true; more; {
		var segment string
		segment, rest, more = strings.Cut(rest, "/")
		name, _, hasParameters := strings.Cut(segment, ";")
		if name == "." || name == ".." || (name == "" && hasParameters && more) {
			return true
		}
	}
	return false
}

// UnsafeToForward reports whether a service in any language may route by another path than policies see.
func UnsafeToForward(path string) bool { return Ambiguous(path) || HidesHost(path) || HidesSlash(path) }

// HidesSlash reports whether a target has an escaped backslash before its query. Sinatra reads "/a%5Cb" as "/a/b".
// Like [HidesHost], this rule is only for requests to other services.
func HidesSlash(target string) bool {
	path, _, _ := strings.Cut(target, "?")
	return strings.Contains(path, "%5C") || strings.Contains(path, "%5c")
}

// HidesHost reports whether some servers read the first segment of a target's path as a host, and route by the others.
// JavaScript's new URL and PHP's parse_url read "//x/a" as "/a", and the former also "http:///x/a". Go's routers do
// not, so this rule is only for requests to other services.
//
// A single segment counts too: "//favicon.ico" reaches the handler of "/".
func HidesHost(target string) bool {
	path, _, _ := strings.Cut(target, "?")
	if !strings.HasPrefix(path, "/") {
		_, path, _ = strings.Cut(path, ":")
		rest, hasHost := strings.CutPrefix(path, "//")
		slash := strings.IndexByte(rest, '/')
		if slash < 0 { // the target has no path
			return false
		}
		if hasHost && slash > 0 {
			path = rest[slash:]
		}
	}
	return strings.HasPrefix(path, "//") && strings.Trim(path, "/") != ""
}

// HasParameters reports whether a decoded path has parameters. A string that does not begin with a slash is not the
// path of a URL, and has none.
func HasParameters(path string) bool {
	return strings.IndexByte(path, ';') > 0 && path[0] == '/'
}

// WithoutParameters returns a decoded path without its parameters. It allocates only if there are any.
func WithoutParameters(path string) string {
	if !HasParameters(path) {
		return path
	}
	return string(AppendWithoutParameters(nil, path))
}

// AppendWithoutParameters appends what [WithoutParameters] returns. A segment that has only parameters leaves no
// doubled slash.
func AppendWithoutParameters(b []byte, path string) []byte {
	if !HasParameters(path) {
		return append(b, path...)
	}
	for rest, more := path[1:], true; more; {
		var segment string
		segment, rest, more = strings.Cut(rest, "/")
		name, _, hasParameters := strings.Cut(segment, ";")
		if name != "" || !hasParameters || !more {
			b = append(append(b, '/'), name...)
		}
	}
	return b
}

// Unescape decodes percent escapes once. Malformed ones stay as they are, and ok is
// false.
func Unescape(s string) (decoded string, ok bool) {
	i := strings.IndexByte(s, '%')
	if i < 0 {
		return s, true
	}
	ok = true
	b := append(make([]byte, 0, len(s)), s[:i]...)
	for ; i < len(s); i++ {
		if s[i] != '%' {
			b = append(b, s[i])
			continue
		}
		if i+2 >= len(s) || HexDigit(s[i+1]) < 0 || HexDigit(s[i+2]) < 0 {
			b, ok = append(b, '%'), false
			continue
		}
		b = append(b, byte(HexDigit(s[i+1])<<4|HexDigit(s[i+2])))
		i += 2
	}
	return string(b), ok
}

// HexDigit returns the value of a hexadecimal digit, -1 of any other byte.
func HexDigit(c byte) int {
	switch {
	case c >= '0' && c <= '9':
		return int(c - '0')
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		return int(c|0x20-'a') + 10
	}
	return -1
}
