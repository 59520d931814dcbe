package httpattr

import (
	"crypto/sha256"
	"encoding/hex"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
)

// MaxValue is the most bytes that the value of an attribute may have.
const MaxValue = bounds.MaxValue

// empty stands for a value of no bytes, which a check has no attribute for.
const empty = "\x00"

// digestPrefix begins the value that stands for bytes no value can have.
const digestPrefix = "sha256:"

// digestSize is the length of what digest returns.
const digestSize = len(digestPrefix) + 2*sha256.Size

// Value returns the attribute value for a text of any bytes: the text itself if it is
// one, that is 1 to [MaxValue] bytes of UTF-8. An empty text becomes the character
// U+0000, any other text "sha256:" and its hash in 64 hexadecimal digits. Different
// texts have different values.
func Value(text string) string {
	switch {
	case text == "":
		return empty
	case len(text) > MaxValue, !utf8.ValidString(text):
		return digest(text)
	}
	return text
}

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return digestPrefix + hex.EncodeToString(sum[:])
}
