package watchcmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	pageViolations = 1000    // that are asked for at a time
	maxViolations  = 100_000 // of one list, which is held in memory
)

// Violations is `weir violations`.
type Violations struct {
	nodes.Flags
	Domain    string `placeholder:"NAME" help:"Only those of this domain's policies."`
	Policy    string `placeholder:"NAME" help:"Only those of policies with this name."`
	Attribute string `placeholder:"NAME=VALUE" help:"Only those whose key, attributes or client's record have this value, such as user=42 or user:42."`
	Customer  string `placeholder:"NAME" help:"Only those of the customer whose records have this name, label, id or hash."`
	Since     string `placeholder:"TIME" help:"Only those with a denial no older than a duration, such as 15m, or since a date or time, such as 2027-01-31."`
	Limit     uint32 `default:"100" placeholder:"N" help:"Maximum number of violations to list, up to 100000 (default ${default})."`
	Cursor    string `placeholder:"TEXT" help:"Continue where an earlier list ended."`
	Follow    bool   `help:"Print events as they happen, until Ctrl-C; with --since, first the list."`
}

// Help is shown by --help.
func (Violations) Help() string {
	return "Lists the violations of all nodes, the newest first. A violation is a key that a policy denies, or would deny in " +
		"shadow mode, from its first denial until a minute passes without one." + `

With --follow it prints a line for each event: violation, update or end. With -o json each is one line of JSON. If the node is lost, it continues at the next address of --addr, after the last event.

Examples:

  weir violations --since 15m --domain shop
  weir violations --attribute user=42
  weir violations --customer acme
  weir violations --follow -o json`
}

// Run lists or follows violations.
func (c *Violations) Run(ctx context.Context, s *console.Streams) error {
	in, err := c.request()
	if err != nil {
		return err
	}
	if c.Follow {
		return (&follower{cmd: c, s: s, list: in}).run(ctx)
	}
	r, err := list(ctx, &c.Flags, in)
	if err != nil {
		return err
	}
	warnIncomplete(s, r)
	switch {
	case s.JSON:
		return printJSON(s, r)
	case len(r.GetViolations()) == 0:
		s.Note("no violations%s: nothing was denied, or newer ones evicted them; a node that restarts forgets its own",
			filtered("domain", c.Domain, "policy", c.Policy, "attribute", c.Attribute, "customer", c.Customer, "since", c.Since))
	default:
		printViolations(s, r.GetViolations())
	}
	if r.GetNextCursor() != "" {
		s.Note("there are more: raise --limit, or go on with --cursor=%s", r.GetNextCursor())
	}
	return nil
}

// request returns what the flags ask for. Its limit may be more than a page.
func (c *Violations) request() (*weirv1.ListViolationsRequest, error) {
	in := &weirv1.ListViolationsRequest{
		Domain: c.Domain, Policy: c.Policy, Attribute: c.Attribute, Customer: c.Customer, Limit: c.Limit, Cursor: c.Cursor,
	}
	switch {
	case c.Limit == 0 || c.Limit > maxViolations:
		return nil, console.Usage("--limit: %d is out of range: give 1 to %d", c.Limit, maxViolations)
	case c.Follow && c.Cursor != "":
		return nil, console.Usage("--cursor goes on with a list, and --follow prints events: give one of them")
	}
	if i := strings.IndexAny(c.Attribute, "=:"); i > 0 {
		in.Attribute = c.Attribute[:i] + ":" + c.Attribute[i+1:]
	} else if c.Attribute != "" {
		return nil, console.Usage("--attribute: %q is not NAME=VALUE: write it as user=42", c.Attribute)
	}
	since, err := input.Since(c.Since)
	if c.Since != "" {
		in.Since = timestamppb.New(time.Unix(0, max(since, 0)))
	}
	return in, err
}

// list reads pages until it has the limit of a request, and returns them as one.
func list(ctx context.Context, f *nodes.Flags, in *weirv1.ListViolationsRequest) (*weirv1.ListViolationsResponse, error) {
	all := &weirv1.ListViolationsResponse{NextCursor: in.GetCursor()}
	for left := int(in.GetLimit()); left > 0; {
		page, err := ask(ctx, f, nodes.Service.ListViolations, &weirv1.ListViolationsRequest{
			Domain: in.GetDomain(), Policy: in.GetPolicy(), Attribute: in.GetAttribute(), Customer: in.GetCustomer(), Since: in.GetSince(),
			Limit: uint32(min(left, pageViolations)), Cursor: all.GetNextCursor(),
		})
		if err != nil {
			return nil, err
		}
		all.Violations, all.NextCursor = append(all.Violations, page.GetViolations()...), page.GetNextCursor()
		all.Nodes, all.Missing = union(all.Nodes, page.GetNodes()), union(all.Missing, page.GetMissing())
		all.Gaps, all.Since = page.GetGaps(), page.GetSince()
		if left -= max(len(page.GetViolations()), 1); all.GetNextCursor() == "" {
			break
		}
	}
	all.Nodes = slices.DeleteFunc(all.Nodes, func(id string) bool { return slices.Contains(all.Missing, id) })
	return all, nil
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

func printViolations(s *console.Streams, violations []*weirv1.Violation) {
	t := console.Table{Head: []string{"SINCE", "LASTED", "STATE", "DENIED", "REASON", "POLICY", "LIMIT NAME", "KEY"}}
	for _, v := range violations {
		state := "active"
		if v.GetEnded() {
			state = "ended"
		}
		t.Add(timeText(v.GetSince()), v.GetLast().AsTime().Sub(v.GetSince().AsTime()).Round(time.Second).String(), state,
			console.Grouped(v.GetDenied()), reasonText(v), v.GetDomain()+"/"+v.GetPolicy(), cmp.Or(v.GetLimitName(), "-"), namedKey(v))
	}
	t.Print(s.Out, "")
}

// reasonText says why a key is denied, or that only a shadow would deny it.
func reasonText(v *weirv1.Violation) string {
	if v.GetMode() == "shadow" {
		return "shadow"
	}
	return v.GetReason()
}
