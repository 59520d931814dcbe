package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/rig"
	"github.com/weir-io/weir/internal/test/flood"
)

// peakTime is how long eight callers send to find the most that the cluster decides.
const peakTime = 2 * time.Second

// overload sends batches of another domain to nodes for some time, at twice the rate that they can decide.
func (r *run) overload(ctx context.Context, nodes []*rig.Node, length time.Duration) error {
	if err := r.apply(ctx, flood.Document); err != nil {
		return err
	}
	if err := rig.Until(ctx, "all nodes to have the flood's policy", func() error { return r.cluster.Agree(ctx) }); err != nil {
		return err
	}
	cfg := flood.Config{Protocol: flood.GRPC, Checks: 1000}
	for _, n := range nodes {
		cfg.Addrs = append(cfg.Addrs, n.Addr())
	}
	f, err := flood.New(cfg)
	if err != nil {
		return err
	}
	defer f.Close()
	measuring, stop := context.WithTimeout(ctx, peakTime)
	defer stop()
	peak := f.Callers(measuring, 8).Verdicts
	flooding, stop := context.WithTimeout(ctx, length)
	defer stop()
	got := f.Pace(flooding, 2*peak)
	if got.Refused == 0 {
		return errors.New("no call was refused, so the nodes were not overloaded")
	}
	r.findings = append(r.findings, fmt.Sprintf("the flood sent %.2f times the peak of %.0f checks a second, and got verdicts at %.2f times",
		got.Sent/peak, peak, got.Verdicts/peak))
	return nil
}
