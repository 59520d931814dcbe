package policy

import "github.com/weir-io/weir/bucket"

// First bytes of the hashed texts of limits that a request brings along. No policy's
// texts begin with them.
const (
	hashInlineKey   = 'i'
	hashInlineLimit = 'j'
)

// InlineHash returns the hash of a key under a limit that a request brings along. Its buckets
// are never those of a policy.
func (s *Snapshot) InlineHash(domain, name, key string) bucket.Hash {
	var buf [256]byte
	return s.inline.hash(appendText(appendText(appendText(append(buf[:0], hashInlineKey), domain), name), key))
}

// InlineLimitHash returns the own hash of a limit that a request brings along.
func (s *Snapshot) InlineLimitHash(domain, name string) bucket.Hash {
	return s.inline.hash(appendText(appendText([]byte{hashInlineLimit}, domain), name))
}

// WithInlineSecret returns s with another secret for the hashes of inline limits and their keys.
func (s *Snapshot) WithInlineSecret(secret Secret) *Snapshot {
	next := *s
	next.inline = secret.key()
	return &next
}
