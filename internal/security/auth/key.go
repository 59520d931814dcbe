package auth

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
)

// An API key is weir_ID_SECRET. The secret is 32 random bytes in base64url, and then the CRC-32 of all the text
// before it in base62. Parts are found by their place, since base64url has '_' too.
const (
	KeyPrefix = "weir_"

	idLen       = 12
	randomBytes = 32
	randomLen   = 43
	checksumLen = 6
	secretAt    = len(KeyPrefix) + idLen + len("_")
	keyLen      = secretAt + randomLen + checksumLen

	idAlphabet = "abcdefghijklmnopqrstuvwxyz0123456789"
	base62     = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
)

// A Hash is the SHA-256 of the whole text of a key.
type Hash [sha256.Size]byte

// A Key is what is stored of an API key. Its times are nanoseconds since the Unix epoch.
type Key struct {
	ID      string
	Hash    Hash
	Created int64
	Expires int64 // 0 = when its principal does
}

// NewKey makes an API key from a source of secure randomness. It returns the text, which only the key's owner
// may see, and the id and hash to store.
func NewKey(random io.Reader) (text string, stored Key, err error) {
	var b [2*idLen + randomBytes]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return "", Key{}, fmt.Errorf("make a key: %w", err)
	}
	id := make([]byte, idLen)
	for i := range id {
		id[i] = idAlphabet[(int(b[2*i])<<8|int(b[2*i+1]))%len(idAlphabet)]
	}
	text = KeyPrefix + string(id) + "_" + base64.RawURLEncoding.EncodeToString(b[2*idLen:])
	text += checksum(text)
	return text, Key{ID: string(id), Hash: hashOf(text)}, nil
}

// ParseKey returns the id of an API key, and whether the text has the form and the checksum of one.
func ParseKey(text string) (id string, ok bool) {
	if len(text) != keyLen || !strings.HasPrefix(text, KeyPrefix) || text[secretAt-1] != '_' {
		return "", false
	}
	body := text[:keyLen-checksumLen]
	if !IsKeyID(idOf(text)) || strings.Trim(body[secretAt:], base62+"-_") != "" || checksum(body) != text[len(body):] {
		return "", false
	}
	return strings.Clone(idOf(text)), true // the id must not keep the secret in memory
}

// IsKeyID reports whether a text has the form of a key's id.
func IsKeyID(id string) bool { return len(id) == idLen && strings.Trim(id, idAlphabet) == "" }

// idOf returns the id in a text that is as long as a key.
func idOf(text string) string { return text[len(KeyPrefix) : secretAt-1] }

// HashOfKey returns the hash of a key, or the zero Hash if the text does not have a key's length.
func HashOfKey(text string) Hash {
	if len(text) != keyLen {
		return Hash{}
	}
	return hashOf(text)
}

// hashOf returns the hash of a text that is as long as a key. It allocates nothing.
func hashOf(text string) Hash {
	var b [keyLen]byte
	copy(b[:], text)
	return sha256.Sum256(b[:])
}

func checksum(body string) string {
	var digits [checksumLen]byte
	sum := crc32.ChecksumIEEE([]byte(body))
	for i := checksumLen - 1; i >= 0; i-- {
		digits[i], sum = base62[sum%62], sum/62
	}
	return string(digits[:])
}
