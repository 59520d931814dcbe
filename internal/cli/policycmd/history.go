package policycmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type historyCmd struct {
	nodes.Flags
	Domain      string `arg:"" optional:"" help:"Only this domain; default: all domains."`
	InDomain    string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
	Policy      string `placeholder:"NAME" help:"Only changes of this policy."`
	WithRecords bool   `help:"Also list the changes of clients and lists. JSON always has them."`
	Before      uint64 `placeholder:"N" help:"Only changes before this version."`
	Last        uint32 `default:"20" placeholder:"N" help:"Maximum number of changes, up to 1000 (default ${default})."`
}

// Help is shown by --help.
func (historyCmd) Help() string {
	return `Lists who changed what, when and why, the newest first. Versions that are marked with * can be shown and rolled back to.

Example:

  weir policy history shop-api`
}

// Run lists changes.
func (c *historyCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.GetHistory, &weirv1.GetHistoryRequest{
		Domain: cmp.Or(c.InDomain, c.Domain), Policy: c.Policy, Before: c.Before, Limit: c.Last,
		WithoutRecords: !c.WithRecords && !s.JSON,
	})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(body.OfHistory(r))
	}
	for _, change := range r.GetChanges() {
		s.Printf("%s\n", revisionLine(change))
		for _, line := range change.GetPlan() {
			s.Printf("    %s\n", line)
		}
	}
	if len(r.GetChanges()) == 0 {
		s.Printf("no changes\n")
	}
	if r.GetNext() != 0 {
		s.Note("there are more: weir policy history --before %d", r.GetNext())
	}
	return nil
}

// revisionLine says who made a change, when and why.
func revisionLine(r *weirv1.Revision) string {
	kept := " "
	if r.GetTextKept() {
		kept = "*"
	}
	line := fmt.Sprintf("%d%s %s  %s", r.GetVersion(), kept, time.Unix(0, r.GetTimeNanos()).UTC().Format(time.RFC3339), cmp.Or(r.GetActor(), "unknown"))
	if r.GetRollbackTo() != 0 {
		line += fmt.Sprintf("  rollback to %d", r.GetRollbackTo())
	}
	if r.GetChangeReason() != "" {
		line += ": " + r.GetChangeReason()
	}
	return line
}

type showCmd struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"The domain."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
	Version  uint64 `placeholder:"N" help:"Policy version; default: the newest."`
}

// Help is shown by --help.
func (showCmd) Help() string {
	return `Prints the YAML byte for byte as it was written. weir policy history lists the versions.

Example:

  weir policy show shop-api --version 12 > before.yaml`
}

// Run prints a document.
func (c *showCmd) Run(ctx context.Context, s *console.Streams) error {
	domain := cmp.Or(c.InDomain, c.Domain)
	if domain == "" {
		return console.Usage("name the domain, as weir policy show shop-api --version 12")
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.GetPolicies, &weirv1.GetPoliciesRequest{Domain: domain, Version: c.Version})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(body.OfPolicies(r))
	}
	for _, d := range r.GetDocuments() {
		s.Note("%s", MadeBy(d))
		s.PrintText(d.GetText())
	}
	return nil
}

type rollbackCmd struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"The domain."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
	To       uint64 `placeholder:"N" help:"Policy version to go back to; default: the domain's previous document."`
	Reason   string `placeholder:"TEXT" help:"Reason to record in the history; required except with --dry-run."`
	Yes      bool   `short:"y" help:"Do not ask for confirmation."`
	DryRun   bool   `help:"Print the plan only."`
	usageFlag
	forceFlag
}

// Help is shown by --help.
func (rollbackCmd) Help() string {
	return `Applies the document that the domain had at an earlier version as a new version. What keys have used stays used. Other domains, clients and lists are not changed. Prints the plan and asks for confirmation. A second rollback without --to undoes the first.

Examples:

  weir policy rollback shop-api --reason "checkout is refused"
  weir policy rollback shop-api --to 12 --reason "checkout is refused"`
}

// Run plans, asks and goes back.
func (c *rollbackCmd) Run(ctx context.Context, s *console.Streams) error {
	req := &weirv1.RollbackRequest{Domain: cmp.Or(c.InDomain, c.Domain), To: c.To, Actor: input.Actor(), ChangeReason: strings.TrimSpace(c.Reason), Usage: c.Usage}
	req.Force = c.Force
	switch {
	case req.Domain == "":
		return console.Usage("name the domain, as weir policy rollback shop-api")
	case req.ChangeReason == "" && !c.DryRun:
		return console.Usage("give --reason: the history has to say why the domain went back")
	}
	return agree(ctx, s, c.Yes, c.DryRun, func(dryRun bool, ifVersion *uint64) (*weirv1.ApplyPoliciesResponse, error) {
		req.DryRun, req.IfVersion = dryRun, ifVersion
		answer, err := nodes.Call(ctx, &c.Flags, nodes.Service.Rollback, req)
		return answer, noteConflict(s, req.GetIfVersion(), err)
	})
}
