package watchcmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Cost is `weir cost`.
type Cost struct {
	nodes.Flags
	Window string `placeholder:"SPAN" help:"1m, 10m, 1h, 24h or 7d (default 1h)."`
	Domain string `placeholder:"NAME" help:"Only this domain."`
}

// Help is shown by --help.
func (Cost) Help() string {
	return `Prints the CPU time and the memory of all nodes by domain, and the policies that never matched or never denied. _node is the usage that no domain caused. Costs are shown if the node runs with --prices.

Examples:

  weir cost
  weir cost --window 24h --domain shop`
}

// Run prints the costs.
func (c *Cost) Run(ctx context.Context, s *console.Streams) error {
	r, err := ask(ctx, &c.Flags, nodes.Service.GetCost, &weirv1.GetCostRequest{Window: c.Window, Domain: c.Domain})
	if err != nil {
		return err
	}
	warnIncomplete(s, r)
	if s.JSON {
		return printJSON(s, r)
	}
	t := console.Table{Head: []string{"DOMAIN", "EVALUATIONS", "CPU", "MEMORY"}}
	if r.GetPriced() {
		t.Head = append(t.Head, "COST", "PER MILLION")
	}
	for _, d := range append(r.GetDomains(), r.GetTotals()) {
		t.Add([]string{
			cmp.Or(d.GetDomain(), "last "+r.GetWindow()), console.Grouped(d.GetEvaluations()), fmt.Sprintf("%.3fs", d.GetCpuSeconds()),
			humanize.IBytes(d.GetMemoryBytes()), render.Money(d.GetMoney()), render.Money(d.GetMoneyPerMillion()),
		}[:len(t.Head)]...)
	}
	t.Print(s.Out, "")
	if names := r.GetNeverMatched(); len(names) > 0 {
		s.Printf("\nnever matched: %s\n", strings.Join(names, ", "))
	}
	if names := r.GetNeverDenied(); len(names) > 0 {
		s.Printf("\nnever denied: %s\n", strings.Join(names, ", "))
	}
	if r.GetUnsure() {
		s.Note("some checks were not counted by policy: a policy that is named may have matched or denied")
	}
	return nil
}
