package policycmd

import (
	"context"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type emergencyCmd struct {
	Start  emergencyStartCmd  `cmd:"" set:"timeout=60s" help:"Temporarily add policies on top of the active ones."`
	Bypass emergencyBypassCmd `cmd:"" set:"timeout=60s" help:"Switch policies off, for a time."`
	List   emergencyListCmd   `cmd:"" help:"List the emergencies that have not ended."`
	End    emergencyEndCmd    `cmd:"" set:"timeout=60s" help:"End an emergency early."`
}

// startEmergency starts an emergency and prints when it ends.
func startEmergency(ctx context.Context, s *console.Streams, flags *nodes.Flags, req *weirv1.StartEmergencyRequest) error {
	if strings.TrimSpace(req.GetChangeReason()) == "" {
		return console.Usage("give --reason: the history has to say what the emergency is")
	}
	req.Actor = input.Actor()
	r, err := nodes.Call(ctx, flags, nodes.Service.StartEmergency, req)
	if err != nil {
		return err
	}
	for _, warning := range r.GetWarnings() {
		s.Warn("%s", warning)
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"name": req.GetName(), "policy_version": r.GetPolicyVersion()})
	}
	s.Printf("emergency %s runs for %v: policy version %d\n", req.GetName(), time.Duration(req.GetForNanos()), r.GetPolicyVersion())
	return nil
}

type emergencyStartCmd struct {
	nodes.EachRegion
	Name     string        `arg:"" help:"A name for the emergency."`
	Policies []string      `short:"f" name:"file" required:"" placeholder:"FILE" help:"Documents with the policies to add."`
	For      time.Duration `required:"" placeholder:"TIME" help:"How long, 1s to 7d."`
	Reason   string        `placeholder:"TEXT" help:"Description of the emergency, recorded in the history."`
}

// Help is shown by --help.
func (emergencyStartCmd) Help() string {
	return `The policies are in groups of their own: they can only tighten what is active. Every node ends them by its own clock.

Example:

  weir policy emergency start flood -f tight.yaml --for 30m --reason "flood of logins"`
}

// Run starts an emergency.
func (c *emergencyStartCmd) Run(ctx context.Context, s *console.Streams) error {
	texts, err := input.Documents(s, c.Policies)
	if err != nil {
		return err
	}
	req := &weirv1.StartEmergencyRequest{Name: c.Name, ForNanos: int64(c.For), ChangeReason: c.Reason}
	for _, t := range texts {
		req.Documents = append(req.Documents, &weirv1.Document{Text: string(t.Text), File: t.Name})
	}
	return startEmergency(ctx, s, &c.Flags, req)
}

type emergencyBypassCmd struct {
	nodes.EachRegion
	Name   string        `arg:"" help:"A name for the emergency."`
	Off    []string      `arg:"" name:"policy" help:"Policies to switch off, each as DOMAIN/POLICY."`
	For    time.Duration `required:"" placeholder:"TIME" help:"How long, 1s to 7d."`
	Reason string        `placeholder:"TEXT" help:"Description of the emergency, recorded in the history."`
}

// Help is shown by --help.
func (emergencyBypassCmd) Help() string {
	return `The policies are switched off until the emergency ends, whatever their document says.

Example:

  weir policy emergency bypass checkout shop-api/client-rate --for 30m --reason "checkout is refused"`
}

// Run starts an emergency.
func (c *emergencyBypassCmd) Run(ctx context.Context, s *console.Streams) error {
	return startEmergency(ctx, s, &c.Flags, &weirv1.StartEmergencyRequest{Name: c.Name, Bypass: c.Off, ForNanos: int64(c.For), ChangeReason: c.Reason})
}

type emergencyListCmd struct{ nodes.EachRegion }

// Help is shown by --help.
func (emergencyListCmd) Help() string {
	return `Example:

  weir policy emergency list`
}

// Run lists emergencies.
func (c *emergencyListCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListEmergencies, &weirv1.ListEmergenciesRequest{})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(body.OfEmergencies(r))
	}
	table := console.Table{Head: []string{"NAME", "UNTIL", "DOMAINS", "REASON"}}
	for _, e := range r.GetEmergencies() {
		table.Add(e.GetName(), time.Unix(0, e.GetUntilNanos()).UTC().Format(time.RFC3339), strings.Join(e.GetDomains(), " "), e.GetChangeReason())
	}
	table.Print(s.Out, "")
	return nil
}

type emergencyEndCmd struct {
	nodes.EachRegion
	Name   string `arg:"" help:"The emergency."`
	Reason string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (emergencyEndCmd) Help() string {
	return `Example:

  weir policy emergency end flood`
}

// Run ends an emergency.
func (c *emergencyEndCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.EndEmergency, &weirv1.EndEmergencyRequest{Name: c.Name, Actor: input.Actor(), ChangeReason: c.Reason})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(map[string]any{"name": c.Name, "policy_version": r.GetPolicyVersion()})
	}
	s.Printf("emergency %s ended: policy version %d\n", c.Name, r.GetPolicyVersion())
	return nil
}
