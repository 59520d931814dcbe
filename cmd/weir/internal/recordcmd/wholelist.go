package recordcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weir-io/weir/bounds"
	"github.com/weir-io/weir/cmd/weir/internal/input"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// eachList calls use with the lists that a request means, joined from their parts.
func eachList(ctx context.Context, flags *nodes.Flags, in *weirv1.GetRecordsRequest, use func(*records.List) error) error {
	in.InParts = true
	var whole *records.List
	err := eachRecord(ctx, flags, nodes.Service.GetLists, in, func(raw []byte) error {
		part := &records.List{}
		if err := json.Unmarshal(raw, part); err != nil {
			return fmt.Errorf("read a list of the answer: %w", err)
		}
		before := whole
		if before != nil && before.Domain == part.Domain && before.Name == part.Name {
			whole.Entries = append(whole.Entries, part.Entries...)
			return nil
		}
		if whole = part; before == nil {
			return nil
		}
		return use(before)
	})
	if err != nil || whole == nil {
		return err
	}
	return use(whole)
}

// getList returns one list.
func getList(ctx context.Context, flags *nodes.Flags, domain, name string) (list *records.List, err error) {
	err = eachList(ctx, flags, &weirv1.GetRecordsRequest{Domain: domain, Name: name}, func(l *records.List) error {
		list = l
		return nil
	})
	return list, err
}

// replacement returns the changes that make list of old, which has no attribute if there is no list
// yet. It is one change if the list fits into one. Otherwise the entries that both have stay in
// force throughout.
func replacement(old, list *records.List, removed []string) ([]*weirv1.RecordChange, error) {
	put := func(l *records.List) ([]*weirv1.RecordChange, int, error) {
		raw, err := json.Marshal(l)
		return []*weirv1.RecordChange{{What: &weirv1.RecordChange_List{List: raw}}}, len(raw), err
	}
	changes, size, err := put(list)
	if err != nil || size <= bounds.MaxDocument {
		return changes, err
	}
	changes = nil
	if old.Attribute != list.Attribute || actionOf(old) != actionOf(list) {
		empty := *list
		empty.Entries, removed = []records.Entry{}, nil
		if changes, _, err = put(&empty); err != nil {
			return nil, err
		}
	}
	more, err := entryChanges(list.Domain, list.Name, list.Entries, removed)
	return slices.Concat(changes, more), err
}

// entryChanges returns changes that remove values from a list and then add entries. Each fits into a message.
func entryChanges(domain, name string, add []records.Entry, remove []string) ([]*weirv1.RecordChange, error) {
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

// inTurn makes changes one after the other, and returns the last policy version.
func inTurn(ctx context.Context, flags *nodes.Flags, reason string, changes []*weirv1.RecordChange) (uint64, error) {
	var version uint64
	for i := range changes {
		in := &weirv1.ChangeRecordsRequest{Changes: changes[i : i+1], Actor: input.Actor(), ChangeReason: reason}
		r, err := nodes.Call(ctx, flags, nodes.Service.ChangeRecords, in)
		if err != nil && i > 0 {
			err = fmt.Errorf("%d of %d parts were written; run the command again: %w", i, len(changes), err)
		}
		if err != nil {
			return 0, err
		}
		version = r.GetPolicyVersion()
	}
	return version, nil
}
