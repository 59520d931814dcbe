package watchcmd

import (
	"context"
	"strings"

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
	Account  string   `placeholder:"LABEL" help:"Add up the clients that have the same value of this label; default: each client is an account."`
	Labels   []string `placeholder:"NAME" help:"Labels of the records to add as columns, such as tier,stripe."`
	Customer string   `placeholder:"VALUE" help:"Only the keys with this value, such as acme or account=acme."`
	Policy   string   `placeholder:"NAME" help:"Only this policy."`
}

// Help is shown by --help.
func (Billing) Help() string {
	return `Prints CSV with one row for each account, limit and period, summed over the account's keys. A row without marks is exact.

Examples:

  weir billing --domain llm --labels tier,stripe > closed.csv
  weir billing --domain llm --period 2027-01-01..2027-01-15 --account account -o json`
}

// Run prints the export.
func (c *Billing) Run(ctx context.Context, s *console.Streams) error {
	bill, err := ledger.NewBill(&weirv1.GetBillingRequest{
		Domain: c.Domain, Period: c.Period, Key: c.Customer, Policy: c.Policy, Account: c.Account, Labels: strings.Join(c.Labels, ","),
	})
	if err != nil {
		return console.Usage("--%v", err)
	}
	regions, err := c.ReadRegions(c.Flags)
	if err != nil {
		return err
	}
	usage := Usage{
		Flags: c.Flags, RegionFlags: c.RegionFlags, Domain: c.Domain, Period: bill.Totals.GetPeriod(), By: ledger.Total,
		Customer: c.Customer, Policy: c.Policy,
	}
	all, err := usage.sum(ctx, s, regions)
	if err != nil {
		return err
	}
	explainMarks(s, all)
	if len(all.GetRows()) == 0 {
		s.Note("no metered usage%s", filtered("domain", c.Domain, "policy", c.Policy, "period", c.Period, "customer", c.Customer))
	}
	if err := bill.Add(all); err != nil {
		return err
	}
	if s.JSON {
		return printJSON(s, bill.Rows())
	}
	return render.BillingCSV(s.Out, bill.Rows(), bill.Labels)
}
