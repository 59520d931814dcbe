package httpsource

import (
	"strings"
	"unicode"
)

// bearerKey returns the key in the value of a field, or "" if it has none. Servers accept a key after any scheme
// or without one. ok is false if they could find different keys in the value.
func bearerKey(value string) (key string, ok bool) {
	const scheme = "bearer"
	words := strings.Fields(value)
	switch {
	case len(words) > 2 || strings.ContainsFunc(value, isOddInKey):
		return "", false
	case len(words) == 2:
		return words[1], !strings.ContainsFunc(words[0], func(r rune) bool { return !unicode.IsLetter(r) })
	case len(words) == 0 || strings.EqualFold(words[0], scheme):
		return "", true
	}
	return words[0], !strings.HasPrefix(strings.ToLower(words[0]), scheme) // some servers need no space after it
}

// isOddInKey reports whether some servers trim a character from a key, or split a list at it.
func isOddInKey(r rune) bool { return r > '~' || (r < ' ' && r != '\t') || r == ',' || r == '"' }
