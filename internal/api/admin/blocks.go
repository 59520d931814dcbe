package admin

// This file keeps a record that is written whole from ending a block.

import (
	"encoding/json"

	"github.com/weir-io/weir/internal/policy/patch"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// blocked returns the record of a client that is blocked now, or nil.
func (a *Admin) blocked(domain, id string) *records.Client {
	c, now := a.customers(a.cfg.Policies.Records(), domain).Find(id), a.date()
	if c == nil || !wanted(&weirv1.GetRecordsRequest{Access: "block"}, c, now) {
		return nil
	}
	return c.InForce(now)
}

// keepBlocks adds the block that a client or a list has to each whole record that has no access or action. It returns a note
// if there was such a record. The changes are normalized, and whole has what normalize has returned for each.
func (a *Admin) keepBlocks(changes []*weirv1.RecordChange, whole []*records.Client) (notes []string) {
	for i, change := range changes {
		if a.keepBlock(change, whole[i]) {
			notes = []string{"a block stays, because its record was sent without access or action: none ends a block"}
		}
	}
	return notes
}

func (a *Admin) keepBlock(change *weirv1.RecordChange, whole *records.Client) (kept bool) {
	switch what := change.GetWhat().(type) {
	case *weirv1.RecordChange_Client:
		if was := a.blocked(whole.Domain, whole.ID); was != nil && whole.Access == "" {
			c := *whole
			c.Access, c.AccessUntil = was.Access, was.AccessUntil
			what.Client, kept = patch.Encode(&c), true
		}
	case *weirv1.RecordChange_List:
		var sent struct{ Domain, Name, Action string }
		_ = json.Unmarshal(what.List, &sent) // it is valid
		if was, _ := a.cfg.Policies.Records().OwnList(sent.Domain, sent.Name); was == "block" && sent.Action == "" {
			l, _ := records.ParseList(what.List)
			l.Action = was
			what.List, kept = patch.Encode(l), true
		}
	}
	return kept
}
