package watchcmd

import (
	"cmp"
	"context"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Usage is `weir usage`.
type Usage struct {
	nodes.Flags
	nodes.RegionFlags
	By       string `default:"domain" placeholder:"WHAT" help:"One of the nodes' --watch-attributes, or domain, policy or hour (default ${default}). Day and month read metered usage."`
	Window   string `placeholder:"SPAN" help:"1m, 10m, 1h or 24h, and by domain, policy or hour also 7d (default 10m, by hour 24h)."`
	Domain   string `placeholder:"NAME" help:"Only checks of this domain."`
	Limit    uint32 `placeholder:"N" help:"Maximum number of rows, up to 1000 (default 20, by hour all)."`
	Period   string `placeholder:"PERIOD" help:"Metered usage of a month (2027-01), a day (2027-01-31), a range (2027-01..2027-03), all, or the customer's closed or current period."`
	Customer string `placeholder:"VALUE" help:"Metered usage of the keys with this value, such as acme or client=acme."`
	Policy   string `placeholder:"NAME" help:"Metered usage of this policy."`
	Format   string `enum:"text,json,csv" default:"text" placeholder:"FORMAT" help:"text, json or csv (default ${default})."`

	// bill is the request of weir billing, or nil.
	bill *weirv1.GetLedgerRequest
}

// Help is shown by --help.
func (Usage) Help() string {
	return `With --period, --customer, --policy, --by day or --by month, prints what the keys of metered policies have used. A row is exact if it has no mark and UNSETTLED is 0. Otherwise it prints the recent checks of all nodes by the values of an attribute, the busiest first. MARGIN says how far CHECKS may be off.

Examples:

  weir usage --domain shop --period 2027-01 --format csv > january.csv
  weir usage --domain shop --customer acme --by day
  weir usage --domain shop --period 2027-01 --all-regions --regions regions.yaml
  weir usage --by client_ip --window 1h
  weir usage --by hour --window 7d --domain shop --format csv > shop.csv`
}

// Run prints the usage.
func (c *Usage) Run(ctx context.Context, s *console.Streams) error {
	if s.JSON && c.Format == "csv" {
		return console.Usage("--format csv and -o json exclude each other: give one of them")
	}
	s.JSON = s.JSON || c.Format == "json"
	regions, err := c.ReadRegions(c.Flags)
	switch {
	case err != nil:
		return err
	case c.metered(), c.AllRegions && c.byPeriod():
		return c.printLedger(ctx, s, regions)
	case c.AllRegions:
		return console.Usage("--all-regions adds up metered usage only: give --period, --customer, --policy, or --by day or month")
	}
	r, err := ask(ctx, &c.Flags, nodes.Service.GetUsage, &weirv1.GetUsageRequest{By: c.By, Window: c.Window, Domain: c.Domain, Limit: c.Limit})
	// Nodes whose watch_attributes has an attribute named day or month answer with its values, as in earlier releases.
	if c.byPeriod() && status.Code(err) == codes.InvalidArgument {
		return c.printLedger(ctx, s, nil)
	}
	if err != nil {
		return err
	}
	warnIncomplete(s, r)
	warnSampled(s, r.GetLookedAt())
	if s.JSON {
		return printJSON(s, r)
	}
	rows := r.GetRows()
	if len(rows) == 0 {
		c.noteEmpty(s)
	}
	if r.GetDistinct() > uint64(len(rows)) {
		defer s.Note("%d of about %s different values: --limit shows more", len(rows), console.Grouped(r.GetDistinct()))
	}
	if c.Format == "csv" {
		return render.UsageCSV(s.Out, r)
	}
	if len(rows) > 0 {
		t := console.Table{Head: []string{"CHECKS", "DENIED", "SHARE", "MARGIN", strings.ToUpper(c.By)}, TextLast: true}
		for _, row := range rows {
			t.Add(console.Grouped(row.GetChecks()), console.Grouped(row.GetDenied()), percent(row.GetDenied(), row.GetChecks()),
				console.Grouped(row.GetError()), row.GetValue())
		}
		t.Print(s.Out, "")
	}
	return nil
}

func (c *Usage) noteEmpty(s *console.Streams) {
	what, window, more := "", "10m", ""
	switch strings.ToLower(c.By) {
	case "hour":
		window = "24h"
	case "policy":
		what = " met a policy"
	case "domain":
	default:
		what, more = " had the attribute "+c.By, "; a node that restarts forgets the values"
	}
	s.Note("no checks%s in the last %s%s: try a longer --window%s", what, cmp.Or(c.Window, window), filtered("domain", c.Domain), more)
}
