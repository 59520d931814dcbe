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
  - {name: far, match: {geo.country: GB}, routes: [PSOT /a], key: [], limits: [{algorithm: fixed_window, rate: 1/s}]}
`)
	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Kill()
	nodetest.Eventually(t, "both warnings are logged", func() error {
		for _, want := range []string{"PSOT", "domain=shop attribute=geo.country"} {
			if !strings.Contains(log.String(), want) {
				return fmt.Errorf("the log lacks %q", want)
			}
		}
		return nil
	})
}

func TestANodeDoesNotStartWithASeedThatCannotWork(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		for fields, want := range map[string]string{
			"match: {geo.country: UK}, limits: [{rate: 1/s}]": `write "GB"`,
			"routes: [/health], limits: unlimited":            "exempts nothing",
		} {
			cfg := nodetest.Config(t, "n1")
			cfg.Policies = written(t, "domain: shop\npolicies:\n- {name: a, key: [], limits: [{rate: 1/s}]}\n- {name: b, key: [], "+fields+"}\n")
			n, err := node.Start(t.Context(), cfg)
			if err == nil {
				n.Kill()
			}
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %q", fields, err, want)
			}
		}
	})
}
