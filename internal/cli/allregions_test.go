package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const meteredShop = `domain: shop
policies: [{name: plan, global: false, meter: true, key: [user], limits: [{algorithm: fixed_window, rate: 99/year}]}]
`

// inRegions returns a function that runs a command in the regions r0, r1 and so on.
func inRegions(t *testing.T, addrs ...string) func(line, stdin string) result {
	lines := []string{"regions:"}
	for i, addr := range addrs {
		lines = append(lines, fmt.Sprintf("- {name: r%d, addr: %q}", i, addr))
	}
	path := file(t, "regions.yaml", strings.Join(lines, "\n"))
	return func(line, stdin string) result {
		return weirIn(t.Context(), stdin, append(splitArgs(line), "--all-regions", "--regions", path)...)
	}
}

func TestAllRegions(t *testing.T) { bubble.Run(t, testAllRegions) }

func testAllRegions(t *testing.T) {
	a, b := watched(t, 1).Nodes[0].Addresses().GRPC, watched(t, 1).Nodes[0].Addresses().GRPC
	all, broken := inRegions(t, a, b), inRegions(t, startFake(t).addr, a)
	for _, text := range []string{meteredShop, strings.Replace(meteredShop, "false", "true", 1)} {
		all("policy apply - --yes --force", text).want(t, exitOK, "r0: applied", "r1: applied")
		weir(t, "check", "shop", "user=acme", "--hits=2", "--addr", a).want(t, exitOK, "97")
		weir(t, "check", "shop", "user=acme", "--hits=5", "--addr", b).want(t, exitOK, "94")
	}
	const usage = "usage --domain shop --period all --format csv"
	all("usage --domain shop --by month", "").want(t, exitOK, "PERIOD", "user=acme")
	nodetest.Eventually(t, "one row for both regions, before and after the switch", func() error {
		if r := all(usage, ""); !strings.Contains(r.out, ",plan,1,user=acme,,14,") || strings.Count(r.out, "\n") != 2 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	weir(t, splitArgs(usage+" --addr "+a)...).want(t, exitOK, "user=acme,,4,")
	weir(t, "check", "shop", "user=acme", "--explain", "--addr", a).want(t, exitOK, "plan (global)")
	if r := broken(usage, "").want(t, exitError, "r0: ", "would lack a region"); r.out != "" {
		t.Errorf("a partial sum was printed: %s", r.out)
	}
	all("policy emergency start flood -f - --for 1h --reason x", meteredShop).want(t, exitOK, "r0: emergency", "r1: emergency")
	broken("policy emergency end flood", "").want(t, exitError, "r1: emergency flood ended", "failed in 1 of 2 regions: r0")
	all("lists put shop bad --of user -f -", "eve\nbob\n").want(t, exitOK, "r0: 2 values", "r1: 2 values")
	got := decode[map[string]map[string]map[string]any](t, broken("clients put shop acme -o json", "").want(t, exitError))
	if got["regions"]["r0"]["error"] == nil || got["regions"]["r1"]["result"] == nil {
		t.Errorf("JSON %v, want an error of r0 and a result of r1", got)
	}
}

func (f *fakeNode) ListRegions(context.Context, *weirv1.ListRegionsRequest) (*weirv1.ListRegionsResponse, error) {
	return &weirv1.ListRegionsResponse{Region: "r0", Regions: []*weirv1.RegionStatus{{Name: "r1"}, {Name: "asia"}}}, nil
}

func (f *fakeNode) Reset(context.Context, *weirv1.ResetRequest) (*weirv1.ResetResponse, error) {
	return &weirv1.ResetResponse{Limits: []*weirv1.LimitName{{Policy: "p"}}, UnreachedRegions: []string{"asia"}}, nil
}

func TestRegionsThatAreLeftOutAreNamed(t *testing.T) {
	bubble.Run(t, testRegionsThatAreLeftOutAreNamed)
}

func testRegionsThatAreLeftOutAreNamed(t *testing.T) {
	a, b, asked := startFake(t), startFake(t), make(chan struct{})
	a.apply = func(*weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, error) {
		<-asked // a slow region does not hold up the next one
		return new(weirv1.ApplyPoliciesResponse), nil
	}
	b.apply = func(*weirv1.ApplyPoliciesRequest) (*weirv1.ApplyPoliciesResponse, error) {
		close(asked)
		return new(weirv1.ApplyPoliciesResponse), nil
	}
	inRegions(t, a.addr, b.addr)("policy apply - --dry-run", meteredShop).
		want(t, exitError, `r0: region "asia" was left out`, `r1: this cluster is region "r0"`)
	weir(t, "keys", "reset", "shop", "user=a", "--addr", a.addr).want(t, exitError, "reset p/", "did not reach asia")
}

func TestAllRegionsRefuses(t *testing.T) { bubble.Run(t, testAllRegionsRefuses) }

func testAllRegionsRefuses(t *testing.T) {
	addr := startFake(t).addr
	for line, want := range map[string]string{
		"policy delete shop":                   "--yes",
		"policy delete shop -y --if-version 1": "its own versions",
		"clients apply -f " + os.DevNull:       "once for each region",
		"usage":                                "metered usage only",
		"usage --customer #0123456789ab":       "one region only",
	} {
		inRegions(t, addr)(line, "").want(t, exitUsage, want)
	}
	for entries, want := range map[string]string{
		"":                                       "want one field",
		"{name: a}":                              ":1: a region needs",
		"{name: a, address: ADDR}":               "unknown field",
		"{name: a, addr: ADDR, tls: maybe}":      "true or false",
		"{name: a, addr: ADDR, key_file: a.key}": string(os.PathSeparator) + "a.key",
		"{name: a, addr: ADDR}, {name: b, addr: ADDR}": "each region once",
	} {
		path := file(t, "regions.yaml", "regions: ["+strings.ReplaceAll(entries, "ADDR", addr)+"]")
		weir(t, "clients", "put", "a", "b", "--all-regions", "--regions", path).want(t, exitError, want)
	}
	weir(t, "clients", "put", "a", "b", "--addr", addr, "--all-regions").want(t, exitUsage, "WEIR_REGIONS")
	weir(t, "clients", "put", "a", "b", "--addr", addr, "--regions", "f").want(t, exitUsage, "add --all-regions")
}
