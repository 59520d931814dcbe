package client

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"time"

	"google.golang.org/grpc"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A RecordChange is what a call has done to the record of a client.
type RecordChange struct {
	// Created is set if the client had no record.
	Created bool
	// Changes has a line for each field that has changed. It is empty if the call was a repetition.
	Changes []string
	// Warnings say what is valid and probably not meant, such as a tier that no policy names.
	Warnings []string
	// Period is the billing period of a client that has a month of its own, as 2027-01-17..2027-02-16.
	Period string
	// Available is what the client can use after a grant or a withdrawal, by POLICY/LIMIT. A limit is missing if the
	// client has several keys there, or if its owner did not answer.
	Available map[string]int64
}

// SetClient changes some fields of a client's record and keeps the others, or creates the record. fields are those of
// the record's JSON, as {"tier": "pro", "month": map[string]any{"day": 17}}. Maps are merged, and nil removes a field.
// The credential needs the role operator. The call may be repeated after any error.
func (c *Client) SetClient(ctx context.Context, domain, id string, fields map[string]any) (change RecordChange, err error) {
	patch := maps.Collect(maps.All(fields))
	patch["domain"], patch["id"] = domain, id
	text, err := json.Marshal(patch)
	if err != nil {
		return change, fmt.Errorf("set client: %w", err)
	}
	in := &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: &weirv1.RecordChange_ClientFields{ClientFields: text}}}}
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	err = c.nodes.Once(ctx, "set client", func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err := weirv1.NewAdminClient(conn).ChangeRecords(ctx, in)
		change = RecordChange{r.GetCreated(), r.GetChanges(), r.GetWarnings(), r.GetPeriod(), r.GetAvailable()}
		return err
	})
	return change, err
}

// changeTimeout bounds a change of a record, which may wait for an election.
const changeTimeout = 30 * time.Second

// A Grant is credit for one limit of a client.
type Grant struct {
	// ID identifies the grant, such as the id of a payment. A second grant with the same ID changes nothing.
	ID string `json:"-"`
	// Limit is POLICY/LIMIT, and Amount is in its unit. A negative amount withdraws credit.
	Limit  string `json:"limit"`
	Amount int64  `json:"amount"`
	// Until is when the credit ends. The zero time is the end of the client's period, or never in a prepaid balance.
	Until time.Time `json:"until,omitzero"`
}

// Grant adds credit to a limit of a client, as [Client.SetClient] changes its record.
func (c *Client) Grant(ctx context.Context, domain, id string, g Grant) (RecordChange, error) {
	return c.SetClient(ctx, domain, id, map[string]any{"grants": map[string]Grant{g.ID: g}})
}
