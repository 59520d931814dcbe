package watchcmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/watch/alert"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Alerts is `weir alerts`.
type Alerts struct {
	nodes.Flags
}

// Help is shown by --help.
func (Alerts) Help() string {
	return `Prints every alert with its state, firing alerts first, and the status of each notification receiver. The cluster evaluates its alerts itself, every 5 seconds.

Examples:

  weir alerts
  weir alerts -o json`
}

// Run prints the alerts.
func (c *Alerts) Run(ctx context.Context, s *console.Streams) error {
	r, err := ask(ctx, &c.Flags, nodes.Service.ListAlerts, &weirv1.ListAlertsRequest{})
	if err != nil {
		return err
	}
	if s.JSON {
		return printJSON(s, r)
	}
	printAlerts(s, r)
	return nil
}

func printAlerts(s *console.Streams, r *weirv1.ListAlertsResponse) {
	t := console.Table{Head: []string{"ALERT", "SEVERITY", "STATE", "SUMMARY"}}
	var runbooks []string
	for _, a := range r.GetAlerts() {
		summary := a.GetSummary()
		if a.GetSince() != nil {
			summary += ", since " + timeText(a.GetSince())
		}
		if a.GetSilencedUntil() != nil {
			summary += " (silenced)"
		}
		t.Add(a.GetName(), a.GetSeverity(), a.GetState(), summary)
		if a.GetState() == alert.Firing && !slices.Contains(runbooks, a.GetRunbookUrl()) {
			runbooks = append(runbooks, a.GetRunbookUrl())
		}
	}
	t.Print(s.Out, "")
	printSilences(s, r.GetSilences())
	printReceivers(s, r.GetReceivers())
	if r.GetJudged() == nil {
		s.Note("the node has just started, and knows no state of the alerts yet: ask again in a few seconds")
		return
	}
	s.Printf("\nevaluated by %s at %s\n", r.GetJudge(), timeText(r.GetJudged()))
	for _, url := range runbooks {
		s.Printf("runbook: %s\n", url)
	}
}

func printReceivers(s *console.Streams, receivers []*weirv1.AlertReceiver) {
	if len(receivers) == 0 {
		return
	}
	t := console.Table{Head: []string{"RECEIVER", "TYPE", "WAITING", "FAILURE"}, TextLast: true}
	for _, r := range receivers {
		t.Add(r.GetName(), r.GetType(), fmt.Sprint(r.GetWaiting()), r.GetFailure())
	}
	s.Printf("\n")
	t.Print(s.Out, "")
}
