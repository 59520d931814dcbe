package policy

import (
	"encoding/binary"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
)

// Aliases are the keyed hashes of a client's secret id, under which its statistics, bills and buckets are stored. They cannot
// be computed from the id's digest, so they are kept beside the record. They are valid only in their cluster.
//
// The bytes are the id's label, its link, and then the name and the hash of each key. Aliases are empty if the cluster has
// never been given the id itself.
type Aliases string

const (
	labelLength = len("#0123456789ab")
	// aliasLength is the number of bytes for one key: 4 of its name, and 16 of its hash.
	aliasLength = 20
	// maxAliases bounds the keys of one client. Plans that share their counts have one key.
	maxAliases = 16
)

// Label returns the hash by which statistics and bills show the id, or "".
func (a Aliases) Label() string { return a.text(0) }

// Link returns what [Snapshot.Link] has given for the client, or "".
func (a Aliases) Link() string { return a.text(1) }

func (a Aliases) text(i int) string {
	if len(a) < 2*labelLength {
		return ""
	}
	return string(a[i*labelLength : (i+1)*labelLength])
}

func (a Aliases) key(name uint32) (hash bucket.Hash, ok bool) {
	for rest := []byte(a[min(len(a), 2*labelLength):]); len(rest) >= aliasLength; rest = rest[aliasLength:] {
		if binary.BigEndian.Uint32(rest) == name {
			return bucket.Hash{Hi: binary.BigEndian.Uint64(rest[4:]), Lo: binary.BigEndian.Uint64(rest[12:])}, true
		}
	}
	return hash, false
}

// Link returns a keyed hash of a client's id that is shown nowhere. The ledger finds a record by it.
func (s *Snapshot) Link(id string) string {
	return string(s.AppendValueHash([]byte("link\x00"+id), 0, 0))
}

// name tells a keyer from the others of its cluster.
func (k *keyer) name() uint32 { return uint32(k.key.hash(nil).Lo) }

// Aliaser returns a function that makes the aliases of a domain's client from its id and its link. They cover the present
// policies whose key is the client alone.
func (s *Snapshot) Aliaser(domain string) func(id, link string) Aliases {
	var keyers []*keyer
	var policies []*CompiledPolicy
	attribute := s.ClientAttribute(domain)
	for _, d := range s.documents(domain) {
		for i := 0; d != nil && i < len(d.policies) && len(keyers) < maxAliases; i++ {
			p, k := &d.policies[i], &d.entries[d.place[i]].keyer
			ofClient := !p.Unlimited && len(p.spec.Key) == 1 && p.spec.Key[0].Attribute == attribute
			if ofClient && !slices.ContainsFunc(keyers, func(o *keyer) bool { return o.key == k.key }) {
				keyers, policies = append(keyers, k), append(policies, p)
			}
		}
	}
	return func(id, link string) Aliases {
		b := append(s.AppendValueHash([]byte(id), 0, 0), link...)
		for i, k := range keyers {
			hash := k.key.hash(appendText(nil, policies[i].spec.Key[0].Spell(id)))
			b = binary.BigEndian.AppendUint32(b, k.name())
			b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, hash.Hi), hash.Lo)
		}
		return Aliases(b)
	}
}

// An aliasSource is [Records] that keeps the aliases of clients.
type aliasSource interface {
	Aliases(domain, id string) Aliases
}

// byAlias returns the hash of a key that has the digest of the client's id in place of that id. ok is false for other keys.
func (k *keyer) byAlias(sc *choiceScratch) (hash bucket.Hash, ok bool) {
	for i := range k.parts {
		id := sc.keyValue(&k.parts[i])
		if !credential.IsDigest(id) {
			continue
		}
		if source, has := sc.facts.Records.(aliasSource); has {
			hash, ok = source.Aliases(sc.domain, id).key(k.name())
		}
		sc.lacksAlias = sc.lacksAlias || !ok
	}
	return hash, ok
}

// LacksAlias reports whether a request has the digest of an id, and the buckets of some winner cannot be found by that.
// The hash of such a winner is not that of the client.
func (c *Choice) LacksAlias() bool { return c.scratch.lacksAlias }

// recordValue returns a value as records and lists are asked for it. A digest is known to all who can read a backup, so it
// finds nothing in a check.
func (sc *choiceScratch) recordValue(value string) string {
	if credential.IsDigest(value) && !sc.facts.Digests {
		return ""
	}
	return value
}

// listValues are the attributes of a request as lists see them.
type listValues choiceScratch

// Value implements [Values].
func (v *listValues) Value(attribute string) string {
	sc := (*choiceScratch)(v)
	return sc.recordValue(sc.Value(attribute))
}
