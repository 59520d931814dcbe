package active

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// checkPreconditions returns an error if a change expects another state of its record than that at now.
func checkPreconditions(known *records.Table, changes []*weirv1.RecordChange, now int64) error {
	for i, change := range changes {
		if change.GetIfVersion() == 0 && !change.GetIfAbsent() {
			continue
		}
		version := versionOf(known, change, now)
		switch {
		case change.GetIfAbsent() && version != 0:
			return fmt.Errorf("record %d exists already", i+1)
		case change.GetIfVersion() != 0 && version == 0:
			return fmt.Errorf("record %d does not exist", i+1)
		case change.GetIfVersion() != 0 && uint64(version) > change.GetIfVersion():
			return fmt.Errorf("record %d has changed in policy version %d, after version %d: read it again", i+1, version, change.GetIfVersion())
		}
	}
	return nil
}

// versionOf returns the policy version that last changed the record of a change, or 0 if there is no such record.
func versionOf(known *records.Table, change *weirv1.RecordChange, now int64) bucket.PolicyVersion {
	at, isList := targetOf(change)
	if isList {
		if l := known.GetList(at.Domain, at.Name); l != nil {
			return max(l.Version, 1)
		}
		return 0
	}
	if c := known.GetClient(at.Domain, at.Name); c != nil && !c.Expired(now) {
		return max(c.Version, 1)
	}
	return 0
}

// targetOf returns the record that a change is about. Its name is empty if the change cannot be read.
func targetOf(change *weirv1.RecordChange) (at records.Position, isList bool) {
	list := cmp.Or(change.GetRemoveList(), change.GetEntries().GetList())
	isList = list != nil || change.GetList() != nil
	if name := cmp.Or(list, change.GetRemoveClient(), change.GetForgetLabels()); name != nil {
		return records.Position{Domain: name.GetDomain(), Name: name.GetName()}, isList
	}
	var record struct{ Domain, ID, Name string }
	_ = json.Unmarshal(slices.Concat(change.GetClient(), change.GetClientFields(), change.GetList()), &record)
	return records.Position{Domain: record.Domain, Name: cmp.Or(record.ID, record.Name)}, isList
}
