package demo

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestTheShopRunsIntoLimitsUntilItIsStopped(t *testing.T) {
	bubble.Run(t, testTheShopRunsIntoLimitsUntilItIsStopped)
}

func testTheShopRunsIntoLimitsUntilItIsStopped(t *testing.T) {
	cluster := nodetest.Start(t, 1)
	n := cluster.Nodes[0]
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var out bytes.Buffer
	ended := make(chan error, 1)
	go func() { ended <- (&Config{Seed: 1}).serve(ctx, &console.Streams{Out: &out}, cluster.Cluster) }()
	nodetest.Eventually(t, "usage by country has denials", func() error {
		usage, err := weirv1.NewWatchClient(n.Conn).GetUsage(ctx, &weirv1.GetUsageRequest{By: "geo.country", Domain: "shop"})
		for _, row := range usage.GetRows() {
			if row.GetDenied() > 0 {
				return nil
			}
		}
		return errors.Join(err, errors.New(usage.String()))
	})
	nodetest.Eventually(t, "the ledger has a named customer", func() error {
		ledger, err := weirv1.NewWatchClient(n.Conn).GetLedger(ctx, &weirv1.GetLedgerRequest{Domain: "llm", Key: "name=Copperleaf"})
		if len(ledger.GetRows()) == 0 {
			return errors.Join(err, errors.New("no rows"))
		}
		return nil
	})
	stop()
	if err := <-ended; err != nil || !strings.Contains(out.String(), "http://"+n.Addresses().HTTP+"/ui/\n") {
		t.Errorf("error %v, output %q", err, &out)
	}
}
