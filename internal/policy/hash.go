package policy

import (
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/dchest/siphash"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/policy/canon"
	"github.com/weir-io/weir/internal/policy/document"
)

// The first byte of every hashed text says whether it names a key or a limit, so that no
// key and no limit share an input.
const (
	hashKey   = 'k'
	hashLimit = 'l'
	hashMAC   = 'm' // alone: its hash is the key of MACs
)

// sipKey is a Secret as SipHash takes it.
type sipKey struct{ k0, k1 uint64 }

func (s Secret) key() sipKey {
	return sipKey{binary.LittleEndian.Uint64(s[:8]), binary.LittleEndian.Uint64(s[8:])}
}

func (k sipKey) hash(b []byte) bucket.Hash {
	hi, lo := siphash.Hash128(k.k0, k.k1, b)
	return bucket.Hash{Hi: hi, Lo: lo}
}

// limitHash is a limit's own hash: a bucket's name is its key's hash xor this. It names the
// policy too: when memory is full, the keys of one limit share buckets of this name,
// and other policies' limits of the same name must not share those with them.
func (k sipKey) limitHash(domain, policyID, name string) bucket.Hash {
	return k.hash(appendText(appendText(appendText([]byte{hashLimit}, domain), policyID), name))
}

// MAC returns the authentication code of a message by the cluster's secret. All nodes of a cluster give the same.
func (s *Snapshot) MAC(message []byte) (mac [16]byte) {
	derived := s.macKey.hash([]byte{hashMAC})
	sum := sipKey{derived.Hi, derived.Lo}.hash(message)
	binary.BigEndian.PutUint64(mac[:], sum.Hi)
	binary.BigEndian.PutUint64(mac[8:], sum.Lo)
	return mac
}

// AppendValueHash replaces the value b[from:] by its first keep bytes, a #, and twelve digits of its hash. That is how
// weir shows a secret. Among a million values, two are alike in 1 of 500 clusters.
func (s *Snapshot) AppendValueHash(b []byte, from, keep int) []byte {
	// Tokens are signed with the same key. None of their messages begins with this byte.
	const purpose, shownBytes = 0xff, 6
	b = slices.Insert(b, from, purpose)
	sum := s.MAC(b[from:])
	b = slices.Delete(b, from, from+1)
	return hex.AppendEncode(append(b[:from+keep], '#'), sum[:shownBytes])
}

// WithMAC returns s with MACs by another secret. The hashes of keys stay as they are.
func (s *Snapshot) WithMAC(secret Secret) *Snapshot {
	next := *s
	next.macKey = secret.key()
	return &next
}

// appendText appends a text after its length: what is composed so is read in one way
// only.
func appendText[T string | []byte](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// A keyer composes what is hashed of a policy's key: domain, policy id, and the key's
// attributes as name and value in the order of their names. The head is hashed once, and
// its hash is the key under which the rest is hashed for each request.
type keyer struct {
	key   sipKey
	parts []keyPart
	head  []byte // all that is the same for every request, up to the first name
}

// A keyPart is one attribute of a key.
type keyPart struct {
	attribute int32
	name      []byte       // after its length; nil for the first, whose name is in head
	canon     *canon.Canon // nil if values stay as they are
	vanishes  bool         // canon may leave nothing of a value
	isPath    bool         // the attribute is path, whose parameters a key drops
	// hasTemplates is set if a template stands for the value. It sees an escaped slash within its segment.
	hasTemplates bool
	folded       bool // see [document.KeyPart.Folded]
	// segment is nil unless the part is a segment of the path. attribute is then the number of path.
	segment *document.KeyPart
}

func newKeyer(secret sipKey, domain string, p *document.Policy, number func(string) int32) keyer {
	var k keyer
	k.head = appendText(appendText([]byte{hashKey}, domain), p.BucketID())
	k.head = binary.AppendUvarint(k.head, uint64(len(p.Key)))
	for i := range p.Key {
		part, name := keyPart{attribute: number(p.Key[i].Source())}, p.Key[i].Attribute
		part.isPath, part.folded = name == httpattr.NamePath, p.Key[i].Folded
		if p.Key[i].Segment > 0 {
			part.segment = &p.Key[i]
		}
		if c := &p.Key[i].Canon; !c.None() {
			part.canon, part.vanishes, part.hasTemplates = c, c.MayVanish(), c.Templates() != nil
		}
		if steps := p.Key[i].Canon.Written(); steps != "" { // an implied step leaves IPv4 addresses their buckets
			name += "|" + steps // another spelling is another key; no name has a bar
		}
		if i == 0 {
			k.head = appendText(k.head, name)
		} else {
			part.name = appendText(nil, name)
		}
		k.parts = append(k.parts, part)
	}
	derived := secret.hash(k.head)
	k.key = sipKey{derived.Hi, derived.Lo}
	return k
}

// hash returns H for a request's values.
func (k *keyer) hash(sc *choiceScratch) bucket.Hash {
	if sc.facts.Digests {
		if hash, ok := k.byAlias(sc); ok {
			return hash
		}
	}
	sc.key = k.compose(sc.key[:0], sc)
	return k.key.hash(sc.key)
}

// compose appends what follows the head for a request's values to b.
func (k *keyer) compose(b []byte, sc *choiceScratch) []byte {
	for i := range k.parts {
		p := &k.parts[i]
		if i > 0 {
			b = append(b, p.name...)
		}
		if p.canon == nil {
			b = appendText(b, sc.keyValue(p))
		} else {
			b = appendText(b, p.canon.Apply(sc.keyValue(p), &sc.ips[p.attribute], &sc.spelled))
		}
	}
	return b
}

// has reports whether a request has a value for a part of a key.
func (sc *choiceScratch) has(p *keyPart) bool {
	value := sc.keyValue(p)
	return value != "" && (!p.vanishes || len(p.canon.Apply(value, &sc.ips[p.attribute], &sc.spelled)) > 0)
}
