package regioncmd

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type listCmd struct{ nodes.Flags }

// Help is shown by --help.
func (listCmd) Help() string {
	return `Shows each other region, as seen by the member with the worst connection to it. LAG is how far the counts
are behind. POLICIES says whether its global policies, and the grants for those, are the same as here.

Example:

  weir regions list -o json`
}

// Run lists the regions.
func (c *listCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListRegions, &weirv1.ListRegionsRequest{})
	if err != nil {
		return err
	}
	if s.JSON {
		return s.PrintJSON(json.RawMessage(render.JSON(r)))
	}
	printRegions(s, r)
	return nil
}

func printRegions(s *console.Streams, r *weirv1.ListRegionsResponse) {
	if r.GetRegion() != "" {
		s.Printf("this is region %s\n", r.GetRegion())
	}
	if len(r.GetRegions()) == 0 {
		s.Printf("no other region is joined: begin with weir regions invite\n")
		return
	}
	table := console.Table{Head: []string{"REGION", "IN SYNC", "LAG", "ROUND TRIP", "POLICIES", "ADDRESSES"}}
	for _, other := range r.GetRegions() {
		inSync := "no"
		if other.GetInSync() {
			inSync = "yes"
		}
		table.Add(other.GetName(), inSync, duration(other.GetLag()), duration(other.GetRoundTrip()), policies(other),
			strings.Join(other.GetAddresses(), ","))
	}
	table.Print(s.Out, "")
	for _, other := range r.GetRegions() {
		printAdvice(s, other)
	}
	if missing := r.GetMissing(); len(missing) > 0 {
		s.Warn("these members did not respond, and may lag more: %s", strings.Join(missing, ", "))
	}
}

func printAdvice(s *console.Streams, r *weirv1.RegionStatus) {
	if r.GetProblem() != "" {
		s.Printf("%s: %s\n", r.GetName(), r.GetProblem())
	}
	if domains := r.GetDifferingDomains(); len(domains) > 0 {
		s.Printf("%s: global policies differ in %s: apply the same documents with weir policy apply --all-regions; "+
			"if they are the same, a grant or a withdrawal is missing in one region: repeat it with its id and --all-regions\n",
			r.GetName(), strings.Join(domains, ", "))
	}
	for _, name := range r.GetUnjoinedRegions() {
		s.Printf("%[1]s: it has joined %[2]s, whose hits do not count here: run weir regions invite here and weir regions join in %[2]s, "+
			"or remove %[2]s in %[1]s\n", r.GetName(), name)
	}
}

func policies(r *weirv1.RegionStatus) string {
	switch {
	case !r.GetCompared():
		return "unknown"
	case len(r.GetDifferingDomains()) > 0:
		return "differ"
	}
	return "same"
}

func duration(m *durationpb.Duration) string {
	switch d := m.AsDuration(); {
	case m == nil:
		return "-"
	case d < time.Millisecond:
		return "<1ms"
	case d < 10*time.Second:
		return d.Round(time.Millisecond).String()
	default:
		return d.Round(time.Second).String()
	}
}
