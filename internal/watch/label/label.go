// Package label turns keys and attributes into the text that watching may keep and show.
//
// Secret values become a short hash by the cluster's secret, so all nodes give the same one. Long values
// are cut. The package is pure.
package label

import (
	"bytes"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/policy"
)

// MaxValue is the most bytes of a value's label. A longer value is cut, and ends in its hash.
const MaxValue = 200

// hashBytes is how much of a hash is shown.
const hashBytes = 6

// Config says what a Namer keeps.
type Config struct {
	// Attributes are those that usage is counted by, and that violations keep of a request.
	Attributes []string
	// Secrets are parts of the names of attributes whose values are hashed. Letter case and
	// the characters _ - . : mean nothing, so api_key covers header.x-api-key and apiKey.
	Secrets []string
	// NoText has all values hashed.
	NoText bool
}

// WithDefaultSecrets returns c with the default of watch_secrets, unless it has Secrets.
func (c Config) WithDefaultSecrets() Config {
	if len(c.Secrets) == 0 {
		c.Secrets = []string{"api_key", "token", "session", "password", "authorization", "cookie", "secret"}
	}
	return c
}

// A Namer makes labels. It is immutable.
type Namer struct {
	attributes []string
	secrets    [][]byte
	noText     bool
}

// New returns a Namer.
func New(cfg Config) *Namer {
	n := &Namer{attributes: slices.Clone(cfg.Attributes), noText: cfg.NoText}
	for _, s := range cfg.Secrets {
		if letters := appendLetters(nil, s); len(letters) > 0 {
			n.secrets = append(n.secrets, letters)
		}
	}
	return n
}

// Attributes returns the watched attributes. The caller must not change them.
func (n *Namer) Attributes() []string { return n.attributes }

// NoText reports whether all values are hashed.
func (n *Namer) NoText() bool { return n.noText }

// Hidden reports whether the values of an attribute are hashed.
func (n *Namer) Hidden(attribute string) bool {
	if n.noText {
		return true
	}
	var room [64]byte
	letters := appendLetters(room[:0], attribute)
	for _, s := range n.secrets {
		if bytes.Contains(letters, s) {
			return true
		}
	}
	return false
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

// Value returns the label of an attribute's value, to look for it among those that were kept.
func (n *Namer) Value(s *policy.Snapshot, attribute, value string) string {
	return string(n.Finish(s, attribute, []byte(value), 0))
}

// Finish replaces the value b[from:] of an attribute by its label, which is valid UTF-8.
func (n *Namer) Finish(s *policy.Snapshot, attribute string, b []byte, from int) []byte {
	value, keep := b[from:], 0
	if !n.Hidden(attribute) {
		if len(value) <= MaxValue && utf8.Valid(value) {
			return b
		}
		keep = validPrefix(value, MaxValue-1-2*hashBytes)
	}
	return s.AppendValueHash(b, from, keep)
}

// Hashed reports whether a label has the form of a hash, or of a value that was cut. The value is not known then.
func Hashed(label string) bool {
	at := len(label) - 1 - 2*hashBytes
	cut := len(label) > MaxValue-utf8.UTFMax && len(label) <= MaxValue
	return (at == 0 || cut) && label[at] == '#' && strings.Trim(label[at+1:], "0123456789abcdef") == ""
}

// validPrefix returns how many bytes at the start of b are valid UTF-8, up to most.
func validPrefix(b []byte, most int) (n int) {
	for n < len(b) {
		r, size := utf8.DecodeRune(b[n:])
		if r == utf8.RuneError && size == 1 || n+size > most {
			break
		}
		n += size
	}
	return n
}

// A Set is names with the labels of their values, packed: each text follows its length in one byte.
type Set []byte

// Begin appends a name. The value is appended to the result, which [Namer.End] then closes.
func (t Set) Begin(name string) (open Set, from int) {
	t = append(append(append(t, byte(len(name))), name...), 0)
	return t, len(t)
}

// End closes the pair that [Set.Begin] has opened.
func (n *Namer) End(s *policy.Snapshot, name string, open Set, from int) Set {
	t := n.Finish(s, name, open, from)
	t[from-1] = byte(len(t) - from)
	return t
}

// All returns the names and labels, which are parts of t. It ends at the first pair that is cut off.
func (t Set) All() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for rest := t; len(rest) > 0; {
			name, after, ok := cut(rest)
			if !ok {
				return
			}
			value, after, ok := cut(after)
			if !ok || !yield(name, value) {
				return
			}
			rest = after
		}
	}
}

func cut(b []byte) (text, rest []byte, ok bool) {
	if len(b) == 0 || int(b[0]) >= len(b) {
		return nil, nil, false
	}
	end := 1 + int(b[0])
	return b[1:end], b[end:], true
}

// Has reports whether a name has a label.
func (t Set) Has(name, label string) bool {
	for n, v := range t.All() {
		if string(n) == name && string(v) == label {
			return true
		}
	}
	return false
}

// Map returns the labels by name.
func (t Set) Map() map[string]string {
	m := map[string]string{}
	for name, value := range t.All() {
		m[string(name)] = string(value)
	}
	return m
}
