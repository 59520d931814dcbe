package records

import (
	"iter"
	"maps"
	"unsafe"

	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
)

// A credential is stored as its digest: see [credential.Digest]. Lookups take the credential or its digest.

// byDigest returns what a map has under the digest of a name. It does not allocate.
func byDigest[V any](s *sharded[V], n name) V {
	var room [credential.DigestLength]byte
	digest := credential.AppendDigest(room[:0], n.name)
	return s.get(name{n.domain, unsafe.String(&digest[0], len(digest))})
}

// HasDigests reports whether the table has ever had a digest as the id of a client.
func (t *Table) HasDigests() bool { return t != nil && t.hasDigests }

// Aliases returns those of a client's id. They are stored beside the record. c may be nil.
func (c *Client) Aliases() policy.Aliases {
	if c == nil {
		return ""
	}
	return c.get().aliases
}

// WithAliases returns a copy of the record that has other aliases.
func (c *Client) WithAliases(aliases policy.Aliases) *Client {
	next := *c
	next.set().aliases = aliases
	return &next
}

// Unlabelled reports whether the cluster has only the digest of a client's id, so that it does not know the hash by which
// statistics and bills show that id. c may be nil.
func (c *Client) Unlabelled() bool {
	return c != nil && c.get().aliases == "" && credential.IsDigest(c.ID)
}

// Link returns the hash by which the ledger finds the record of a row without the client's label. It never changes.
func (c *Client) Link(s *policy.Snapshot) string {
	if link := c.get().aliases.Link(); link != "" {
		return link
	}
	return s.Link(c.ID)
}

// Aliases returns those of a client that has or had a record.
func (t *Table) Aliases(domain, id string) policy.Aliases { return t.KnownClient(domain, id).Aliases() }

// Domains yields the domains that have clients, in no order. One that has only former clients may come several times.
func (t *Table) Domains(yield func(string) bool) {
	if t == nil {
		return
	}
	for n := range t.domains.all() {
		if !yield(n.domain) {
			return
		}
	}
	for n := range t.former.all() {
		if !t.HasClients(n.domain) && !yield(n.domain) {
			return
		}
	}
}

// Readable reports whether the id of a client is neither a digest nor a hash.
func Readable(id string) bool { return !credential.IsDigest(id) && !IsHash(id) }

// ReadableValue reports whether the value of a list would be replaced by its digest. Addresses and networks would not.
func ReadableValue(value string) bool {
	_, isNetwork := networkOf(value)
	return !isNetwork && !credential.IsDigest(value)
}

// ReadableClients yields the present and former clients whose ids are [Readable], in no order. It leaves out those that
// [Edit.HashClient] would not change.
func (t *Table) ReadableClients(yield func(*Client) bool) {
	if t == nil {
		return
	}
	for _, some := range []*sharded[*Client]{&t.clients, &t.former} {
		for _, c := range some.all() {
			if Readable(c.ID) && t.mayHash(c) && !yield(c) {
				return
			}
		}
	}
}

// mayHash reports whether the grants of a client, and those that its digest may have, fit into one record.
func (t *Table) mayHash(c *Client) bool {
	if !t.hasDigests || len(c.Grants) == 0 {
		return true
	}
	other := t.KnownClient(c.Domain, credential.Digest(c.ID))
	return other == nil || len(grantsOfBoth(c, other)) <= terms.MaxGrants
}

// ReadableLists yields the lists of the attributes that pass a test, if they have a [ReadableValue].
func (t *Table) ReadableLists(test func(attribute string) bool) iter.Seq[Position] {
	return func(yield func(Position) bool) {
		if t == nil {
			return
		}
		for n, s := range t.lists.all() {
			if test(s.list.Attribute) && s.hasReadable() && !yield(Position{n.domain, n.name}) {
				return
			}
		}
	}
}

func (s *set) hasReadable() bool {
	for _, e := range s.values.all() {
		if ReadableValue(e.Value) {
			return true
		}
	}
	return false
}

// ListAttribute returns the attribute of a domain's own list, or "" if there is no such list.
func (t *Table) ListAttribute(domain, list string) string {
	if s := t.seen(domain, list); s != nil && s.list.Domain == domain {
		return s.list.Attribute
	}
	return ""
}

// StoredValue returns a value or its digest, whichever a domain's own list has. It returns "" if it has neither.
func (t *Table) StoredValue(domain, list, value string) string {
	if s := t.seen(domain, list); s != nil && s.list.Domain == domain {
		if e := s.entryOf(value); e != nil {
			return e.Value
		}
	}
	return ""
}

// entryOf returns the entry of a value or of its digest, or nil.
func (s *set) entryOf(value string) *entry {
	if e := s.values.get(name{"", value}); e != nil || !s.hasDigests {
		return e
	}
	return byDigest(&s.values, name{"", value})
}

// HashValues replaces the readable values of a list by their digests. If the list has both, the readable one's entry stays.
func (l *List) HashValues() {
	hashed := map[string]bool{}
	entries := make([]Entry, 0, len(l.Entries))
	for _, e := range l.Entries {
		if ReadableValue(e.Value) {
			e.Value = credential.Digest(e.Value)
			entries, hashed[e.Value] = append(entries, e), true
		}
	}
	for _, e := range l.Entries {
		if !ReadableValue(e.Value) && !hashed[e.Value] {
			entries = append(entries, e)
		}
	}
	l.Entries = entries
}

// HashList is [List.HashValues] for a stored list, if it exists.
func (e *Edit) HashList(domain, list string) {
	if s := e.lists.get(name{domain, list}); s != nil {
		l := s.whole()
		l.HashValues()
		e.PutList(l)
	}
}

// HashClient replaces the id of a present or former client by its digest. All else stays, including its version and its past.
//
// The digest may have a record too. The one of the id then stays, unless only that of the digest is present. With merge it
// gets the grants of both, and nothing changes if those are too many for one record.
func (e *Edit) HashClient(domain, id string, aliases policy.Aliases, merge bool) {
	c, digest := e.KnownClient(domain, id), credential.Digest(id)
	if c == nil {
		return
	}
	isPresent := e.clients.get(c.name()) != nil
	hashed := c.WithAliases(aliases)
	if other := e.KnownClient(domain, digest); other != nil && merge {
		grants := grantsOfBoth(c, other)
		if len(grants) > terms.MaxGrants {
			return
		}
		if !isPresent && e.clients.get(other.name()) != nil {
			hashed, isPresent = other.WithAliases(aliases), true
		}
		hashed.Grants = grants
		hashed.compile()
	}
	hashed.ID = digest
	e.RemoveClient(domain, id)
	e.removeFormer(c.name())
	if isPresent {
		e.PutClient(hashed)
	} else {
		e.PutFormer(hashed)
	}
}

// grantsOfBoth returns the grants of two records of one client, each id once. Only the id of a sum of old grants may stand
// for two amounts, and the larger one includes the other. The result is nil if there are none.
func grantsOfBoth(c, other *Client) map[string]terms.Grant {
	if len(other.Grants) == 0 {
		return c.Grants
	}
	all := maps.Clone(other.Grants)
	for id, g := range c.Grants {
		if had, known := all[id]; !known || g.Amount >= had.Amount {
			all[id] = g
		}
	}
	return all
}
