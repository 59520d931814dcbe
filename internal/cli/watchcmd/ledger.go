package watchcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/watch/label"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// metered reports whether the flags ask for the ledger.
func (c *Usage) metered() bool {
	return c.Period != "" || c.Customer != "" || c.Policy != ""
}

// byPeriod reports whether --by names a period of the ledger.
func (c *Usage) byPeriod() bool {
	return strings.EqualFold(c.By, "day") || strings.EqualFold(c.By, "month")
}

// printLedger prints all rows of the ledger that the flags ask for.
func (c *Usage) printLedger(ctx context.Context, s *console.Streams, regions []nodes.Region) error {
	if c.Window != "" || c.Limit != 0 {
		return console.Usage("--window and --limit are for recent checks: metered usage is printed whole, for a --period")
	}
	all, err := c.sum(ctx, s, regions)
	switch {
	case c.Format == "csv" && (err == nil || all.GetNextCursor() != ""): // the last row says if it has broken off
		err = render.LedgerCSV(s.Out, all, func(string) (*weirv1.GetLedgerResponse, error) { return nil, err })
	case err == nil:
		err = printLedgerRows(s, all)
	}
	if err == nil {
		explainMarks(s, all)
	}
	if err == nil && len(all.GetRows()) == 0 {
		s.Note("no metered usage%s: no such request has met a policy with \"meter: true\"",
			filtered("domain", c.Domain, "policy", c.Policy, "period", c.Period, "customer", c.Customer))
	}
	return err
}

// sum returns the rows of one cluster, or of all regions if there are some.
func (c *Usage) sum(ctx context.Context, s *console.Streams, regions []nodes.Region) (*weirv1.GetLedgerResponse, error) {
	if regions != nil {
		return c.sumRegions(ctx, s, regions)
	}
	all, err := c.readLedger(ctx, &c.Flags)
	all.Rows = ledger.Sum(all)
	return all, err
}

// markWarnings say what to do about the rows that have a mark.
var markWarnings = [][2]string{
	{ledger.Expired, "a row marked expired lacks days that the ledger has dropped: raise days of the meter"},
	{ledger.Pending, "a member is out of reach, or has hits that their owners lack: read the rows marked pending again later"},
	{ledger.Overlap, "v0.5.0 may have exported days of a row marked overlap: compare its days with the account's last bill"},
	{ledger.Unnamed, "some hits of a key marked unnamed are in a row without a name: it has the same id in the JSON and the CSV"},
	{ledger.Partial, "the key of a row marked partial may have further rows: hashed and empty keys are added up only under a global policy"},
	{ledger.Regional, "a row marked regional is this region's part of a global policy: --all-regions adds up all parts"},
	{ledger.Keyed, "several regions have applied idempotency keys to a row marked keyed: a key that was sent to two of them counts twice"},
}

// explainMarks warns of what a ledger lacks.
func explainMarks(s *console.Streams, all *weirv1.GetLedgerResponse) {
	// Only an export with --since has these two causes, and it fails for them.
	losses := slices.DeleteFunc(slices.Clone(all.GetLosses()), func(l *weirv1.Loss) bool {
		return l.GetCause() == ledger.Expired || l.GetCause() == ledger.Regional
	})
	if len(losses) > 0 {
		s.Warn("rows marked lost may lack hits or settlements, and a key with no other hits may be missing; check your own logs for these times: %s",
			render.Losses(losses))
	}
	for _, w := range markWarnings {
		if slices.ContainsFunc(all.GetRows(), func(r *weirv1.LedgerRow) bool { return slices.Contains(r.GetMarks(), w[0]) }) {
			s.Warn("%s", w[1])
		}
	}
}

// readLedger returns all pages of one cluster as one. With an error, it returns those before it.
func (c *Usage) readLedger(ctx context.Context, flags *nodes.Flags) (*weirv1.GetLedgerResponse, error) {
	in := &weirv1.GetLedgerRequest{Domain: c.Domain, Period: c.Period, Key: c.Customer, Policy: c.Policy, Limit: ledger.MaxRows}
	in.AsBilled, in.WithEarlier = c.bill.GetAsBilled(), c.bill.GetWithEarlier()
	if c.By != "domain" { // which is the default
		in.By = c.By
	}
	all := new(weirv1.GetLedgerResponse)
	for {
		page, err := ask(ctx, flags, nodes.Service.GetLedger, in)
		if err != nil {
			return all, err
		}
		all.Rows = append(all.Rows, page.GetRows()...)
		ledger.AddLosses(all, page)
		ledger.Continue(in, page)
		all.NextCursor, in.Cursor = page.GetNextCursor(), page.GetNextCursor()
		if in.GetCursor() == "" {
			return all, nil
		}
	}
}

// sumRegions adds up the ledgers of all regions. It returns no rows if a region is missing.
func (c *Usage) sumRegions(ctx context.Context, s *console.Streams, regions []nodes.Region) (*weirv1.GetLedgerResponse, error) {
	if _, value, _ := strings.Cut(c.Customer, "="); label.Hashed(value) || label.Hashed(c.Customer) {
		return nil, console.Usage("--customer: a hash names a key in one region only: give the value itself")
	}
	parts, checked, errs := make([]*weirv1.GetLedgerResponse, len(regions)), make([]bool, len(regions)), make([]error, len(regions))
	var wg sync.WaitGroup
	for i, r := range regions {
		wg.Go(func() {
			parts[i], errs[i] = c.readLedger(ctx, &r.Flags)
			if errs[i] == nil {
				checked[i], errs[i] = r.CheckListed(ctx, regions)
			}
			if errs[i] != nil {
				errs[i] = fmt.Errorf("%s: %w", r.Name, errs[i])
			}
		})
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, fmt.Errorf("%w\nno usage is printed, since its sums would lack a region", err)
	}
	if !slices.Contains(checked, true) {
		s.Warn("no cluster lists its regions for this caller: the sums are complete only if %s lists them all", c.Regions)
	}
	all := &weirv1.GetLedgerResponse{Rows: ledger.Sum(parts...)}
	for _, part := range parts {
		if ledger.LossOf(part.GetLosses(), ledger.Regional) != nil { // the sum has all regions
			part.Losses = slices.DeleteFunc(part.Losses, func(l *weirv1.Loss) bool { return l.GetCause() == ledger.Regional })
			part.Lossy = len(part.GetLosses()) > 0
		}
		ledger.AddLosses(all, part)
	}
	return all, nil
}

func printLedgerRows(s *console.Streams, all *weirv1.GetLedgerResponse) error {
	slices.SortFunc(all.Rows, func(a, b *weirv1.LedgerRow) int {
		return cmp.Or(cmp.Compare(a.GetPeriod(), b.GetPeriod()), cmp.Compare(a.GetPolicy(), b.GetPolicy()),
			cmp.Compare(a.GetLimitName(), b.GetLimitName()), cmp.Compare(b.GetUsed(), a.GetUsed()), cmp.Compare(a.GetId(), b.GetId()))
	})
	if s.JSON {
		return printJSON(s, all)
	}
	t := console.Table{Head: []string{"PERIOD", "POLICY", "LIMIT", "USED", "UNIT", "UNSETTLED", "DENIED", "MARK", "KEY"}, TextLast: true}
	for _, r := range all.GetRows() {
		key := keyText(r.GetKey())
		if len(r.GetClient()) > 0 {
			key += " (" + keyText(r.GetClient()) + ")"
		}
		t.Add(r.GetPeriod(), r.GetPolicy(), r.GetLimitName(), console.Grouped(r.GetUsed()), r.GetUnit(), console.Grouped(r.GetUnsettled()),
			console.Grouped(r.GetDenied()), cmp.Or(strings.Join(r.GetMarks(), ","), "-"), key)
	}
	if len(all.GetRows()) > 0 {
		t.Print(s.Out, "")
	}
	return nil
}
