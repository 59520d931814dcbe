package auditcmd

import (
	"context"
	"encoding/json"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// pageRecords is how many records are asked for at a time.
const pageRecords = 1000

type listCmd struct {
	nodes.Flags
	Since  string `placeholder:"TIME" help:"Only records no older than a duration, such as 24h or 7d, or since a date or time, such as 2027-01-31."`
	Actor  string `placeholder:"NAME" help:"Only records of this actor."`
	Action string `placeholder:"NAME" help:"Only records of this action, such as keys.reset, or of a group of actions, such as policies."`
	After  uint64 `placeholder:"INDEX" help:"Only records with a higher index."`
	Max    uint32 `default:"10000" placeholder:"N" help:"Maximum number of records (default ${default})."`
}

// Help is shown by --help.
func (listCmd) Help() string {
	return `Prints the records that the node has. With -o json they have all their fields, as in audit.jsonl.

Examples:

  weir audit list --since 24h
  weir audit list --actor deploy --action policies -o json`
}

// Run lists records.
func (c *listCmd) Run(ctx context.Context, s *console.Streams) error {
	since, err := input.Since(c.Since)
	if err != nil {
		return err
	}
	if c.Max == 0 {
		return console.Usage("--max: give at least 1")
	}
	in := &weirv1.AuditListRequest{AfterIndex: c.After, SinceNanos: since, Actor: c.Actor, Action: c.Action}
	var out struct {
		Records []json.RawMessage `json:"records"`
		Next    uint64            `json:"next_index,omitempty"`
	}
	out.Records = []json.RawMessage{}
	for left := int64(c.Max); left > 0; in.AfterIndex = out.Next {
		in.Limit = uint32(min(left, pageRecords))
		page, err := nodes.Call(ctx, &c.Flags, nodes.Service.List, in)
		if err != nil {
			return err
		}
		for _, r := range page.GetRecords() {
			if left--; s.JSON {
				out.Records = append(out.Records, json.RawMessage(r.GetLine()))
			} else {
				printRecord(s, r)
			}
		}
		if out.Next = page.GetNextIndex(); out.Next == 0 {
			if left == int64(c.Max) && !s.JSON {
				s.Note("there are no such records")
			}
			break
		}
	}
	if s.JSON {
		return s.PrintJSON(out)
	}
	if out.Next != 0 {
		s.Note("there may be more records: go on with --after %d", out.Next)
	}
	return nil
}

func printRecord(s *console.Streams, r *weirv1.AuditRecord) {
	s.Printf("%d  %s  %s  %s %s  %s\n", r.GetIndex(), time.Unix(0, r.GetTimeNanos()).UTC().Format(time.RFC3339),
		r.GetActor(), r.GetAction(), r.GetObject(), r.GetOutcome())
	for _, field := range [][2]string{
		{"credential", r.GetCredential()}, {"address", r.GetAddress()}, {"before", r.GetBefore()}, {"after", r.GetAfter()}, {"reason", r.GetReason()},
	} {
		if field[1] != "" {
			s.Printf("    %-10s  %s\n", field[0], field[1])
		}
	}
}
