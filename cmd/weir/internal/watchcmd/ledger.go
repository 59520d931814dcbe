package watchcmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/internal/frontend/render"
	"github.com/weir-io/weir/internal/watch/ledger"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// metered reports whether the flags ask for the ledger.
func (c *Usage) metered() bool {
	return c.Period != "" || c.Customer != "" || c.Policy != ""
}

// printLedger prints all rows of the ledger that the flags ask for.
func (c *Usage) printLedger(ctx context.Context, s *console.Streams) error {
	if c.Window != "" || c.Limit != 0 {
		return console.Usage("--window and --limit are for recent checks: metered usage is printed whole, for a --period")
	}
	in := &weirv1.GetLedgerRequest{Domain: c.Domain, Period: c.Period, Key: c.Customer, Policy: c.Policy, Limit: ledger.MaxRows}
	if c.By != "domain" { // which is the default
		in.By = c.By
	}
	all, found := new(weirv1.GetLedgerResponse), false
	next := func(cursor string) (*weirv1.GetLedgerResponse, error) {
		in.Cursor = cursor
		page, err := ask(ctx, &c.Flags, nodes.Service.GetLedger, in)
		all.Lossy, found = all.Lossy || page.GetLossy(), found || len(page.GetRows()) > 0
		return page, err
	}
	page, err := next("")
	if err == nil && c.Format == "csv" {
		err = render.LedgerCSV(s.Out, page, next)
	}
	for ; err == nil && c.Format != "csv"; page, err = next(page.GetNextCursor()) {
		all.Rows = append(all.Rows, page.GetRows()...)
		if page.GetNextCursor() == "" {
			err = printLedgerRows(s, all)
			break
		}
	}
	if err == nil && all.GetLossy() {
		s.Warn("a node failed, or a backup was restored: rows marked lost may lack hits, and a key with no other hits may be missing")
	}
	if err == nil && !found {
		s.Note("no metered usage%s: a policy needs \"meter: true\" for it",
			filtered("domain", c.Domain, "policy", c.Policy, "period", c.Period, "customer", c.Customer))
	}
	return err
}

func printLedgerRows(s *console.Streams, all *weirv1.GetLedgerResponse) error {
	slices.SortFunc(all.Rows, func(a, b *weirv1.LedgerRow) int {
		return cmp.Or(cmp.Compare(a.GetPeriod(), b.GetPeriod()), cmp.Compare(a.GetPolicy(), b.GetPolicy()),
			cmp.Compare(a.GetLimitName(), b.GetLimitName()), cmp.Compare(b.GetUsed(), a.GetUsed()), cmp.Compare(a.GetId(), b.GetId()))
	})
	if s.JSON {
		return printJSON(s, all)
	}
	t := console.Table{Head: []string{"PERIOD", "POLICY", "LIMIT", "USED", "UNIT", "DENIED", "MARK", "KEY"}, TextLast: true}
	for _, r := range all.GetRows() {
		key := keyText(r.GetKey())
		if len(r.GetClient()) > 0 {
			key += " (" + keyText(r.GetClient()) + ")"
		}
		t.Add(r.GetPeriod(), r.GetPolicy(), r.GetLimitName(), console.Grouped(r.GetUsed()), r.GetUnit(),
			console.Grouped(r.GetDenied()), cmp.Or(r.GetMark(), "-"), key)
	}
	if len(all.GetRows()) > 0 {
		t.Print(s.Out, "")
	}
	return nil
}
