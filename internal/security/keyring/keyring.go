// Package keyring reads and writes files of AES-256 keys: a key in base64 on each line. The first key
// encrypts, and all decrypt. A key may also be 64 hex digits, and a file may be the 32 bytes of one key.
//
// All functions are safe for concurrent use. No error holds a part of a key.
package keyring

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"unicode"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/smallfile"
)

// MaxKeys is how many keys a file may have. A message that no key opens is tried with each.
const MaxKeys = 16

// A Key is a key of AES-256.
type Key [32]byte

// New returns a random key.
func New() (k Key) {
	_, _ = rand.Read(k[:]) // it never fails
	return k
}

// Format hides the key from package fmt.
func (Key) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("[key]")) }

// Read returns the keys of a file.
func Read(path string) ([]Key, error) {
	text, err := smallfile.Read(path)
	if err != nil && !errors.Is(err, fs.ErrPermission) && hasKey(path) {
		return nil, errors.New("there is no such file, and its name looks like a key: write the key to a file, and give the file's name")
	}
	if err != nil {
		return nil, err
	}
	keys, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}

// hasKey reports whether a text has a key between quotes, separators or white space, or is one.
func hasKey(text string) bool {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`"',;[]\`, r) }
	return slices.ContainsFunc(strings.FieldsFunc(text, isSeparator), func(word string) bool {
		raw, err := decode(word)
		return err == nil && len(raw) == len(Key{})
	})
}

const remedy = "make one with `openssl rand -base64 32`"

// Parse returns the keys of a file's text, each once. It skips blank lines and those that begin with #.
func Parse(text []byte) ([]Key, error) {
	if len(text) == len(Key{}) && strings.ContainsFunc(string(text), binary) { // a text of that length is no random key
		return []Key{Key(text)}, nil
	}
	var keys []Key
	number := 0
	for line := range strings.Lines(string(filetext.Decode(text))) {
		number++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		raw, err := decode(line)
		switch {
		case err != nil:
			return nil, fmt.Errorf("line %d is not a key in base64: %s", number, remedy)
		case len(raw) != len(Key{}):
			return nil, fmt.Errorf("the key in line %d has %d bytes, not %d: %s", number, len(raw), len(Key{}), remedy)
		case slices.Contains(keys, Key(raw)):
		case len(keys) == MaxKeys:
			return nil, fmt.Errorf("there are more than %d keys: take out those that are no longer used", MaxKeys)
		default:
			keys = append(keys, Key(raw))
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("there is no key: " + remedy)
	}
	return keys, nil
}

// binary reports whether r stands in no text.
func binary(r rune) bool {
	return r == unicode.ReplacementChar || unicode.IsControl(r) && !unicode.IsSpace(r)
}

// decode returns the bytes of a line in base64, or of 64 hex digits, which are no key in base64.
func decode(line string) ([]byte, error) {
	if raw, err := hex.DecodeString(line); err == nil && len(raw) == len(Key{}) {
		return raw, nil
	}
	return base64.RawStdEncoding.DecodeString(strings.TrimRight(line, "="))
}

// Text returns what Parse reads as keys.
func Text(keys ...Key) []byte {
	var text []byte
	for _, k := range keys {
		text = append(base64.StdEncoding.AppendEncode(text, k[:]), '\n')
	}
	return text
}
