package records

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A Table is all records of a moment. It is immutable; a nil Table has none.
type Table struct {
	clients sharded[*Client]
	limited sharded[*Client] // those of clients that have limits of their own
	former  sharded[*Client] // what stays of removed records
	domains sharded[int]     // how many clients each domain has, under an empty name
	lists   sharded[*set]
	acting  map[string][]policy.ActingList // lists with an action by domain, blocking ones first
	// hashed is the number of clients whose ids are hashes.
	hashed int
	// hasHistory is set once the past of a client was kept.
	hasHistory bool
	// hasDigests is set once the id of a client was a digest.
	hasDigests bool

	sorted atomic.Pointer[[]*Client] // all clients by domain and id; nil until they are listed
}

var _ policy.Records = (*Table)(nil)

// A set is a list as it is looked up.
type set struct {
	list   *List // without entries
	values sharded[*entry]
	nets   networkIndex // the values that are addresses or networks; nil if there never was one

	hasDigests bool // a value is or was a digest

	rangesEnd int64 // of a list of a bot's addresses: when its last entry ends, in nanoseconds
}

// An entry is an Entry with its end in nanoseconds.
type entry struct {
	*Entry
	until int64 // 0 = never
}

func (e *entry) ended(now int64) bool { return e.until != 0 && now >= e.until }

// Client implements [policy.Records].
func (t *Table) Client(domain, id string, now int64) *policy.Client {
	if t == nil || t.clients.size+t.former.size == 0 {
		return nil
	}
	c := t.KnownClient(domain, id)
	switch {
	case c == nil:
		return nil
	case c.Expires != nil && t.GetClient(domain, id) == nil: // it was removed, perhaps before the clock was set back
		return c.get().afterRecord
	}
	return c.Compiled(now)
}

// HasClients reports whether a domain has a client's record. One that has expired counts while it is stored.
func (t *Table) HasClients(domain string) bool {
	return t != nil && t.domains.get(name{domain, ""}) > 0
}

// HasHashedClients reports whether the id of any record is a hash.
func (t *Table) HasHashedClients() bool { return t != nil && t.hashed > 0 }

// InList implements [policy.Records].
func (t *Table) InList(domain, list, value string, now int64) bool {
	s := t.seen(domain, list)
	return s != nil && s.holds(value, now)
}

// seen returns the domain's own list of a name, or else that of all domains, or nil.
func (t *Table) seen(domain, list string) *set {
	if t == nil || t.lists.size == 0 {
		return nil
	}
	if s := t.lists.get(name{domain, list}); s != nil {
		return s
	}
	return t.lists.get(name{document.Global, list})
}

// holds reports whether a value is in the list, or in the longest network that has not
// ended.
func (s *set) holds(value string, now int64) bool {
	e := s.find(value, now)
	return e != nil && !e.Except && !e.ended(now)
}

// find returns the entry of a value, or that of its longest network that has not ended. It returns nil if there is none.
func (s *set) find(value string, now int64) *entry {
	var ip netip.Addr
	if s.nets != nil {
		ip, _ = pattern.ParseAddr(value)
	}
	if !ip.IsValid() {
		return s.entryOf(value)
	}
	return s.nets.find(ip, now)
}

// ActingLists returns the lists of one domain that allow or block. The result must not be changed.
func (t *Table) ActingLists(domain string) []policy.ActingList {
	if t == nil {
		return nil
	}
	return t.acting[domain]
}

// ListAccess implements [policy.Records].
func (t *Table) ListAccess(domain string, r policy.Values, now int64) *policy.ActingList {
	if t == nil || len(t.acting) == 0 {
		return nil
	}
	var best *policy.ActingList
	for _, d := range [...]string{domain, document.Global} {
		for i := range t.acting[d] {
			a := &t.acting[d][i]
			if best != nil && a.Access <= best.Access {
				break // blocking ones come first
			}
			value := r.Value(a.Attribute)
			if value == "" || d == document.Global && t.lists.get(name{domain, a.Name}) != nil {
				continue // a domain's own list stands for that of all domains
			}
			if t.lists.get(name{d, a.Name}).holds(value, now) {
				best = a
			}
		}
	}
	return best
}

// A Block is an entry of a list that blocks.
type Block struct {
	Entry
	Domain, List, Attribute string
}

// Blocks returns the entries that block a value of an attribute in a domain, one for each list.
func (t *Table) Blocks(domain, attribute, value string, now int64) (blocks []Block) {
	if t == nil {
		return nil
	}
	for _, d := range slices.Compact([]string{domain, document.Global}) {
		for _, a := range t.acting[d] {
			s := t.seen(domain, a.Name)
			if a.Access == policy.Block && a.Attribute == attribute && s.list.Domain == d && s.holds(value, now) {
				blocks = append(blocks, Block{*s.find(value, now).Entry, d, a.Name, attribute})
			}
		}
	}
	return blocks
}

// HasList reports whether a domain sees a list.
func (t *Table) HasList(domain, list string) bool {
	return t != nil && (t.lists.get(name{domain, list}) != nil || t.lists.get(name{document.Global, list}) != nil)
}

// OwnList reports whether a domain has a list of its own by that name, and returns its action. Unlike
// [Table.GetList] it does not copy the entries.
func (t *Table) OwnList(domain, list string) (action string, ok bool) {
	if s := t.seen(domain, list); s != nil && s.list.Domain == domain {
		return s.list.Action, true
	}
	return "", false
}

// GetClient returns a client's record as it was written, nil for none. One that has expired is
// still there.
func (t *Table) GetClient(domain, id string) *Client {
	if t == nil {
		return nil
	}
	if c := t.clients.get(name{domain, id}); c != nil || !t.hasDigests {
		return c
	}
	return byDigest(&t.clients, name{domain, id})
}

// GetList returns a domain's own list with its entries sorted by value, nil for none.
func (t *Table) GetList(domain, list string) *List {
	if t == nil {
		return nil
	}
	s := t.lists.get(name{domain, list})
	if s == nil {
		return nil
	}
	return s.whole()
}

func (s *set) whole() *List {
	l := *s.list
	l.Entries = make([]Entry, 0, s.values.size)
	for _, e := range s.values.all() {
		l.Entries = append(l.Entries, *e.Entry)
	}
	slices.SortFunc(l.Entries, func(a, b Entry) int { return cmp.Compare(a.Value, b.Value) })
	return &l
}

// Clients returns the clients of a domain by id; of all domains, by domain and id, for "".
func (t *Table) Clients(domain string) iter.Seq[*Client] { return t.ClientsAfter(domain, Position{}) }

// A Position is a place in the order of records. The zero Position lies before all of them.
type Position struct{ Domain, Name string }

func (p Position) before(n name) bool { return name{p.Domain, p.Name}.compare(n) < 0 }

// ClientsAfter is Clients for those behind a position. A table sorts its clients once, so further
// pages cost only what they hold.
func (t *Table) ClientsAfter(domain string, p Position) iter.Seq[*Client] {
	all := t.sortedClients()
	all = all[sort.Search(len(all), func(i int) bool { return all[i].Domain >= domain && p.before(all[i].name()) }):]
	return slices.Values(all[:sort.Search(len(all), func(i int) bool { return domain != "" && all[i].Domain > domain })])
}

func (t *Table) sortedClients() []*Client {
	if t == nil {
		return nil
	}
	if all := t.sorted.Load(); all != nil {
		return *all
	}
	all := make([]*Client, 0, t.clients.size)
	for _, c := range t.clients.all() {
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b *Client) int { return a.name().compare(b.name()) })
	t.sorted.Store(&all)
	return all
}

// ClientsWithLimits returns the clients of a domain that have limits of their own, by id. It
// visits no client without limits. Former clients that have grants are among them.
func (t *Table) ClientsWithLimits(domain string) iter.Seq[*Client] {
	var all []*Client
	if t != nil {
		for _, n := range namesIn(&t.limited, domain) {
			all = append(all, t.limited.get(n))
		}
	}
	return slices.Values(all)
}

// Lists returns the lists of a domain by name; of all domains, by domain and name, for "".
func (t *Table) Lists(domain string) iter.Seq[*List] { return t.ListsAfter(domain, Position{}) }

// ListsAfter is Lists for those behind a position.
func (t *Table) ListsAfter(domain string, p Position) iter.Seq[*List] {
	return func(yield func(*List) bool) {
		if t == nil {
			return
		}
		for _, n := range namesIn(&t.lists, domain) {
			if p.before(n) && !yield(t.lists.get(n).whole()) {
				return
			}
		}
	}
}

// Counts returns how many clients and lists there are.
func (t *Table) Counts() (clients, lists int) {
	if t == nil {
		return 0, 0
	}
	return t.clients.size, t.lists.size
}
