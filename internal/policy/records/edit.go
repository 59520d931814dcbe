package records

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/credential"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// ErrNoRecord is wrapped by the error of a change of a record that does not exist.
var ErrNoRecord = errors.New("there is no such record")

// An Edit makes the next Table. It belongs to one goroutine, and ends with [Edit.Table].
type Edit struct {
	clients edit[*Client]
	limited edit[*Client]
	former  edit[*Client]
	domains edit[int]
	lists   edit[*set]
	acting  map[string][]policy.ActingList
	hashed  int
	copied  bool // whether acting is the edit's own

	hasHistory bool
	hasDigests bool
}

// Edit begins a change of the table, which itself stays as it is.
func (t *Table) Edit() *Edit {
	e := &Edit{}
	if t != nil {
		e.clients.sharded, e.limited.sharded, e.lists.sharded, e.acting = t.clients, t.limited, t.lists, t.acting
		e.domains.sharded, e.hashed = t.domains, t.hashed
		e.former.sharded, e.hasHistory, e.hasDigests = t.former, t.hasHistory, t.hasDigests
	}
	return e
}

// PutClient adds a client's record, or replaces the one that it has.
func (e *Edit) PutClient(c *Client) {
	e.removeFormer(c.name())
	e.hasHistory = e.hasHistory || len(c.get().past) > 0
	e.hasDigests = e.hasDigests || credential.IsDigest(c.ID)
	if e.clients.get(c.name()) == nil {
		e.count(c.name(), 1)
	}
	e.clients.put(c.name(), c)
	if len(c.Limits)+len(c.Overrides)+len(c.Grants) > 0 {
		e.limited.put(c.name(), c)
	} else {
		e.limited.remove(c.name())
	}
}

// RemoveClient reports whether there was a record.
func (e *Edit) RemoveClient(domain, id string) bool {
	if !e.clients.remove(name{domain, id}) {
		return false
	}
	e.limited.remove(name{domain, id})
	e.count(name{domain, id}, -1)
	return true
}

// count changes the number of a domain's clients, and that of all clients whose ids are hashes.
func (e *Edit) count(client name, by int) {
	if IsHash(client.name) {
		e.hashed += by
	}
	n := name{client.domain, ""}
	if clients := e.domains.get(n) + by; clients > 0 {
		e.domains.put(n, clients)
	} else {
		e.domains.remove(n)
	}
}

// MakeRoom removes the clients that have expired at now, in nanoseconds since the Unix epoch, if
// there are more than most clients.
func (e *Edit) MakeRoom(most int, now int64) {
	if e.clients.size <= most {
		return
	}
	for n, c := range e.clients.all() {
		if c.Expired(now) {
			e.RemoveClient(n.domain, n.name)
		}
	}
}

// PutList adds a list, or replaces the domain's list of that name whole.
func (e *Edit) PutList(l *List) {
	spec := *l
	spec.Entries = nil
	s := &set{list: &spec}
	values := edit[*entry]{}
	for i := range l.Entries {
		one := newEntry(l.Entries[i])
		s.hasDigests = s.hasDigests || credential.IsDigest(one.Value)
		values.put(name{"", one.Value}, one)
		if net, ok := networkOf(one.Value); ok {
			if s.nets == nil {
				s.nets = newNetworkIndex()
			}
			s.nets.insert(net, one)
		}
	}
	s.values = values.done()
	s.noteRanges()
	e.lists.put(name{l.Domain, l.Name}, s)
	access, _ := parseAccess("", l.Action) // checked before
	e.act(l.Domain, policy.ActingList{Name: l.Name, By: "list:" + l.Name, Attribute: l.Attribute, Access: access})
}

// act notes what a list does; one without an action is forgotten.
func (e *Edit) act(domain string, a policy.ActingList) {
	rest := slices.DeleteFunc(slices.Clone(e.acting[domain]), func(o policy.ActingList) bool { return o.Name == a.Name })
	if a.Access != policy.NoAccess {
		rest = append(rest, a)
	}
	if len(rest) == len(e.acting[domain]) && a.Access == policy.NoAccess {
		return
	}
	if !e.copied {
		e.copied = true
		if e.acting = maps.Clone(e.acting); e.acting == nil {
			e.acting = map[string][]policy.ActingList{}
		}
	}
	if len(rest) == 0 {
		delete(e.acting, domain)
		return
	}
	slices.SortFunc(rest, func(a, b policy.ActingList) int {
		return cmp.Or(cmp.Compare(b.Access, a.Access), cmp.Compare(a.Name, b.Name))
	})
	e.acting[domain] = rest
}

// RemoveList reports whether there was a list.
func (e *Edit) RemoveList(domain, list string) bool {
	e.act(domain, policy.ActingList{Name: list})
	return e.lists.remove(name{domain, list})
}

// ChangeEntries removes values from a list and then adds others, in a change of a version at a
// time. If the list would be too long, entries that have ended make room. The error is that of
// AddEntries; the edit is of no use then.
func (e *Edit) ChangeEntries(domain, list string, add []Entry, remove []string, version bucket.PolicyVersion, at time.Time) error {
	s := e.lists.get(name{domain, list})
	if s == nil {
		return fmt.Errorf("%w: create it with weir lists put", noList(domain, list))
	}
	if s.values.size+len(add) > maxEntries {
		e.PutList(s.whole().At(at.UnixNano()))
		s = e.lists.get(name{domain, list})
	}
	next, spec := *s, *s.list
	spec.Version, spec.Updated, next.list = version, at, &spec
	e.lists.put(name{domain, list}, &next)
	e.removeEntries(domain, list, remove)
	return e.addEntries(domain, list, add)
}

func noList(domain, list string) error {
	return fmt.Errorf("%w: domain %s has no list %q", ErrNoRecord, domain, list)
}

// addEntries adds values to a list; one that is there is replaced. The error says which entry
// is wrong, or that there is no such list; then nothing was added.
func (e *Edit) addEntries(domain, list string, entries []Entry) error {
	s := e.lists.get(name{domain, list})
	if s == nil {
		return noList(domain, list)
	}
	entries = slices.Clone(entries)
	for i := range entries {
		if err := entries[i].check(s.list.Attribute); err != nil {
			return fmt.Errorf("entries[%d].%w", i, err)
		}
	}
	next := *s
	values := edit[*entry]{sharded: s.values}
	for i := range entries {
		one := newEntry(entries[i])
		next.hasDigests = next.hasDigests || credential.IsDigest(one.Value)
		values.put(name{"", one.Value}, one)
		if net, ok := networkOf(one.Value); ok {
			if next.nets == nil {
				next.nets = newNetworkIndex()
			}
			next.nets = next.nets.with(net, one)
		}
	}
	if next.values = values.done(); next.values.size > maxEntries {
		return fmt.Errorf("list %q would have %d entries: a list has at most %d", list, next.values.size, maxEntries)
	}
	next.noteRanges()
	e.lists.put(name{domain, list}, &next)
	return nil
}

// removeEntries removes values from a list and returns how many were there.
func (e *Edit) removeEntries(domain, list string, removed []string) int {
	s := e.lists.get(name{domain, list})
	if s == nil {
		return 0
	}
	next, count, emptied := *s, 0, map[netip.Prefix]bool{}
	values := edit[*entry]{sharded: s.values}
	for _, v := range removed {
		one := Entry{Value: v}
		if one.check(s.list.Attribute) != nil || !values.remove(name{"", one.Value}) {
			continue
		}
		count++
		if net, ok := networkOf(one.Value); ok {
			next.nets = next.nets.without(net)
			emptied[net] = true
		}
	}
	if len(emptied) > 0 && s.list.Attribute != document.ClientIP { // such a list may spell a network in two ways
		for _, one := range values.all() {
			if net, ok := networkOf(one.Value); ok && emptied[net] {
				next.nets = next.nets.with(net, one)
			}
		}
	}
	next.values = values.done()
	e.lists.put(name{domain, list}, &next)
	return count
}

func newEntry(e Entry) *entry {
	until, _ := nanoseconds("until", e.Until) // checked before
	return &entry{&e, until}
}

// Table returns the records as they are after the edit.
func (e *Edit) Table() *Table {
	return &Table{
		clients: e.clients.done(), limited: e.limited.done(), domains: e.domains.done(), lists: e.lists.done(), acting: e.acting,
		hashed: e.hashed, former: e.former.done(), hasHistory: e.hasHistory, hasDigests: e.hasDigests,
	}
}
