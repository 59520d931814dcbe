package policycmd

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy/document"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Policy is the command weir policy.
type Policy struct {
	Validate  validateCmd  `cmd:"" help:"Check documents, offline."`
	Apply     applyCmd     `cmd:"" set:"timeout=60s" help:"Apply documents, replacing the policies of their domains."`
	Get       getCmd       `cmd:"" help:"Print the active documents."`
	List      listCmd      `cmd:"" help:"List the active policies."`
	Delete    deleteCmd    `cmd:"" set:"timeout=60s" help:"Remove all policies of a domain."`
	Diff      diffCmd      `cmd:"" set:"timeout=60s" help:"Show what applying documents would change, or what changed between versions."`
	History   historyCmd   `cmd:"" help:"List the changes that were made."`
	Show      showCmd      `cmd:"" help:"Print a domain's document as it was at a version."`
	Rollback  rollbackCmd  `cmd:"" set:"timeout=60s" help:"Bring back an earlier document of a domain."`
	Rollout   rolloutCmd   `cmd:"" help:"Try documents on a growing part of the keys, and compare."`
	Emergency emergencyCmd `cmd:"" help:"Tighten limits or switch policies off, for a time."`
	Explain   explainCmd   `cmd:"" help:"Show which policies apply to a request, and why."`
	Rules     rulesCmd     `cmd:"" help:"Print the file of rules by which a client limits if it starts during an outage."`
	Factors   factorsCmd   `cmd:"" help:"Show by which factors adaptive limits are scaled."`
	Import    importCmd    `cmd:"" help:"Turn the configuration of another rate limiter into policies."`
	Test      testCmd      `cmd:"" help:"Test that the expected policies apply to sample requests, offline."`
}

type validateCmd struct {
	fileArgs
	Strict bool `help:"Treat warnings as errors."`
}

// Help is shown by --help.
func (validateCmd) Help() string {
	return `Reports every problem with file, line and remedy; needs no node. Warnings point out what is valid but probably unintended. Notes point out behaviour that is not obvious from the document.

Exits 0 when all documents can be applied together, 1 when not, or when --strict finds a warning.

Example:

  weir policy validate policies/ --strict`
}

// Run validates.
func (c *validateCmd) Run(s *console.Streams) error {
	texts, err := c.read(s)
	if err != nil {
		return err
	}
	docs, compiled, warnings, problems := load(texts)
	notes := append(document.Problems{}, findings(docs, compiled)...)
	for _, d := range docs {
		notes = append(notes, d.Notes...)
		warnings = append(warnings, endedSchedules(d, time.Now())...)
		for _, list := range d.Lists() {
			warnings = append(warnings, fmt.Sprintf("%s: policies name list %q: only a node can check whether domain %s has it", d.File, list, d.Domain))
		}
	}
	refused := len(problems) > 0 || c.Strict && len(warnings) > 0
	if s.JSON {
		if err := s.PrintJSON(map[string]any{"valid": !refused, "problems": append(document.Problems{}, problems...), "warnings": append([]string{}, warnings...), "notes": notes}); err != nil {
			return err
		}
		if refused {
			return &console.Exit{Code: console.ExitError}
		}
		return nil
	}
	for _, w := range warnings {
		s.Warn("%s", w)
	}
	if len(problems) > 0 {
		return problems
	}
	if refused {
		return fmt.Errorf("%d warnings, which --strict treats as errors", len(warnings))
	}
	for _, n := range notes {
		s.Note("note: %s", n)
	}
	for _, d := range docs {
		s.Printf("%s: domain %s, valid\n", d.File, d.Domain)
	}
	return nil
}

// usageFlag is the flag of commands that change the numbers of limits.
type usageFlag struct {
	Usage string `enum:"additive,proportional,as_is,reset" default:"additive" placeholder:"WORD" help:"What happens to counts if a limit's numbers change: keep the amount used (additive, the default), keep the fraction used (proportional), keep the amount remaining (as_is), or start from zero (reset)."`
}

// forceFlag is the flag of commands that can change prepaid balances.
type forceFlag struct {
	Force bool `help:"Make the change even if it moves counts to another limit, refills a quota, or changes what is left of prepaid balances."`
}

type applyCmd struct {
	nodes.EachRegion
	fileArgs
	Yes       bool    `short:"y" help:"Do not ask for confirmation."`
	DryRun    bool    `help:"Print the plan only."`
	IfVersion *uint64 `placeholder:"N" help:"Refuse if one of the domains changed after this policy version."`
	Reason    string  `placeholder:"TEXT" help:"Reason to record in the history."`
	usageFlag
	forceFlag
}

// Help is shown by --help.
func (applyCmd) Help() string {
	return `Prints the plan and asks for confirmation. A document replaces all policies of its domain, so policies that it omits are removed. Other domains are not changed. Nothing is applied if one of the domains changed between the plan and your confirmation; both changes are shown then.

Exits 0 when the documents are active, or were before, 1 when they are refused, 3 when you decline.

Examples:

  weir policy apply policies/ --dry-run
  weir policy apply shop-api.yaml --yes --reason "double the pace of gold"`
}

// Run plans, asks and applies.
func (c *applyCmd) Run(ctx context.Context, s *console.Streams) error {
	if !c.Yes && !c.DryRun && input.FromStdin(c.all()) {
		return console.Usage("standard input is the document, so it cannot be asked: give --yes")
	}
	docs, err := c.documents(s)
	if err != nil {
		return err
	}
	req := &weirv1.ApplyPoliciesRequest{Documents: docs, IfVersion: c.IfVersion, Actor: input.Actor(), ChangeReason: c.Reason, Usage: c.Usage}
	req.Force = c.Force
	return Change(ctx, s, &c.Flags, req, c.Yes, c.DryRun)
}

// Change prints the plan of a change, asks unless yes is set, and makes the change.
func Change(ctx context.Context, s *console.Streams, flags *nodes.Flags, req *weirv1.ApplyPoliciesRequest, yes, dryRun bool) error {
	return agree(ctx, s, yes, dryRun, func(dryRun bool, ifVersion *uint64) (*weirv1.ApplyPoliciesResponse, error) {
		req.DryRun = dryRun
		if ifVersion != nil {
			req.IfVersion = ifVersion
		}
		answer, err := nodes.Apply(ctx, flags, req)
		return answer, noteConflict(s, req.GetIfVersion(), err)
	})
}

// noteConflict prints both plans if err says that a change made for a version is stale. It returns
// the error, which carries the plans if the output is JSON.
func noteConflict(s *console.Streams, version uint64, err error) error {
	for _, detail := range status.Convert(err).Details() {
		if c, ok := detail.(*weirv1.Conflict); ok {
			if s.JSON {
				return &console.StaleError{Err: err, Conflict: body.OfConflict(c)}
			}
			s.Note("changed by others since version %d:", version)
			notePlan(s, c.GetTheirs())
			s.Note("your change since that version:")
			notePlan(s, c.GetYours())
		}
	}
	return err
}

// agree has a change planned, prints the plan, asks unless yes is set, and has the change made
// if none of its domains changed since the plan.
func agree(ctx context.Context, s *console.Streams, yes, dryRun bool, call func(dryRun bool, ifVersion *uint64) (*weirv1.ApplyPoliciesResponse, error)) error {
	plan, err := call(true, nil)
	if err != nil {
		return err
	}
	if !s.JSON || !dryRun && !yes {
		printPlan(s, plan)
	}
	if dryRun || len(plan.GetPlan()) == 0 {
		if s.JSON {
			return s.PrintJSON(body.OfPlan(plan, true))
		}
		return nil
	}
	if !yes {
		agreed, err := input.Confirm(ctx, s, "Apply? [y/N] ")
		if err != nil {
			return err
		}
		if !agreed {
			s.Note("nothing applied")
			return console.Denied
		}
	}
	done, err := call(false, new(plan.GetPolicyVersion()))
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(body.OfPlan(done, false))
	}
	s.Printf("applied: policy version %d\n", done.GetPolicyVersion())
	return nil
}

// printPlan says what changes.
func printPlan(s *console.Streams, r *weirv1.ApplyPoliciesResponse) {
	for _, w := range r.GetWarnings() {
		s.Warn("%s", w)
	}
	if len(r.GetPlan()) == 0 {
		s.Printf("nothing changes: policy version %d is the same\n", r.GetPolicyVersion())
		return
	}
	counts := map[weirv1.PlanEntry_Action]int{}
	for _, e := range r.GetPlan() {
		counts[e.GetAction()]++
	}
	for _, line := range planText(r.GetPlan()) {
		s.Printf("%s\n", line)
	}
	s.Printf("%d to add, %d to change, %d to remove\n", counts[weirv1.PlanEntry_ACTION_ADD], counts[weirv1.PlanEntry_ACTION_CHANGE], counts[weirv1.PlanEntry_ACTION_REMOVE])
}

// planText returns a plan as lines.
func planText(plan []*weirv1.PlanEntry) []string {
	signs := map[weirv1.PlanEntry_Action]string{weirv1.PlanEntry_ACTION_ADD: "+", weirv1.PlanEntry_ACTION_CHANGE: "~", weirv1.PlanEntry_ACTION_REMOVE: "-"}
	var lines []string
	for _, e := range plan {
		lines = append(lines, fmt.Sprintf("%s %s/%s", signs[e.GetAction()], e.GetDomain(), e.GetPolicy()))
		for _, c := range e.GetChanges() {
			lines = append(lines, "    "+c)
		}
		if e.GetFreshKeys() != "" {
			lines = append(lines, "    keys start fresh: "+e.GetFreshKeys())
		}
	}
	return lines
}

// notePlan writes a plan to standard error.
func notePlan(s *console.Streams, plan []*weirv1.PlanEntry) {
	for _, line := range planText(plan) {
		s.Note("  %s", line)
	}
}

type getCmd struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"Only this domain; default: all domains."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
}

// Help is shown by --help.
func (getCmd) Help() string {
	return `Prints the YAML as it was written, so that it can be edited and applied again. The actor, time
and reason of its last change go to standard error.

Example:

  weir policy get shop-api > shop-api.yaml`
}

// Run prints the documents.
func (c *getCmd) Run(ctx context.Context, s *console.Streams) error {
	c.Domain = cmp.Or(c.InDomain, c.Domain)
	r, err := inForce(ctx, &c.Flags, c.Domain)
	if err != nil {
		return err
	}
	if c.Domain != "" && len(r.GetDocuments()) == 0 {
		return fmt.Errorf("domain %q has no document: weir policy get shows all", c.Domain)
	}
	if s.JSON {
		return s.PrintJSON(body.OfPolicies(r))
	}
	warnOfQuarantine(s, r)
	for i, d := range r.GetDocuments() {
		if i > 0 {
			s.Printf("---\n")
		}
		s.Note("%s", MadeBy(d))
		s.PrintText(strings.TrimRight(d.GetText(), "\n") + "\n")
	}
	return nil
}

// MadeBy says which change made a document what it is.
func MadeBy(d *weirv1.Document) string {
	made := fmt.Sprintf("%s: version %d", d.GetDomain(), d.GetVersion())
	if d.GetTimeNanos() != 0 {
		made += time.Unix(0, d.GetTimeNanos()).UTC().Format(", " + time.RFC3339)
	}
	if d.GetActor() != "" {
		made += ", by " + d.GetActor()
	}
	if d.GetChangeReason() != "" {
		made += ": " + d.GetChangeReason()
	}
	return made
}

type diffCmd struct {
	nodes.Flags
	fileArgs
	Domain string  `placeholder:"NAME" help:"Compare two versions of this domain instead of documents."`
	From   *uint64 `placeholder:"N" help:"Policy version to compare from."`
	To     uint64  `placeholder:"M" help:"Policy version to compare to; default: the newest."`
}

// Help is shown by --help.
func (diffCmd) Help() string {
	return `Exits 0 when nothing differs, 3 when something does, 1 when the documents would be refused.

Examples:

  weir policy diff policies/ || echo "not what runs"
  weir policy diff --domain shop-api --from 12`
}

// Run plans, or compares versions, and prints.
func (c *diffCmd) Run(ctx context.Context, s *console.Streams) error {
	if c.Domain != "" || c.From != nil {
		return c.versions(ctx, s)
	}
	docs, err := c.documents(s)
	if err != nil {
		return err
	}
	plan, err := nodes.Apply(ctx, &c.Flags, &weirv1.ApplyPoliciesRequest{Documents: docs, DryRun: true, Actor: input.Actor()})
	if err != nil {
		return err
	}
	if !s.JSON {
		printPlan(s, plan)
	} else if err := s.PrintJSON(body.OfPlan(plan, true)); err != nil {
		return err
	}
	if len(plan.GetPlan()) > 0 {
		return console.Denied
	}
	return nil
}

// versions compares a domain at two versions.
func (c *diffCmd) versions(ctx context.Context, s *console.Streams) error {
	if c.Domain == "" || c.From == nil || len(c.all()) > 0 {
		return console.Usage("to compare versions give --domain NAME and --from N, and no documents")
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.DiffPolicies, &weirv1.DiffPoliciesRequest{Domain: c.Domain, From: *c.From, To: c.To})
	if err != nil {
		return err
	}
	if s.JSON {
		if err := s.PrintJSON(body.OfDiff(r, *c.From)); err != nil {
			return err
		}
	} else {
		for _, line := range planText(r.GetPlan()) {
			s.Printf("%s\n", line)
		}
		if len(r.GetPlan()) == 0 {
			s.Printf("nothing differs between versions %d and %d\n", *c.From, r.GetTo())
		}
	}
	if len(r.GetPlan()) > 0 {
		return console.Denied
	}
	return nil
}
