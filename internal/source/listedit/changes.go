package listedit

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Replacement returns the changes that make list of old, which has no attribute if there is no list
// yet. It is one change if the list fits into one. Otherwise the entries that both have stay in
// force throughout.
func Replacement(old, list *records.List, removed []string) ([]*weirv1.RecordChange, error) {
	put := func(l *records.List) ([]*weirv1.RecordChange, int, error) {
		raw, err := json.Marshal(l)
		return []*weirv1.RecordChange{{What: &weirv1.RecordChange_List{List: raw}}}, len(raw), err
	}
	changes, size, err := put(list)
	if err != nil || size <= bounds.MaxDocument {
		return changes, err
	}
	changes = nil
	if old.Attribute != list.Attribute || ActionOf(old) != ActionOf(list) {
		empty := *list
		empty.Entries, removed = []records.Entry{}, nil
		if changes, _, err = put(&empty); err != nil {
			return nil, err
		}
	}
	more, err := EntryChanges(list.Domain, list.Name, list.Entries, removed)
	return slices.Concat(changes, more), err
}

// EntryChanges returns changes that remove values from a list and then add entries. Each fits into a message.
func EntryChanges(domain, name string, add []records.Entry, remove []string) ([]*weirv1.RecordChange, error) {
	var changes []*weirv1.RecordChange
	size := 0
	withRoom := func(n int) *weirv1.EntriesChange {
		const framing = 4 // bytes of a field's number and length
		if size += n + framing; changes == nil || size > bounds.MaxDocument {
			next := &weirv1.EntriesChange{List: &weirv1.RecordName{Domain: domain, Name: name}}
			changes, size = append(changes, &weirv1.RecordChange{What: &weirv1.RecordChange_Entries{Entries: next}}), n+framing
		}
		return changes[len(changes)-1].GetEntries()
	}
	for _, value := range remove {
		c := withRoom(len(value))
		c.Remove = append(c.Remove, value)
	}
	for i := range add {
		raw, err := json.Marshal(&add[i])
		if err != nil {
			return nil, err
		}
		c := withRoom(len(raw))
		c.Add = append(c.Add, raw)
	}
	return changes, nil
}

// ActionOf returns the action of a list, with one spelling of none.
func ActionOf(l *records.List) string { return cmp.Or(l.Action, "none") }
