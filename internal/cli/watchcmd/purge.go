package watchcmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type purgeCmd struct {
	nodes.Flags
	Domain        string `required:"" placeholder:"NAME" help:"Domain of the metered policies."`
	Policy        string `placeholder:"NAME" help:"Only keys of this policy."`
	Customer      string `placeholder:"VALUE" help:"Only this customer, as for weir usage."`
	UsedAtMost    *int64 `placeholder:"N" help:"Only keys that have used at most so much of a limit in all months together."`
	WithoutRecord bool   `help:"Only keys whose client has no record."`
	Yes           bool   `short:"y" help:"Delete the rows. Without it, they are only counted."`
}

// Help is shown by --help.
func (purgeCmd) Help() string {
	return `Deletes all rows of some keys from the ledger, in all periods, and frees their memory. Use it after a flood of invented keys. It cannot be undone, and leaves what the keys have used of their limits. Exits 1 if a member did not respond.

Examples:

  weir keys purge --domain llm --without-record --used-at-most 5
  weir keys purge --domain llm --customer client=test-1 --yes`
}

// Run counts or deletes the rows.
func (c *purgeCmd) Run(ctx context.Context, s *console.Streams) error {
	if c.Policy == "" && c.Customer == "" && c.UsedAtMost == nil && !c.WithoutRecord {
		return console.Usage("say which keys: give --policy, --customer, --used-at-most or --without-record")
	}
	r, err := ask(ctx, &c.Flags, nodes.Service.PurgeLedger, &weirv1.PurgeLedgerRequest{
		Domain: c.Domain, Policy: c.Policy, Key: c.Customer, UsedAtMost: c.UsedAtMost, WithoutRecord: c.WithoutRecord, DryRun: !c.Yes,
	})
	if err != nil {
		return err
	}
	found := fmt.Sprintf("keys, each with one limit: %s; used in all: %s", console.Grouped(r.GetKeys()), console.Grouped(r.GetUsed()))
	switch {
	case s.JSON:
		err = printJSON(s, r)
	case c.Yes:
		s.Printf("deleted %s\n", found)
	default:
		s.Printf("found %s\n", found)
		s.Note("nothing is deleted: add --yes")
	}
	if missing := r.GetMissing(); err == nil && len(missing) > 0 {
		return fmt.Errorf("the rows on %s are left out (%s): run this again when all members respond", strings.Join(missing, ", "), whyMissing)
	}
	return err
}
