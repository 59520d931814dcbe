// Package label turns keys and attributes into the text that watching may keep and show.
//
// Secret values become a short hash by the cluster's secret, so all nodes give the same one. Long values
// are cut. The package is pure.
package label

import (
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// MaxValue is the most bytes of a value's label. A longer value is cut, and ends in its hash.
const MaxValue = 200

// InlineKey is the name that the key of a limit which a request brought along has among labels.
const InlineKey = "key"

const (
	// hashLength is the number of bytes in which a hash is shown: a # and twelve digits.
	hashLength = 13
	// longKey is the number of bytes from which an inline key is shortened, and the most that it has then.
	longKey = 24
	// maxEmailUser is the most bytes before the @ of an inline key that counts as an email address.
	maxEmailUser = 30
)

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

// WithDefaultSecrets returns c with the words that always mark a secret among its Secrets.
func (c Config) WithDefaultSecrets() Config {
	all := credential.DefaultWords()
	for _, word := range c.Secrets {
		if !slices.Contains(all, word) {
			all = append(all, word)
		}
	}
	c.Secrets = all
	return c
}

// A Namer makes labels. It is immutable.
type Namer struct {
	attributes []string
	secrets    credential.Words
	// plain has the watched attributes that secrets does not match. Most labels are theirs, and matching is slow.
	plain  []string
	noText bool
}

// New returns a Namer.
func New(cfg Config) *Namer {
	n := &Namer{attributes: slices.Clone(cfg.Attributes), secrets: credential.NewWords(cfg.Secrets), noText: cfg.NoText}
	n.plain = slices.DeleteFunc(slices.Clone(cfg.Attributes), n.secrets.Match)
	return n
}

// Attributes returns the watched attributes. The caller must not change them.
func (n *Namer) Attributes() []string { return n.attributes }

// NoText reports whether all values are hashed.
func (n *Namer) NoText() bool { return n.noText }

// Hidden reports whether the values of an attribute are hashed in every check.
func (n *Namer) Hidden(attribute string) bool { return n.noText || n.Credential(attribute) }

// Credential reports whether the name of an attribute says that its values are credentials.
func (n *Namer) Credential(attribute string) bool {
	return !slices.Contains(n.plain, attribute) && n.secrets.Match(attribute)
}

// Value returns the label of an attribute's value, unless a check names that attribute as a credential.
func (n *Namer) Value(s *policy.Snapshot, attribute, value string) string {
	return string(n.Finish(s, "", attribute, []byte(value), 0))
}

// Forms returns all labels that checks may have given a value, to look for it among those that were kept. The first is
// that of [Namer.Value].
func (n *Namer) Forms(s *policy.Snapshot, attribute, value string) []string {
	forms := []string{n.Value(s, attribute, value), string(s.AppendValueHash([]byte(value), 0, 0))}
	if attribute == InlineKey && isLongKey(value) {
		forms = append(forms, string(n.AppendInlineKey(s, nil, value)))
	}
	return slices.Compact(forms)
}

// Finish replaces the value b[from:] of an attribute by its label, which is valid UTF-8. credentials is the value of
// [credential.Attribute] in the check.
func (n *Namer) Finish(s *policy.Snapshot, credentials, attribute string, b []byte, from int) []byte {
	value, keep := b[from:], 0
	if !n.Hidden(attribute) && !credential.Named(credentials, attribute) {
		if len(value) <= MaxValue && utf8.Valid(value) {
			return b
		}
		keep = validPrefix(value, MaxValue-hashLength)
	}
	return s.AppendValueHash(b, from, keep)
}

// AppendInlineKey appends the label of the key of a limit that a request brought along. A long key may be a credential, so
// it is shortened to its beginning and its hash.
func (n *Namer) AppendInlineKey(s *policy.Snapshot, b []byte, key string) []byte {
	from := len(b)
	b = append(b, key...)
	if n.Hidden(InlineKey) || !isLongKey(key) {
		return n.Finish(s, "", InlineKey, b, from)
	}
	return s.AppendValueHash(b, from, validPrefix(b[from:], longKey-hashLength))
}

// isLongKey reports whether an inline key is long, and neither an IP address nor an email address.
func isLongKey(key string) bool {
	if len(key) < longKey {
		return false
	}
	_, isIP := pattern.ParseAddr(key)
	user, host, _ := strings.Cut(key, "@")
	isEmail := len(user) <= maxEmailUser && strings.Contains(host, ".") && !strings.ContainsAny(key, ":/| ")
	return !isIP && !isEmail
}

// Hashed reports whether a label has the form of a hash, or of a value that was cut. The value is not known then.
func Hashed(label string) bool {
	at := len(label) - hashLength
	cutTo := func(most int) bool { return len(label) > most-utf8.UTFMax && len(label) <= most }
	return (at == 0 || cutTo(MaxValue) || cutTo(longKey)) && label[at] == '#' && strings.Trim(label[at+1:], "0123456789abcdef") == ""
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

// Begin appends a name. The value is appended to the result, which [Set.End] then closes.
func (t Set) Begin(name string) (open Set, from int) {
	t = append(append(append(t, byte(len(name))), name...), 0)
	return t, len(t)
}

// End closes the pair that [Set.Begin] has opened, once its value is a label.
func (t Set) End(from int) Set {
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
