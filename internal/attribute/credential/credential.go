// Package credential says which attributes of a check hold a credential, such as an API key or a session. It is pure.
package credential

import (
	"bytes"
	"slices"
	"strings"
)

// Attribute is the attribute in which a check names those of its other attributes that hold a credential. Commas separate
// the names.
const Attribute = "weir.secret"

// Named reports whether a value of [Attribute] has the name of an attribute.
func Named(names, attribute string) bool {
	for names != "" {
		var name string
		name, names, _ = strings.Cut(names, ",")
		if strings.TrimSpace(name) == attribute {
			return true
		}
	}
	return false
}

// DefaultWords returns the parts of names that always mark a credential.
func DefaultWords() []string {
	return []string{"api_key", "token", "session", "password", "authorization", "cookie", "secret"}
}

// Words are parts of names. Letter case and the characters _ - . : are ignored, so api_key matches header.x-api-key and apiKey.
// A word that begins with [Whole] matches only a whole name.
type Words [][]byte

// Whole begins a word that is a whole name: =client does not match client_ip.
const Whole = "="

var defaults = NewWords(DefaultWords())

// NewWords returns some parts of names as Words.
func NewWords(parts []string) (words Words) {
	for _, part := range parts {
		if letters := appendLetters(nil, part); len(letters) > 0 {
			words = append(words, letters)
		}
	}
	return words
}

// Match reports whether a name has one of the words.
func (w Words) Match(name string) bool {
	var room [64]byte
	letters := appendLetters(room[:0], name)
	return slices.ContainsFunc(w, func(word []byte) bool {
		if word[0] == Whole[0] {
			return bytes.Equal(letters, word[1:])
		}
		return bytes.Contains(letters, word)
	})
}

// KnownByName reports whether every node takes an attribute for a credential, also if a check does not name it.
func KnownByName(attribute string) bool { return defaults.Match(attribute) }

// InField reports whether the name of a header, a parameter or a member of a body is that of a credential.
func InField(name string) bool {
	endsIn := func(word string) bool {
		return len(name) >= len(word) && strings.EqualFold(name[len(name)-len(word):], word)
	}
	return endsIn("key") || endsIn("auth") || defaults.Match(name)
}

// appendLetters appends a name in lower case and without separators.
func appendLetters(b []byte, name string) []byte {
	for i := range len(name) {
		switch c := name[i]; {
		case c >= 'A' && c <= 'Z':
			b = append(b, c+'a'-'A')
		case c != '_' && c != '-' && c != '.' && c != ':':
			b = append(b, c)
		}
	}
	return b
}
