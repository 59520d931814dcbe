package watchcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/cmd/weir/internal/console"
	"github.com/weir-io/weir/cmd/weir/internal/nodes"
	"github.com/weir-io/weir/internal/frontend/render"
	"github.com/weir-io/weir/internal/watch/ledger"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Billing is `weir billing`.
type Billing struct {
	nodes.Flags
	nodes.RegionFlags
	Domain   string   `placeholder:"NAME" help:"Domain of the metered policies."`
	Period   string   `default:"closed" placeholder:"PERIOD" help:"closed or current for each customer's own period, a month, or a range of days such as 2027-01-17..2027-02-16 (default ${default})."`
	Since    string   `placeholder:"TIME" help:"Every period that has closed since then: an age such as 7d, a date, or the time that the last export named."`
	Account  string   `placeholder:"LABEL" help:"Add up the clients that have the same value of this label; default: each client is an account."`
	Labels   []string `placeholder:"NAME" help:"Labels of the records to add as columns, such as tier,stripe."`
	Customer string   `placeholder:"VALUE" help:"Only the keys with this value, such as acme or account=acme."`
	Policy   string   `placeholder:"NAME" help:"Only this policy."`
}

// Help is shown by --help.
func (Billing) Help() string {
	return `Prints CSV with one row for each account, limit and period, summed over the account's keys. A row without marks is exact, and a row with a row_id is final.

With --since, it exits 1 if the ledger has dropped days of those periods.

If the cluster has other regions and a metered policy is global, --since needs --all-regions.

Examples:

  weir billing --domain llm --since 7d --labels stripe > week.csv
  weir billing --domain llm --labels tier,stripe > closed.csv
  weir billing --domain llm --period 2027-01-01..2027-01-15 --account account -o json`
}

// Run prints the export.
func (c *Billing) Run(ctx context.Context, s *console.Streams, line *kong.Context) error {
	isSince := func(p *kong.Path) bool { return p.Flag != nil && p.Flag.Name == "since" }
	if c.Since == "" && slices.ContainsFunc(line.Path, isSince) {
		return console.Usage("--since %s", ledger.EmptySince)
	}
	bill, err := ledger.NewBill(&weirv1.GetBillingRequest{
		Domain: c.Domain, Period: c.Period, Key: c.Customer, Policy: c.Policy, Account: c.Account, Labels: strings.Join(c.Labels, ","),
		Since: c.Since,
	})
	if err != nil {
		return console.Usage("--%v", err)
	}
	regions, err := c.ReadRegions(c.Flags)
	if err != nil {
		return err
	}
	nextSince, err := c.fixEnd(ctx, bill, regions)
	if err != nil {
		return err
	}
	usage := Usage{
		Flags: c.Flags, RegionFlags: c.RegionFlags, Domain: c.Domain, Period: bill.Totals.GetPeriod(), By: ledger.Total,
		Customer: c.Customer, Policy: c.Policy, bill: bill.Totals,
	}
	all, err := usage.sum(ctx, s, regions)
	if err != nil {
		return err
	}
	if ledger.LossOf(all.GetLosses(), ledger.Regional) != nil {
		return console.Usage("this cluster has only its region's part of a global policy's bills: add --all-regions")
	}
	explainMarks(s, all)
	all.ClosedUntil = nextSince
	if err := bill.Add(all); err != nil {
		return err
	}
	dropped := bill.CheckKept()
	if nextSince != "" && dropped == nil && !s.JSON {
		s.Note("the next export can have --since %s", nextSince)
	}
	if len(all.GetRows()) == 0 {
		s.Note("no metered usage%s", filtered("domain", c.Domain, "policy", c.Policy, "period", c.Period, "since", c.Since, "customer", c.Customer))
	}
	if s.JSON {
		err = printJSON(s, bill.Rows())
	} else {
		err = render.BillingCSV(s.Out, bill.Rows(), bill.Labels)
	}
	if err != nil {
		return err
	}
	if dropped != nil {
		return fmt.Errorf("--since: %w\nbill the rows that are printed, find the rest in the sums of calendar months with --period, "+
			"and continue with --since %s", dropped, nextSince)
	}
	return nil
}

// fixEnd asks a node up to which time an export with --since reaches, so that all regions give the same periods. It
// returns "" without that flag.
func (c *Billing) fixEnd(ctx context.Context, bill *ledger.Bill, regions []nodes.Region) (string, error) {
	if c.Since == "" {
		return "", nil
	}
	flags := &c.Flags
	if len(regions) > 0 {
		flags = &regions[0].Flags
	}
	in := &weirv1.GetLedgerRequest{Domain: c.Domain, Period: bill.Totals.GetPeriod(), Limit: 1}
	page, err := ask(ctx, flags, nodes.Service.GetLedger, in)
	ledger.Continue(bill.Totals, page)
	return page.GetClosedUntil(), err
}
