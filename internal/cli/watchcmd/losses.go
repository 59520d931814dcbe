package watchcmd

import (
	"cmp"
	"context"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Losses is `weir losses`.
type Losses struct {
	List   listLossesCmd   `cmd:"" help:"List when and why the ledger may have lost hits."`
	Accept acceptLossesCmd `cmd:"" help:"Accept the losses so far, so that weir doctor stops naming them."`
}

type listLossesCmd struct{ nodes.Flags }

// Help is shown by --help.
func (listLossesCmd) Help() string {
	return `Only the requests and settlements of these times can be missing from rows that are marked lost. The exports of weir usage and weir billing name the losses of each row.

Examples:

  weir losses list`
}

// Run prints the losses.
func (c *listLossesCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := ask(ctx, &c.Flags, nodes.Service.ListLosses, &weirv1.ListLossesRequest{})
	if err != nil {
		return err
	}
	return printLosses(s, r, "the ledger has no losses")
}

type acceptLossesCmd struct{ nodes.Flags }

// Help is shown by --help.
func (acceptLossesCmd) Help() string {
	return `Prints the losses that it has accepted. The rows keep their marks, and weir doctor names the next loss again.

Examples:

  weir losses accept`
}

// Run accepts the losses.
func (c *acceptLossesCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := ask(ctx, &c.Flags, nodes.Service.AcceptLosses, &weirv1.AcceptLossesRequest{})
	if err != nil {
		return err
	}
	return printLosses(s, r, "no loss is left to accept")
}

func printLosses(s *console.Streams, r *weirv1.Losses, ifNone string) error {
	if s.JSON {
		return printJSON(s, r)
	}
	if len(r.GetLosses()) == 0 {
		s.Note("%s", ifNone)
		return nil
	}
	t := console.Table{Head: []string{"FROM", "TO", "LENGTH", "CAUSE", "ACCEPTED"}}
	for _, l := range r.GetLosses() {
		length, accepted := "-", "no"
		if l.GetFrom() != "" {
			length = (time.Duration(l.GetSeconds()) * time.Second).String()
		}
		if l.GetAccepted() {
			accepted = "yes"
		}
		t.Add(cmp.Or(l.GetFrom(), "-"), cmp.Or(l.GetTo(), "-"), length, l.GetCause(), accepted)
	}
	t.Print(s.Out, "")
	return nil
}
