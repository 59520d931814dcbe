package policycmd

import (
	"context"
	"fmt"

	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type factorsCmd struct{ nodes.Flags }

// Help is shown by --help.
func (factorsCmd) Help() string {
	return `Lists each signal that a policy adapts to, with its factor and its latest measurements. The state is healthy, overloaded, at_min (overloaded, and min allows no lower factor) or silent (no report for 10 s, or no leader).

Example:

  weir policy factors`
}

// Run lists the factors.
func (c *factorsCmd) Run(ctx context.Context, s *console.Streams) error {
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.ListFactors, &weirv1.ListFactorsRequest{})
	if err != nil {
		return err
	}
	all := body.OfFactors(r)
	if s.JSON {
		return s.PrintJSON(all)
	}
	if len(all.Factors) == 0 {
		s.Printf("no policy adapts to a signal\n")
		return nil
	}
	table := console.Table{Head: []string{"DOMAIN", "SIGNAL", "CONTROL", "FACTOR", "STATE", "MEASURED"}}
	for _, f := range all.Factors {
		measured := fmt.Sprintf("latency %.1f ms, errors %.1f%%", f.Latency*1000, f.Errors*100)
		if f.State == string(loop.Silent) {
			measured = "-"
		} else if f.Signal == loop.CPUSignal {
			measured = fmt.Sprintf("cpu %.1f%%", f.CPU*100)
		}
		table.Add(f.Domain, f.Signal, f.Control, fmt.Sprintf("%.1f%%", f.Factor*100), f.State, measured)
	}
	table.Print(s.Out, "")
	return nil
}
