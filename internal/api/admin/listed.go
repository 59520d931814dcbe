package admin

// This file hides secret ids of clients and values of lists in listings, and finds them again in the changes that come back.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/access"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func mayChange(ctx context.Context, domain string) bool {
	caller := auth.CallerOf(ctx)
	return caller == nil || access.PermitsIn(caller, weirv1.Admin_ChangeRecords_FullMethodName, domain)
}

// hides reports whether a request gets listed hashes. It does not while a member would store those as they are.
func (a *Admin) hides(in *weirv1.GetRecordsRequest) bool {
	node, isNode := a.cfg.Members.(starter)
	return in.GetHideSecrets() && (!isNode || node.Protocol() >= format.ListedHashes)
}

// shownID returns the id of a client as the caller may and wants to see it. Only one that may change the record sees a secret.
func (a *Admin) shownID(ctx context.Context, hide bool, c *records.Client) string {
	switch all := a.customers(nil, c.Domain); {
	case all.Secret(all.Attribute) && !mayChange(ctx, c.Domain):
		return all.ShowID(c.ID)
	case hide && all.Credential(all.Attribute):
		return all.Listed(all.ShowID(c.ID))
	}
	return c.ID
}

// shownList is shownID for the values of a list, which it replaces. l may be nil.
func (a *Admin) shownList(ctx context.Context, hide bool, l *records.List) *records.List {
	if l == nil {
		return nil
	}
	all := a.customers(nil, l.Domain)
	forbidden := all.Secret(l.Attribute) && !mayChange(ctx, l.Domain)
	if !forbidden && (!hide || !all.Credential(l.Attribute)) {
		return l
	}
	for i := range l.Entries {
		value := all.Show(l.Attribute, l.Entries[i].Value)
		if !forbidden {
			value = all.Listed(value)
		}
		l.Entries[i].Value = value
	}
	slices.SortFunc(l.Entries, func(a, b records.Entry) int { return strings.Compare(a.Value, b.Value) })
	return l
}

var (
	errForeignHash = errors.New("it is the hash of a secret in another cluster: list the records there with --with-secrets, or with_secrets=true")
	// A program that compares a listing with its own ids would otherwise remove all records.
	errListedRemoval = errors.New("a hash from a listing removes nothing: give the secret itself, or only the part before the dash; " +
		"to compare ids, list them with --with-secrets, or with_secrets=true")
	errUnknownHash = errors.New("the list has no value with this hash: give the value itself")
)

// checkListedClient refuses the change of a client whose id is a listed hash that it must not have.
func checkListedClient(all *directory.Clients, id string, removes bool) error {
	switch {
	case !records.IsListed(id):
		return nil
	case all.Listed(records.Short(id)) != id:
		return fmt.Errorf("id %s: %w", id, errForeignHash)
	case removes:
		return fmt.Errorf("id %s: %w", id, errListedRemoval)
	}
	return nil
}

// A listValues finds the values of one list by their hashes.
type listValues struct {
	all    *directory.Clients
	name   string
	byHash map[string]string // nil until it is needed
}

// behind returns the value of the list that has a hash.
func (v *listValues) behind(hash string) (value string, ok bool) {
	if v.byHash == nil {
		v.byHash = map[string]string{}
		if l := v.all.Table.GetList(v.all.Domain, v.name); l != nil {
			for _, e := range l.Entries {
				v.byHash[v.all.Show(l.Attribute, e.Value)] = e.Value
			}
		}
	}
	value, ok = v.byHash[hash]
	return value, ok
}

// reveal replaces a listed hash in an entry by its value.
func (v *listValues) reveal(e *records.Entry) error {
	if !records.IsListed(e.Value) {
		return nil
	}
	if v.all.Listed(records.Short(e.Value)) != e.Value {
		return fmt.Errorf("value %s: %w", e.Value, errForeignHash)
	}
	value, ok := v.behind(records.Short(e.Value))
	if !ok {
		return fmt.Errorf("value %s: %w", e.Value, errUnknownHash)
	}
	e.Value = value
	return nil
}

// revealValues replaces the hashes in a normalized change of a list by the values that the list has now.
func (a *Admin) revealValues(known *records.Table, change *weirv1.RecordChange) error {
	if what, ok := change.GetWhat().(*weirv1.RecordChange_List); ok && bytes.Contains(what.List, []byte("#")) {
		l, err := records.ParseList(what.List)
		if err != nil || !slices.ContainsFunc(l.Entries, func(e records.Entry) bool { return records.IsListed(e.Value) }) {
			return err
		}
		values := listValues{all: a.customers(known, l.Domain), name: l.Name}
		for i := range l.Entries {
			if err := values.reveal(&l.Entries[i]); err != nil {
				return err
			}
		}
		what.List, err = json.Marshal(l)
		return err
	}
	if entries := change.GetEntries(); entries != nil {
		values := listValues{all: a.customers(known, entries.GetList().GetDomain()), name: entries.GetList().GetName()}
		return values.revealEntries(entries)
	}
	return nil
}

func (v *listValues) revealEntries(change *weirv1.EntriesChange) error {
	for i, raw := range change.GetAdd() {
		e, err := records.ParseEntry(raw)
		if err != nil || !records.IsListed(e.Value) { // the log refuses a bad entry
			continue
		}
		if err := v.reveal(&e); err != nil {
			return err
		}
		change.Add[i], _ = json.Marshal(e) // it was JSON before
	}
	for i, removed := range change.GetRemove() {
		if records.IsListed(removed) {
			return fmt.Errorf("value %s: %w", removed, errListedRemoval)
		}
		if !records.IsHash(removed) {
			continue
		}
		if value, ok := v.behind(removed); ok {
			change.Remove[i] = value
		}
	}
	return nil
}
