package auth

import (
	"cmp"
	"crypto/subtle"
	"slices"
	"strings"
)

// An EndedKey is a key that no principal has any more. It is remembered so that its owner learns why it fails.
type EndedKey struct {
	ID      string
	Hash    Hash
	Revoked bool // else it has expired
	// Principal had the key. It is empty if an earlier release has stored the key.
	Principal string
}

// Contents are what is stored of a [Table].
type Contents struct {
	Version      uint64       // rises by one with each change
	Bootstrapped bool         // there is or was an admin of all domains
	Principals   []*Principal // sorted by name
	Ended        []EndedKey   // the newest last
}

// A Table is the principals of a cluster. It is immutable, and so is all that it refers to. The zero Table is empty.
type Table struct {
	Contents
	keys map[string]*knownKey // by id, those that have ended too
}

// A knownKey is all that a login needs to know of a key.
type knownKey struct {
	hash       Hash
	credential string
	owner      *Principal // nil if the key has ended
	end        int64
	revoked    bool
	principal  string // the name of the owner, or of the former one
}

// NewTable returns the table of some contents, which it keeps.
func NewTable(c Contents) *Table {
	t := &Table{Contents: c, keys: make(map[string]*knownKey, len(c.Principals)+len(c.Ended))}
	for _, k := range c.Ended {
		t.keys[k.ID] = &knownKey{hash: k.Hash, revoked: k.Revoked, principal: k.Principal}
	}
	for _, p := range c.Principals {
		for _, k := range p.Keys {
			t.keys[k.ID] = &knownKey{hash: k.Hash, credential: "key:" + k.ID, owner: p, end: p.End(&k), principal: p.Name}
		}
	}
	return t
}

// Newer returns the table of the higher version, and t if they are equal.
func (t *Table) Newer(other *Table) *Table {
	if other.Version > t.Version {
		return other
	}
	return t
}

// Search returns the place of a name among the principals, and whether it is there.
func (c *Contents) Search(name string) (int, bool) {
	return slices.BinarySearchFunc(c.Principals, name, func(p *Principal, name string) int { return strings.Compare(p.Name, name) })
}

// Principal returns the principal of a name, nil if there is none.
func (t *Table) Principal(name string) *Principal {
	if i, there := t.Search(name); there {
		return t.Principals[i]
	}
	return nil
}

// Owner returns the principal that has the key of an id, nil if none has.
func (t *Table) Owner(keyID string) *Principal {
	if k := t.keys[keyID]; k != nil {
		return k.owner
	}
	return nil
}

// ByKey returns the caller that an API key stands for at now. It allocates nothing for a key that works.
// Only the right secret learns that its key has expired or was revoked.
func (t *Table) ByKey(text string, now int64) (Caller, *Failure) {
	return t.ByHashedKey(text, HashOfKey(text), now)
}

// ByHashedKey is ByKey for a caller that has kept the [HashOfKey] of text.
func (t *Table) ByHashedKey(text string, hash Hash, now int64) (Caller, *Failure) {
	if len(text) != keyLen {
		return Caller{}, unknownKey(text)
	}
	k := t.keys[idOf(text)]
	if k == nil || subtle.ConstantTimeCompare(hash[:], k.hash[:]) != 1 {
		return Caller{}, unknownKey(text)
	}
	if p := k.owner; p != nil && !over(k.end, now) {
		return Caller{Name: p.Name, Credential: k.credential, Roles: p.Roles, Scope: p.Scope, EndsSoon: EndsSoon(k.end, now)}, nil
	}
	f := &Failure{Reason: Expired, Message: "the API key has expired: ask an admin for a new one", Credential: "key:" + idOf(text)}
	f.Principal = cmp.Or(k.principal, f.Credential)
	if k.revoked {
		f.Reason, f.Message = Revoked, "the API key was revoked: ask an admin for a new one"
	}
	return Caller{}, f
}

// unknownKey returns the refusal of a text that is no key of the table.
func unknownKey(text string) *Failure {
	id, ok := ParseKey(text)
	if !ok {
		return &Failure{Reason: Malformed, Message: "the credential is not an API key, or is cut or mistyped: a key is weir_ID_SECRET, 67 characters"}
	}
	return &Failure{Reason: Unknown, Message: "the API key is not known to this cluster: weir auth key create makes one", Credential: "key:" + id}
}

// ByName returns the caller whose name a credential has proved at now. It allocates nothing if it succeeds.
func (t *Table) ByName(name, credential string, now int64) (Caller, *Failure) {
	switch p := t.Principal(name); {
	case p == nil:
		return Caller{}, &Failure{
			Reason: Unknown, Credential: credential, Principal: name,
			Message: "there is no principal " + name + ": an admin makes it with weir auth put",
		}
	case p.Expired(now):
		return Caller{}, &Failure{
			Reason: Expired, Credential: credential, Principal: name,
			Message: "principal " + name + " has expired: an admin renews it with weir auth put",
		}
	default:
		return Caller{Name: p.Name, Credential: credential, Roles: p.Roles, Scope: p.Scope, EndsSoon: EndsSoon(p.Expires, now)}, nil
	}
}
