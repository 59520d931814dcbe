package admin

// This file keeps a record that is written whole from ending a block unnoticed.

import (
	"encoding/json"
	"fmt"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/records"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// blocked returns the record of a client that is blocked now, or nil.
func (a *Admin) blocked(domain, id string) *records.Client {
	c, now := a.customers(a.cfg.Policies.Records(), domain).Find(id), a.cfg.Clock.Now()
	if c == nil || !wanted(&weirv1.GetRecordsRequest{Access: "block"}, c, now) {
		return nil
	}
	return c.InForce(now)
}

// keepBlock adds the block that a client has to the members of its new record, unless those have access.
func (a *Admin) keepBlock(members map[string]json.RawMessage, domain, id string) {
	was := a.blocked(domain, id)
	if was == nil || hasMember(members, "access") {
		return
	}
	members["access"] = blockWord
	if was.AccessUntil != nil && !hasMember(members, "access_until") {
		members["access_until"], _ = json.Marshal(was.AccessUntil) // it was JSON before
	}
}

// withBlock is keepBlock for the text of a valid record.
func (a *Admin) withBlock(text []byte) []byte {
	var of struct{ Domain, ID string }
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &of) != nil || a.blocked(of.Domain, of.ID) == nil || json.Unmarshal(text, &members) != nil {
		return text
	}
	a.keepBlock(members, of.Domain, of.ID)
	text, _ = json.Marshal(members) // they were JSON before
	return text
}

// unblockWarnings returns a warning if whole records end blocks by leaving out a client's access or a list's action.
// The changes are as they were sent, and have not been applied.
func (a *Admin) unblockWarnings(changes []*weirv1.RecordChange) []string {
	ended := 0
	for _, change := range changes {
		var sent struct{ Domain, ID, Name, Access, Action string }
		switch {
		case json.Unmarshal(filetext.Decode(change.GetClient()), &sent) == nil && sent.Access == "":
			if a.blocked(sent.Domain, sent.ID) != nil {
				ended++
			}
		case json.Unmarshal(filetext.Decode(change.GetList()), &sent) == nil && sent.Action == "":
			if was := a.cfg.Policies.Records().GetList(sent.Domain, sent.Name); was != nil && was.Action == "block" {
				ended++
			}
		}
	}
	if ended == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this change ends the block of %d of its records, since they have no access or action: "+
		"to block again, write them with block", ended)}
}
