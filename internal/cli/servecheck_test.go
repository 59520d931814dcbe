package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
)

func TestServeCheckBesideARunningNode(t *testing.T) { bubble.Run(t, testServeCheckBesideARunningNode) }

func testServeCheckBesideARunningNode(t *testing.T) {
	n := nodetest.Start(t, 1).Nodes[0]
	check := func(args ...string) result {
		return weir(t, append([]string{"serve", "--check", "--data-dir", n.Config.DataDir, "--grpc-addr", n.Addresses().GRPC}, args...)...)
	}
	check().want(t, exitOK, "the settings are valid")
	check("--voters", "2").want(t, exitUsage, "--voters")
	check("--node-id", "other").want(t, exitUsage, "belongs to node n1")
	check("--policies", file(t, "shop.yaml", "domain: shop\npolicies: [{title: a}]")).want(t, exitUsage, "title")
	check("--policies-follow", "--policies", file(t, "shop.yaml", "domain: shop\npolicies: [{title: a}]")).want(t, exitUsage, "shop.yaml:2")
	check("--notify", file(t, "notify.yaml", "receivers: [{type: mail}]")).want(t, exitUsage, "--notify")
	check("--data-key", file(t, "data.key", "short")).want(t, exitUsage, "data.key")
	check("--http-addr", n.Addresses().GRPC).want(t, exitUsage, "also the address of --grpc-addr")
	check("--decision-log", filepath.Join(t.TempDir(), "missing", "d.jsonl")).want(t, exitUsage, "--decision-log")
	check("--decision-log", "-").want(t, exitOK)
	check("--config", file(t, "weir.yaml", "check: true")).want(t, exitUsage, "unknown setting")
	if err := n.Ready(); err != nil {
		t.Errorf("the node is not ready after the checks: %v", err)
	}
}

func TestServeCheckValuesReadsOnlyThePolicies(t *testing.T) {
	check := func(args ...string) result {
		return weir(t, append([]string{"serve", "--check-values", "--geo-db", filepath.Join(t.TempDir(), "missing.mmdb")}, args...)...)
	}
	check().want(t, exitOK, "the settings are valid")
	check("--voters", "2").want(t, exitUsage, "--voters")
	check("--policies", file(t, "shop.yaml", "domain: shop\npolicies: [{title: a}]")).want(t, exitUsage, "shop.yaml:2")
	check("--config", file(t, "weir.yaml", "check_values: true")).want(t, exitUsage, "unknown setting")
}

// An empty address usually comes from a variable that was not set, so it must not turn a listener off.
func TestServeRefusesAnEmptyAddress(t *testing.T) {
	for _, name := range []string{"grpc", "http"} {
		t.Run(name, func(t *testing.T) {
			flag := "--" + name + "-addr"
			want := flag + ": it is empty"
			weir(t, "serve", "--check-values", flag, "").want(t, exitUsage, want)
			weir(t, "serve", "--check-values", "--config", file(t, "weir.yaml", name+`_addr: ""`)).want(t, exitUsage, want)
			t.Setenv("WEIR_"+strings.ToUpper(name)+"_ADDR", "")
			weir(t, "serve", "--check-values").want(t, exitUsage, want)
		})
	}
}
