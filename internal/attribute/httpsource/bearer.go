package httpsource

import (
	"strings"
	"unicode"
)

// bearerKeys returns the key in the only value of a field, or none if it has no key. Servers accept a key after any scheme
// or without one. ok is false if they could find different keys in the value.
func bearerKeys(values []string) (keys []string, ok bool) {
	if len(values) == 0 {
		return nil, true
	}
	const scheme = "bearer"
	words := strings.Fields(values[0])
	switch {
	case len(words) > 2 || strings.ContainsFunc(values[0], isOddInKey):
		return nil, false
	case len(words) == 2:
		return words[1:], !strings.ContainsFunc(words[0], func(r rune) bool { return !unicode.IsLetter(r) })
	case len(words) == 0 || strings.EqualFold(words[0], scheme):
		return nil, true
	}
	return words, !strings.HasPrefix(strings.ToLower(words[0]), scheme) // some servers need no space after it
}

// isOddInKey reports whether some servers trim a character from a key, or split a list at it.
func isOddInKey(r rune) bool { return r > '~' || (r < ' ' && r != '\t') || r == ',' || r == '"' }
