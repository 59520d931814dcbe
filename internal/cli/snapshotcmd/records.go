package snapshotcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/recordcmd"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// putRecords says how many clients or lists a snapshot has, asks, and writes them to a running cluster.
func (c *restoreCmd) putRecords(ctx context.Context, s *console.Streams, st *savedState) error {
	changes, err := c.records(st)
	if err != nil {
		return err
	}
	write, err := c.agree(ctx, s, fmt.Sprintf("%d %s are written, in place of those with the same names", len(changes), c.Records))
	switch {
	case write:
		return recordcmd.Write(ctx, s, &c.Flags, changes, c.reason(st))
	case err == nil && s.JSON:
		return s.PrintJSON(map[string]any{"records": len(changes), "dry_run": true})
	}
	return err
}

// records returns the changes that the flags ask for.
func (c *restoreCmd) records(st *savedState) ([]*weirv1.RecordChange, error) {
	if c.Records == "lists" {
		return encode(st.Records.Lists(""), func(raw []byte) *weirv1.RecordChange {
			return &weirv1.RecordChange{What: &weirv1.RecordChange_List{List: raw}}
		})
	}
	clients, err := encode(st.Records.Clients(""), func(raw []byte) *weirv1.RecordChange {
		return &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: raw}}
	})
	if err != nil {
		return nil, err
	}
	grants, err := encode(grantsOfRemoved(st), func(raw []byte) *weirv1.RecordChange {
		return &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: raw}}
	})
	return append(clients, grants...), err
}

// grantsOfRemoved yields a patch with the grants of each removed client that has some. A patch leaves the rest of the
// record alone, in case the client has returned.
func grantsOfRemoved(st *savedState) iter.Seq[map[string]any] {
	return func(yield func(map[string]any) bool) {
		for c := range st.Records.FormerClients("") {
			if len(c.Grants) > 0 && !yield(map[string]any{"domain": c.Domain, "id": c.ID, "grants": c.Grants}) {
				return
			}
		}
	}
}

func encode[R any](all iter.Seq[R], change func(raw []byte) *weirv1.RecordChange) (changes []*weirv1.RecordChange, err error) {
	for record := range all {
		raw, err := json.Marshal(record)
		if err != nil {
			return nil, fmt.Errorf("encode a record of the snapshot: %w", err)
		}
		changes = append(changes, change(raw))
	}
	return changes, nil
}
