package watchcmd

import (
	"context"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Stats is `weir stats`.
type Stats struct {
	nodes.Flags
	Window string `placeholder:"SPAN" help:"1m, 10m, 1h, 24h or 7d (default 10m)."`
	Domain string `placeholder:"NAME" help:"Only checks of this domain."`
	Policy string `placeholder:"NAME" help:"Only checks that this policy of the domain applied to."`
	Limit  uint32 `placeholder:"N" help:"Maximum number of policies, up to 10000 (default 100)."`
	Series bool   `help:"Print the counts over time instead of by policy."`
}

// Help is shown by --help.
func (Stats) Help() string {
	return `Prints the counts of the checks of all nodes, in total and by policy. They are not sampled. A warning names a node that does not respond, has left, or has lost counts in a crash. SHADOW counts the checks that a shadow policy would have denied. ACCURACY covers a few sampled keys of all domains, and needs the scope *: OVER counts checks that were allowed wrongly, and UNDER those that were denied wrongly.

Examples:

  weir stats
  weir stats --window 24h --domain shop --series`
}

// Run prints the counts.
func (c *Stats) Run(ctx context.Context, s *console.Streams) error {
	r, err := ask(ctx, &c.Flags, nodes.Service.GetStats, &weirv1.GetStatsRequest{
		Window: c.Window, Domain: c.Domain, Policy: c.Policy, Limit: c.Limit,
	})
	if err != nil {
		return err
	}
	warnIncomplete(s, r)
	if s.JSON {
		return printJSON(s, r)
	}
	if r.GetTotals().GetChecks() == 0 {
		s.Note("no checks in the last %s%s: try a longer --window; peeks, reports and refunds are not counted",
			r.GetWindow(), filtered("domain", c.Domain, "policy", c.Policy))
		return nil
	}
	t := console.Table{Head: []string{"TIME", "CHECKS", "ALLOWED", "DENIED", "SHADOW", "ERRORS", "DEGRADED", "P50", "P99"}}
	if c.Series {
		for _, point := range r.GetSeries() {
			addCounts(&t, timeText(point.GetTime()), point)
		}
	}
	addCounts(&t, "last "+r.GetWindow(), r.GetTotals())
	t.Print(s.Out, "")
	if !c.Series && len(r.GetPolicies()) > 0 {
		s.Printf("\n")
		printPolicies(s, r.GetPolicies())
	}
	printAccuracy(s, r.GetAccuracy())
	return nil
}

func addCounts(t *console.Table, when string, c *weirv1.CheckCounts) {
	latency := func(seconds float64) string {
		if seconds == 0 {
			return "-"
		}
		return console.Seconds(seconds)
	}
	t.Add(when, console.Grouped(c.GetChecks()), console.Grouped(c.GetAllowed()), console.Grouped(c.GetDenied()),
		console.Grouped(c.GetShadowDenied()), console.Grouped(c.GetErrors()), console.Grouped(c.GetDegraded()),
		latency(c.GetP50()), latency(c.GetP99()))
}

func printPolicies(s *console.Streams, policies []*weirv1.PolicyCounts) {
	t := console.Table{Head: []string{"POLICY", "CHECKS", "DENIED", "SHADOW", "SHARE"}}
	for _, p := range policies {
		t.Add(p.GetDomain()+"/"+p.GetPolicy(), console.Grouped(p.GetChecks()), console.Grouped(p.GetDenied()),
			console.Grouped(p.GetShadowDenied()), percent(p.GetDenied()+p.GetShadowDenied(), p.GetChecks()))
	}
	t.Print(s.Out, "")
}

func printAccuracy(s *console.Streams, a *weirv1.Accuracy) {
	if a.GetJudged()+a.GetLeftOut()+a.GetDegraded() == 0 {
		return
	}
	s.Printf("\n")
	t := console.Table{Head: []string{"ACCURACY", "EVALUATED", "OVER", "UNDER", "SKIPPED"}}
	t.Add("sampled keys", console.Grouped(a.GetJudged()), console.Grouped(a.GetOver()), console.Grouped(a.GetUnder()),
		console.Grouped(a.GetLeftOut()))
	t.Print(s.Out, "")
	if a.GetDegraded() > 0 {
		s.Printf("%s checks of all keys were degraded: they are not evaluated, and may be over or under\n", console.Grouped(a.GetDegraded()))
	}
}
