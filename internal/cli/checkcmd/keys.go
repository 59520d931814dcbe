package checkcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Keys is the command weir keys.
type Keys struct {
	Inspect inspectCmd `cmd:"" help:"Show the buckets that a request would charge, and who owns them."`
	Reset   resetCmd   `cmd:"" help:"Reset the buckets that a request would charge."`
}

// keyArgs say which key.
type keyArgs struct {
	nodes.Flags
	input.Request
	Policy string `placeholder:"NAME" help:"Use this policy, whether or not it matches."`
}

type inspectCmd struct {
	keyArgs
	input.OfCustomer
}

// Help is shown by --help.
func (inspectCmd) Help() string {
	return `Identify the key by domain and attributes, as for weir check. Nothing is consumed. Exits 1 if no policy applies.

Examples:

  weir keys inspect demo user=alice --policy per-user
  weir keys inspect llm --customer acme`
}

// Run shows the buckets.
func (c *inspectCmd) Run(ctx context.Context, s *console.Streams) error {
	if err := c.Load(); err != nil {
		return err
	}
	domain, attrs, err := c.ReadOwn(c.HasCredential())
	if err != nil {
		return err
	}
	in := &weirv1.InspectKeyRequest{Domain: domain, Attributes: attrs, Policy: c.Policy, Customer: c.Customer}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.InspectKey, in)
	switch name := r.GetCustomer(); {
	case err != nil:
		return nodes.Misasked(err)
	case name != "" && !s.JSON:
		s.Note("customer %s", name)
	}
	found := body.OfInspection(r)
	buckets := found.Buckets
	t := console.Table{Head: []string{"POLICY", "LIMIT NAME", "ALGORITHM", "LIMIT", "REMAINING", "RESET", "MODE", "PARTITION", "OWNER"}}
	var degraded []string
	for i, j := range buckets {
		left, fullAgain := usageCells(r.GetBuckets()[i].GetStatus())
		t.Add(j.Policy, j.LimitName, j.Algorithm, console.Grouped(j.Limit.Limit), left, fullAgain, j.Mode, fmt.Sprint(j.Partition), j.Owner)
		if j.Degraded && !slices.Contains(degraded, j.DegradedReason) {
			degraded = append(degraded, j.DegradedReason)
		}
	}
	if s.JSON {
		if err := s.PrintJSON(found); err != nil {
			return err
		}
	} else if len(buckets) > 0 {
		t.Print(s.Out, "")
		for _, j := range buckets {
			if j.Debt > 0 {
				s.Printf("%s/%s is in debt: the key has used %s more than the limit\n", j.Policy, j.LimitName, console.Grouped(j.Debt))
			}
		}
		if len(degraded) > 0 {
			s.Printf("\nthe usage is unknown because the response is degraded (%s): see weir doctor\n", strings.Join(degraded, ", "))
		}
	}
	if len(buckets) == 0 {
		return noBucket(domain)
	}
	return nil
}

// noBucket says that a request charges nothing.
func noBucket(domain string) error {
	if domain == "" {
		return errors.New("no policy of the credential's domain with a limit applies to this: see weir policy get, or name one with --policy")
	}
	return fmt.Errorf("no policy of domain %q with a limit applies to this: see weir policy get %s, or name one with --policy", domain, domain)
}

type resetCmd struct {
	keyArgs
	Force bool `help:"With --policy, reset its prepaid balances too, which gives back all that was ever spent of them."`
}

// Help is shown by --help.
func (resetCmd) Help() string {
	return `Forgets what the key has used, except of prepaid balances. Exits 1 if no policy applies.

Example:

  weir keys reset demo user=alice`
}

// Run resets the buckets.
func (c *resetCmd) Run(ctx context.Context, s *console.Streams) error {
	if err := c.Load(); err != nil {
		return err
	}
	domain, attrs, err := c.ReadOwn(c.HasCredential())
	if err != nil {
		return err
	}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.Reset, &weirv1.ResetRequest{Domain: domain, Attributes: attrs, Policy: c.Policy, Force: c.Force})
	if err != nil {
		return nodes.Misasked(err)
	}
	limits := make([]body.LimitName, 0, len(r.GetLimits()))
	for _, l := range r.GetLimits() {
		limits = append(limits, body.LimitName{Policy: l.GetPolicy(), LimitName: l.GetLimitName()})
		if !s.JSON {
			s.Printf("reset %s/%s\n", l.GetPolicy(), l.GetLimitName())
		}
	}
	if s.JSON {
		if err := s.PrintJSON(body.Reset{Limits: limits, UnreachedRegions: r.GetUnreachedRegions()}); err != nil {
			return err
		}
	}
	if regions := r.GetUnreachedRegions(); len(regions) > 0 {
		return fmt.Errorf("the reset did not reach %s, whose hits may count again: repeat it when weir regions shows them in sync",
			strings.Join(regions, ", "))
	}
	if len(limits) == 0 {
		return noBucket(domain)
	}
	return nil
}
