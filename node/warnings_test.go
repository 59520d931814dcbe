package node_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

func TestPoliciesWithoutEffectAreLogged(t *testing.T) {
	bubble.Run(t, testPoliciesWithoutEffectAreLogged)
}

func testPoliciesWithoutEffectAreLogged(t *testing.T) {
	var log lines
	cfg := nodetest.Config(t, "n1")
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	cfg.Policies = written(t, `domain: shop
policies:
  - {name: far, match: {geo.country: UK}, key: [], limits: [{algorithm: fixed_window, rate: 1/s}]}
`)
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Kill()
	nodetest.Eventually(t, "both warnings are logged", func() error {
		for _, want := range []string{"UK", "domain=shop attribute=geo.country"} {
			if !strings.Contains(log.String(), want) {
				return fmt.Errorf("the log lacks %q", want)
			}
		}
		return nil
	})
}
