package clustercmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/nodes"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

type warmCmd struct {
	nodes.Flags
	Domain string `placeholder:"DOMAIN" help:"The domain."`
	All    bool   `help:"All domains."`
	Reason string `placeholder:"TEXT" help:"Reason to record in the history."`
}

// Help is shown by --help.
func (warmCmd) Help() string {
	return `Ends the cold state that follows a loss of counts. The usage that cold_start assumed is removed, and hits since the loss stay counted. Verdicts stop saying degraded: cold. A later loss starts a new cold state. First wait for any node that may return with the counts: afterwards, keys that are in use do not get their old counts back.

Example:

  weir cluster warm --domain shop --reason "the disks of n1 and n2 are gone"`
}

// Run ends a cold state.
func (c *warmCmd) Run(ctx context.Context, s *console.Streams) error {
	if c.All == (c.Domain != "") {
		return console.Usage("give either --domain or --all")
	}
	in := &weirv1.WarmRequest{Domain: c.Domain, All: c.All, Actor: input.Actor(), ChangeReason: c.Reason}
	r, err := nodes.Call(ctx, &c.Flags, nodes.Service.Warm, in)
	if err != nil {
		return err
	}
	for _, w := range r.GetWarnings() {
		s.Warn("%s", w)
	}
	switch {
	case s.JSON:
		return s.PrintJSON(map[string]any{"domain": c.Domain, "all": c.All, "policy_version": r.GetPolicyVersion()})
	case c.All:
		s.Printf("all domains are warm: policy version %d\n", r.GetPolicyVersion())
	default:
		s.Printf("domain %s is warm: policy version %d\n", c.Domain, r.GetPolicyVersion())
	}
	return nil
}

// printCold says which members have cold partitions, if any has.
func printCold(s *console.Streams, members []body.Member) {
	var cold []string
	for _, m := range members {
		if m.Cold != nil && *m.Cold > 0 {
			cold = append(cold, fmt.Sprintf("%d on %s", *m.Cold, m.NodeID))
		}
	}
	if len(cold) > 0 {
		s.Printf("\ncold partitions: %s\ncold_start assumes the counts that they lost; weir cluster warm ends that\n", strings.Join(cold, ", "))
	}
}
