package credential

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"unsafe"
)

// A digest is the form in which a record or a list stores a credential: a prefix and the SHA-256 of the value, in lower-case
// hex. It has no key, so every cluster can match it. A key would not protect it either, since backups hold the cluster's keys.
const digestPrefix = "#sha256:"

// DigestLength is the number of bytes of a digest.
const DigestLength = len(digestPrefix) + 2*sha256.Size

// AppendDigest appends the digest of a value.
func AppendDigest(b []byte, value string) []byte {
	sum := sha256.Sum256(unsafe.Slice(unsafe.StringData(value), len(value))) // a conversion would allocate for a long value
	return hex.AppendEncode(append(b, digestPrefix...), sum[:])
}

// Digest returns the digest of a value, or the value itself if it is a digest.
func Digest(value string) string {
	if IsDigest(value) {
		return value
	}
	return string(AppendDigest(make([]byte, 0, DigestLength), value))
}

// IsDigest reports whether a string has the form of a digest.
func IsDigest(s string) bool {
	return len(s) == DigestLength && strings.HasPrefix(s, digestPrefix) && strings.Trim(s[len(digestPrefix):], "0123456789abcdef") == ""
}
