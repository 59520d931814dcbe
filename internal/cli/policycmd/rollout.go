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
	"github.com/weir-io/weir/internal/rollout"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type rolloutCmd struct {
	Start   rolloutStartCmd   `cmd:"" set:"timeout=60s" help:"Run documents beside the active ones, for a growing part of the keys."`
	Status  rolloutStatusCmd  `cmd:"" help:"Show the stage of each rollout, and how its two versions compare."`
	Step    rolloutStepCmd    `cmd:"" set:"timeout=60s" help:"Take a rollout to its next stage."`
	Promote rolloutPromoteCmd `cmd:"" set:"timeout=60s" help:"Make the candidate the domain's document."`
	Abort   rolloutAbortCmd   `cmd:"" set:"timeout=60s" help:"Drop the candidate."`
}

type rolloutStartCmd struct {
	nodes.Flags
	fileArgs
	usageFlag
	forceFlag
	Stages      []string      `placeholder:"STAGE" help:"canary, then rising percentages of the keys (default canary,25,100)."`
	Step        time.Duration `placeholder:"TIME" help:"Advance after this time in each stage; without it nothing advances by itself."`
	Canary      string        `placeholder:"NODE" help:"The node that tries the candidate first (default the leader)."`
	AbortIf     []string      `placeholder:"NAME=VALUE" help:"Thresholds that abort the rollout; each may be set to off (default deny_ratio=2,errors=1%,p99=20%)."`
	MinCompared *uint64       `placeholder:"N" help:"Requests to compare before the thresholds apply (default 200)."`
	Reason      string        `placeholder:"TEXT" help:"Reason to record in the history; required except with --dry-run."`
	DryRun      bool          `help:"Print the plan only."`
}

// Help is shown by --help.
func (rolloutStartCmd) Help() string {
	return `Each document that changes something becomes the candidate of its domain. In the canary stage one node compares it with the active document, but the candidate decides no requests. In later stages it decides for a percentage of the keys. The leader aborts the rollout if a threshold is exceeded or a node cannot compile the candidate.

Example:

  weir policy rollout start -f shop-api.yaml --step 1m --reason "halve the pace"`
}

// Run starts rollouts.
func (c *rolloutStartCmd) Run(ctx context.Context, s *console.Streams) (err error) {
	if strings.TrimSpace(c.Reason) == "" && !c.DryRun {
		return console.Usage("give --reason: the history has to say what the rollout is for")
	}
	req := &weirv1.StartRolloutRequest{
		Stages: c.Stages, StepNanos: int64(c.Step), Canary: c.Canary, AbortIf: strings.Join(c.AbortIf, ","), MinCompared: c.MinCompared,
		Usage: c.Usage, Actor: input.Actor(), ChangeReason: c.Reason, DryRun: c.DryRun, Force: c.Force,
	}
	if _, err := rollout.ParseTerms(req); err != nil {
		return console.Usage("%w", err)
	}
	if req.Documents, err = c.documents(s); err != nil {
		return err
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.StartRollout, req)
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(body.OfPlan(r, c.DryRun))
	}
	printPlan(s, r)
	if !c.DryRun {
		s.Printf("rollout started: the candidate is policy version %d\n", r.GetPolicyVersion())
	}
	return nil
}

type rolloutStatusCmd struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"Only this domain; default: all domains."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
}

// Help is shown by --help.
func (rolloutStatusCmd) Help() string {
	return `Shows the newest rollout of each domain. The figures are summed over all nodes, since the start.

Example:

  weir policy rollout status shop-api`
}

// Run shows rollouts.
func (c *rolloutStatusCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListRollouts, &weirv1.ListRolloutsRequest{Domain: cmp.Or(c.InDomain, c.Domain)})
	if err != nil {
		return err
	}
	all := body.OfRollouts(r.GetRollouts())
	if s.JSON {
		return s.PrintJSON(all)
	}
	if len(all.Rollouts) == 0 {
		s.Printf("no rollouts\n")
	}
	for i := range all.Rollouts {
		printRollout(s, &all.Rollouts[i])
	}
	return nil
}

func printRollout(s *console.Streams, r *body.Rollout) {
	s.Printf("%s: version %d beside %d, %s at stage %s since %s\n  %s\n", r.Domain, r.Version, r.BaseVersion, r.State, r.Stage, r.Since.Format(time.RFC3339), r.Why)
	table := console.Table{Head: []string{"GROUP", "REQUESTS", "CURRENT DENIES", "CANDIDATE DENIES", "NOW DENIED", "NOW ALLOWED"}}
	for _, g := range append([]body.GroupComparison{{Group: "(all)", Denials: r.Compared.Denials}}, r.Groups...) {
		table.Add(g.Group, fmt.Sprint(g.Requests), fmt.Sprint(g.DeniedCurrent), fmt.Sprint(g.DeniedCandidate), fmt.Sprint(g.NowDenied), fmt.Sprint(g.NowAllowed))
	}
	table.Print(s.Out, "  ")
	s.Printf("  %d errors; p99 of matching: current %.1f µs, candidate %.1f µs\n", r.Compared.Errors, r.Compared.P99Current*1e6, r.Compared.P99Candidate*1e6)
	if len(r.Missing) > 0 {
		s.Warn("the figures of %s lack nodes that did not respond: %s", r.Domain, strings.Join(r.Missing, ", "))
	}
}

// moveArgs are the arguments of step, promote and abort.
type moveArgs struct {
	nodes.Flags
	Domain   string `arg:"" optional:"" help:"The domain."`
	InDomain string `name:"domain" placeholder:"NAME" help:"The domain, as an alternative to the argument."`
	Reason   string `placeholder:"TEXT" help:"Reason to record in the history."`
}

func (c *moveArgs) move(ctx context.Context, s *console.Streams, move weirv1.RolloutMove) error {
	domain := cmp.Or(c.InDomain, c.Domain)
	if domain == "" {
		return console.Usage("name the domain, as weir policy rollout %s shop-api", weirv1.Word(move))
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.MoveRollout, &weirv1.MoveRolloutRequest{Domain: domain, Move: move, Actor: input.Actor(), ChangeReason: c.Reason})
	if err != nil {
		return err
	}
	moved := body.OfMove(r)
	if s.JSON {
		return s.PrintJSON(moved)
	}
	printRollout(s, &moved.Rollout)
	s.Printf("policy version %d\n", moved.PolicyVersion)
	return nil
}

type rolloutStepCmd struct{ moveArgs }

// Help is shown by --help.
func (rolloutStepCmd) Help() string {
	return `A step from the last stage promotes the candidate. A step is refused until the nodes of the present stage have loaded the candidate.

Example:

  weir policy rollout step shop-api`
}

// Run steps a rollout.
func (c *rolloutStepCmd) Run(ctx context.Context, s *console.Streams) error {
	return c.move(ctx, s, weirv1.RolloutMove_ROLLOUT_MOVE_STEP)
}

type rolloutPromoteCmd struct{ moveArgs }

// Help is shown by --help.
func (rolloutPromoteCmd) Help() string {
	return `Skips the remaining stages. To undo it, roll back to the base version.

Example:

  weir policy rollout promote shop-api`
}

// Run promotes a rollout.
func (c *rolloutPromoteCmd) Run(ctx context.Context, s *console.Streams) error {
	return c.move(ctx, s, weirv1.RolloutMove_ROLLOUT_MOVE_PROMOTE)
}

type rolloutAbortCmd struct{ moveArgs }

// Help is shown by --help.
func (rolloutAbortCmd) Help() string {
	return `The active document decides for all keys again. Counts stay.

Example:

  weir policy rollout abort shop-api`
}

// Run aborts a rollout.
func (c *rolloutAbortCmd) Run(ctx context.Context, s *console.Streams) error {
	return c.move(ctx, s, weirv1.RolloutMove_ROLLOUT_MOVE_ABORT)
}
