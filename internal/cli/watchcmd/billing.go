package watchcmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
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
	return `Prints CSV with one row for each account, limit and period, summed over the account's keys. A row is exact if it has no marks and unsettled is 0. A row with a row_id is final.

Without --since, it prints each customer's last closed period. If one has just ended, the command waits until it closes, which takes up to five minutes.

With --since, it exits 1 if the ledger has dropped days of those periods, or lacks a partition.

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
	all, err := c.readTotals(ctx, s, &usage, regions)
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
	if err := bill.CheckCopies(); err != nil {
		return err
	}
	for _, warning := range bill.Warnings() {
		s.Warn("%s", warning)
	}
	rows := bill.Rows()
	if n := ledger.WithEstimates(rows.GetRows()); n > 0 {
		s.Warn("rows that hold estimates: %d; the column unsettled has the part of used whose reservations were not settled", n)
	}
	dropped := bill.CheckKept()
	if nextSince != "" && dropped == nil && !s.JSON {
		s.Note("the next export can have --since %s", nextSince)
	}
	if len(all.GetRows()) == 0 {
		s.Note("no metered usage%s", filtered("domain", c.Domain, "policy", c.Policy, "period", c.Period, "since", c.Since, "customer", c.Customer))
	}
	if s.JSON {
		err = printJSON(s, rows)
	} else {
		err = render.BillingCSV(s.Out, rows, bill.Labels)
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
	in := &weirv1.GetLedgerRequest{Domain: c.Domain, Period: bill.Totals.GetPeriod(), Limit: 1}
	page, err := ask(ctx, c.firstCluster(regions), nodes.Service.GetLedger, in)
	ledger.Continue(bill.Totals, page)
	return page.GetClosedUntil(), err
}

// firstCluster returns the flags of the cluster whose clock the export follows.
func (c *Billing) firstCluster(regions []nodes.Region) *nodes.Flags {
	if len(regions) > 0 {
		return &regions[0].Flags
	}
	return &c.Flags
}

const (
	// maxClosingWait bounds the wait for periods to close. It allows for clocks that differ, and for reading a large ledger.
	maxClosingWait = 2 * terms.CloseTime
	// clockInterval is how often the export asks for the time while it waits.
	clockInterval = time.Second
)

// readTotals returns the totals of the export. If it asks for the last closed periods and some have only ended, it waits
// until they close, and reads all totals again.
func (c *Billing) readTotals(
	ctx context.Context, s *console.Streams, usage *Usage, regions []nodes.Region,
) (*weirv1.GetLedgerResponse, error) {
	all, err := usage.sum(ctx, s, regions)
	closes, pending := ledger.ClosingTime(all.GetRows())
	if err != nil || usage.Period != ledger.Closed || !pending {
		return all, err
	}
	s.Warn("a period has ended, and settlements may still change its rows: waiting until %s, when it closes", closes.Format(time.RFC3339))
	waiting, cancel := context.WithTimeoutCause(ctx, maxClosingWait,
		fmt.Errorf("it is still open after %v: compare the clocks of the nodes", maxClosingWait))
	defer cancel()
	for pending { // the clock of an owner or of another region may be behind
		if err := c.waitUntil(waiting, c.firstCluster(regions), closes); err != nil {
			return nil, fmt.Errorf("wait for the period to close: %w", err)
		}
		if all, err = usage.sum(ctx, s, regions); err != nil {
			return nil, err
		}
		closes, pending = ledger.ClosingTime(all.GetRows())
	}
	return all, nil
}

// waitUntil returns once the clock of a cluster has reached the time at which a period closes. The clock of this machine
// may differ from it. If the cluster does not tell its time, it waits as long as closing can take.
func (c *Billing) waitUntil(ctx context.Context, cluster *nodes.Flags, closes time.Time) error {
	for began := time.Now(); time.Since(began) < terms.CloseTime; {
		select {
		case <-time.After(clockInterval):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		page, _ := ask(ctx, cluster, nodes.Service.GetLedger, ledger.TimeRequest(c.Domain)) // a failure has no time
		now, err := time.Parse(time.RFC3339, page.GetClosedUntil())
		if err == nil && !now.Before(closes) {
			return nil
		}
	}
	return nil
}
