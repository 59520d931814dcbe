package reputation

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/gaissmai/bart"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/source/listedit"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A holding is a list as a feed sees it at one time.
type holding struct {
	own      map[string]records.Entry // entries with the feed's note, by value, even if they have ended
	others   map[string]records.Entry // the operator's entries and exceptions in force
	excepted prefixSet
	inForce  int       // of own
	renewed  time.Time // when the oldest of own was written; zero if there is none
}

// A prefixSet is a set of networks. It is an interface so that Go does not compile bart's generic code again in every
// package that imports this one.
type prefixSet interface {
	Insert(netip.Prefix)
	LookupPrefix(netip.Prefix) bool
}

// owns reports whether the feed wrote an entry.
func (f *Feed) owns(e records.Entry) bool { return e.Note == f.mark() && !e.Except && e.Until != nil }

func (f *Feed) holdingOf(list *records.List, now time.Time) *holding {
	h := &holding{own: map[string]records.Entry{}, others: map[string]records.Entry{}, excepted: new(bart.Lite)}
	for _, e := range list.Entries {
		inForce := e.Until == nil || e.Until.After(now)
		switch {
		case f.owns(e):
			if h.own[e.Value] = e; inForce {
				h.inForce++
			}
			if written := e.Until.Add(-f.maxAge); h.renewed.IsZero() || written.Before(h.renewed) {
				h.renewed = written
			}
		case inForce:
			h.others[e.Value] = e
			if n, ok := listedit.NetworkOf(e.Value); ok && e.Except {
				h.excepted.Insert(n)
			}
		}
	}
	return h
}

// digest identifies the values of a list and its action. If it changes between two reads, the source is needed again.
func (h *holding) digest(list *records.List) []byte {
	sum := sha256.New()
	_, _ = fmt.Fprintln(sum, list.Attribute, list.Action, slices.Sorted(maps.Keys(h.own))) // a hash takes all
	for _, value := range slices.Sorted(maps.Keys(h.others)) {
		_, _ = fmt.Fprintln(sum, value, h.others[value].Except)
	}
	return sum.Sum(nil)
}

// A delta brings a list up to date.
type delta struct {
	changes          []*weirv1.RecordChange // none if it is up to date
	written, removed int
}

// deltaOf returns what makes old follow the networks that were read at now. old has no attribute if there is no list.
// read is nil if the source has not changed.
func (f *Feed) deltaOf(old *records.List, read networks, now time.Time) (d delta, err error) {
	h := f.holdingOf(old, now)
	if read == nil {
		read = networks{}
		for value := range h.own {
			read[value], _ = listedit.NetworkOf(value)
		}
	} else if err := f.admit(old, h, len(read)); err != nil {
		return d, err
	}
	// All entries are renewed together. They seem to be from the future after max_age was lowered.
	renew := now.Sub(h.renewed).Abs() >= f.maxAge/4
	mark, until := f.mark(), now.Add(f.maxAge).Truncate(time.Second).UTC()
	after := maps.Clone(h.others)
	var add []records.Entry
	for _, value := range slices.Sorted(maps.Keys(read)) {
		if _, taken := h.others[value]; taken || h.excepted.LookupPrefix(read[value]) {
			continue
		}
		e, has := h.own[value]
		if !has || renew {
			e = records.Entry{Value: value, Until: &until, Note: mark}
			add = append(add, e)
		}
		after[value] = e
	}
	if len(after) > records.MaxEntries {
		return d, fmt.Errorf("with the list's other entries there are %d: a list has at most %d", len(after), records.MaxEntries)
	}
	var remove []string
	for _, value := range slices.Sorted(maps.Keys(h.own)) {
		if _, stays := after[value]; !stays {
			remove = append(remove, value)
		}
	}
	d.written, d.removed = len(add), len(remove)
	if old.Attribute != "" && listedit.ActionOf(old) == f.action {
		d.changes, err = listedit.EntryChanges(f.domain, f.list, add, remove)
		return d, err
	}
	d.changes, err = f.rewrite(old, after)
	return d, err
}

// rewrite returns the changes that create the list, or give it the feed's action. If one change cannot hold all
// entries, the operator's come first: a failure in between then loses only what the next read brings back.
func (f *Feed) rewrite(old *records.List, entries map[string]records.Entry) ([]*weirv1.RecordChange, error) {
	list := &records.List{Domain: f.domain, Name: f.list, Attribute: document.ClientIP, Action: f.action}
	others, own := []records.Entry{}, []records.Entry{}
	for _, value := range slices.Sorted(maps.Keys(entries)) {
		if e := entries[value]; f.owns(e) {
			own = append(own, e)
		} else {
			others = append(others, e)
		}
	}
	list.Entries = slices.Concat(others, own)
	changes, err := listedit.Replacement(old, list, nil)
	if err != nil || len(changes) == 1 {
		return changes, err
	}
	list.Entries = others
	if changes, err = listedit.Replacement(old, list, nil); err != nil {
		return nil, err
	}
	more, err := listedit.EntryChanges(f.domain, f.list, own, nil)
	return append(changes, more...), err
}

// admit returns why a read of count networks must not be written into a list.
func (f *Feed) admit(old *records.List, h *holding, count int) error {
	switch action := listedit.ActionOf(old); {
	case old.Attribute != "" && old.Attribute != document.ClientIP:
		return fmt.Errorf("the list is one of %s, not of client_ip: remove it, or give the feed another", old.Attribute)
	case old.Attribute != "" && action != f.action && len(h.own) == 0:
		return fmt.Errorf("the list has the action %s, and the feed %s: make them the same, or give the feed another list",
			action, f.action)
	case count < f.minEntries:
		return fmt.Errorf("the source has %d entries, and min_entries is %d: if that is right, lower it", count, f.minEntries)
	case f.minEntries == 0 && 2*count < h.inForce:
		return fmt.Errorf("the source has %d entries, less than half of the last %d: if that is right, "+
			"remove the others with weir lists remove, or set min_entries", count, h.inForce)
	}
	return nil
}
