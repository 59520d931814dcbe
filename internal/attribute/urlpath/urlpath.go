// Package urlpath handles the parts of a URL's path that servers read in different ways: dot segments, backslashes, and
// path parameters such as ";jsessionid=1". A parameter runs from a semicolon to the end of its segment. Servlet containers
// and Spring ignore parameters when they route a request, and most other servers do not.
//
// All functions are pure and safe for concurrent use.
package urlpath

import "strings"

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
