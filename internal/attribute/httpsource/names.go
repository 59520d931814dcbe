package httpsource

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Hyphenated returns the name of a header field with a hyphen for each punctuation mark. Names with the same result
// are aliases: a server in the style of CGI puts them into one variable. Rack does that for "_", PHP also for ".", and
// lighttpd for every mark.
func Hyphenated(name string) string { return strings.Map(hyphenate, name) }

func hyphenate(r rune) rune {
	if isSignificant(r) {
		return r
	}
	return '-'
}

// hasAlias reports whether a header has an alias of the field of s, with other values than that field. The service
// could then read a value that was not counted. An alias that is itself one of the sources is counted, and so is allowed.
func (s Source) hasAlias(header http.Header, values []string, sources []Source) bool {
	if s.Header == "" || s.Replaces() { // a replacing field is one that the proxy writes for weir
		return false
	}
	for name, others := range header {
		if !equalAfter(hyphenate, name, s.Header) || slices.Equal(others, values) {
			continue
		}
		if !slices.ContainsFunc(sources, func(other Source) bool { return strings.EqualFold(other.Header, name) }) {
			return true
		}
	}
	return false
}

// matchesKey reports whether the parameter or cookie with a decoded key gives a value for s. A key that another source
// names is not an alias: if the operator names both "user.id" and "user_id", the service distinguishes them.
func (s Source) matchesKey(key string, sources []Source) bool {
	if strings.EqualFold(key, s.key()) {
		return true
	}
	return isReadAs(key, s.key()) && !slices.ContainsFunc(sources, func(other Source) bool {
		sameKind := (other.Query == "") == (s.Query == "")
		return sameKind && strings.EqualFold(key, other.key())
	})
}

// key returns the name of the query parameter or cookie of s, or "" if s has neither.
func (s Source) key() string { return cmp.Or(s.Query, s.Cookie) }

// isReadAs reports whether some server reads the decoded key of a parameter or cookie as name. It is narrower than
// [resembles], because keys such as "id" and "_id" often stand side by side in a query or among cookies.
//
// An item of a list, such as "name[]" or "name[0]", counts too: JavaScript converts a list of one string to that string.
func isReadAs(key, name string) bool {
	key, _, _ = strings.Cut(key, "\x00") // PHP
	inPHP, inRack := strings.TrimLeft(key, " ?"), strings.TrimLeft(key, "[]")
	return isNameOrItem(inPHP, name) || isNameOrItem(inRack, name)
}

// objectMember matches brackets around anything but an index, as in "user[name]".
var objectMember = regexp.MustCompile(`\[\d*[^\d\[\]][^\[]*\]`)

// isNameOrItem reports whether a key is name, alone or followed by brackets that do not make it an object.
func isNameOrItem(key, name string) bool {
	if len(key) < len(name) || !equalAfter(underscore, key[:len(name)], name) {
		return false
	}
	rest := key[len(name):]
	hasBracket := strings.IndexAny(rest, "[]") == 0
	return rest == "" || (hasBracket && !objectMember.MatchString(rest))
}

// underscore replaces the characters that PHP does not allow in the name of a variable.
func underscore(r rune) rune {
	if r == ' ' || r == '.' || r == '[' {
		return '_'
	}
	return r
}

// isPadding reports whether some server trims r from the name of a cookie. Starlette trims the spaces of Latin-1,
// which are not valid UTF-8.
func isPadding(r rune) bool { return unicode.IsSpace(r) || r == utf8.RuneError }

// equalAfter reports whether two names are equal, apart from letter case, once mapping is applied to each byte.
func equalAfter(mapping func(rune) rune, a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if a[i] != b[i] && fold(mapping(rune(a[i]))) != fold(mapping(rune(b[i]))) {
			return false
		}
	}
	return true
}
