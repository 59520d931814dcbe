package node_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/security/audit/chain"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func daily(domain string, rate int) string {
	return fmt.Sprintf("domain: %s\npolicies:\n  - {name: all, key: [], limits: [{algorithm: sliding_window, rate: %d/d}]}\n",
		domain, rate)
}

func writeShop(t *testing.T, dir, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "shop.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func awaitMetric(t *testing.T, n *nodetest.Node, series string, want float64) {
	t.Helper()
	nodetest.Eventually(t, series+" at "+n.ID(), func() error {
		got, err := metric(n, series)
		if err == nil && got != want {
			err = fmt.Errorf("it is %v, want %v", got, want)
		}
		return err
	})
}

// refusesByHand tries each way to change the domain shop at a node.
func refusesByHand(t *testing.T, n *nodetest.Node) {
	t.Helper()
	const says = "domain shop follows the files at"
	docs := []*weirv1.Document{{Text: daily("shop", 1)}}
	errs := map[string]error{}
	_, errs["apply"] = n.Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: docs})
	_, errs["rollback"] = n.Admin.Rollback(t.Context(), &weirv1.RollbackRequest{Domain: "shop", To: 1, ChangeReason: "test"})
	_, errs["rollout"] = n.Admin.StartRollout(t.Context(), &weirv1.StartRolloutRequest{Documents: docs, ChangeReason: "test"})
	for way, err := range errs {
		if !strings.Contains(status.Convert(err).Message(), says) {
			t.Errorf("%s at %s: %v, want %q", way, n.ID(), err, says)
		}
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodDelete, "http://"+n.Addresses().HTTP+"/v1/policies/shop", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = res.Body.Close()
	if res.StatusCode != http.StatusConflict {
		t.Errorf("DELETE at %s: %s, want 409", n.ID(), res.Status)
	}
	_, err = n.Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: docs, Actor: "files:/etc"})
	if !errtest.Contains(err, "stands for followed files") {
		t.Errorf("%s takes a change that claims to be of files, or the error is wrong: %v", n.ID(), err)
	}
	plan, err := n.Admin.ApplyPolicies(t.Context(), &weirv1.ApplyPoliciesRequest{Documents: docs, DryRun: true})
	if len(plan.GetPlan()) != 1 || !strings.Contains(fmt.Sprint(plan.GetWarnings()), says) {
		t.Errorf("dry run at %s: %v, %v; want a plan and a warning", n.ID(), plan, err)
	}
}

func TestPoliciesFollowFilesAtNodesThatDoNotLead(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testPoliciesFollowFilesAtNodesThatDoNotLead)
}

func testPoliciesFollowFilesAtNodesThatDoNotLead(t *testing.T) {
	dir := t.TempDir()
	writeShop(t, dir, daily("shop", 10))
	c := nodetest.Start(t, 1) // it leads, and has no files
	var followers []*nodetest.Node
	for _, id := range []string{"f1", "f2"} {
		n := c.Join(id)
		c.Leave(n)
		n.Config.Policies, n.Config.PoliciesFollow = dir, true
		followers = append(followers, c.Restart(n))
	}
	awaitMetric(t, c.Nodes[0], "weir_policy_version", 1)
	c.WaitReady()
	if got := check(t, followers[0], "shop"); got.GetRemaining() != 9 {
		t.Fatalf("the first check gives %v, want 9 left", got)
	}

	writeShop(t, dir, daily("shop", 20))
	for _, n := range c.Running() {
		awaitMetric(t, n, "weir_policy_version", 2)
		refusesByHand(t, n)
	}
	if got := check(t, followers[1], "shop"); got.GetRemaining() != 18 {
		t.Errorf("after the change a check gives %v, want 18 left", got)
	}
	history, err := c.Nodes[0].Admin.GetHistory(t.Context(), &weirv1.GetHistoryRequest{})
	actor := "files:" + chain.Cut(dir, 128) // a long TMPDIR is cut
	if all := history.GetChanges(); len(all) != 2 || all[0].GetActor() != actor {
		t.Errorf("the history is %v, %v; want two changes by the files", history, err)
	}
	c.Apply(followers[0], daily("other", 5))
	_, err = followers[0].Admin.StartEmergency(t.Context(), &weirv1.StartEmergencyRequest{
		Name: "flood", ForNanos: 3600e9, ChangeReason: "test", Documents: []*weirv1.Document{{Text: daily("shop", 0)}},
	})
	if err != nil {
		t.Fatal(err)
	}

	writeShop(t, dir, "domain: shop\npolicies: 7\n")
	c.Leave(followers[1])
	again := c.Restart(followers[1]) // it is ready, by the cluster's policies
	awaitMetric(t, again, "weir_policy_files_invalid", 1)
	refusesByHand(t, again)

	writeShop(t, dir, daily("shop", 10))
	awaitMetric(t, again, "weir_policy_version", 5)
	if got := check(t, again, "shop"); got.GetAllowed() {
		t.Errorf("after the revert a check gives %v, want the emergency to deny it", got)
	}
}

func TestANodeThatFollowsIsNotReadyWithoutPolicies(t *testing.T) {
	bubble.Run(t, testANodeThatFollowsIsNotReadyWithoutPolicies)
}

func testANodeThatFollowsIsNotReadyWithoutPolicies(t *testing.T) {
	cfg := nodetest.Config(t, "n1")
	cfg.PoliciesFollow = true
	refused(t, cfg, "--policies-follow: there are no files")
	cfg.Policies = t.TempDir()
	writeShop(t, cfg.Policies, "domain: shop\npolicies: 7\n")
	inMemory := cfg
	inMemory.DataDir = ""
	refused(t, inMemory, "shop.yaml:2")

	n, err := node.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Kill()
	nodetest.Eventually(t, "readiness names the file", func() error {
		err := n.Ready()
		if err == nil {
			t.Fatal("the node is ready without policies")
		}
		if strings.Contains(err.Error(), "shop.yaml:2") {
			return nil
		}
		return err
	})
	writeShop(t, cfg.Policies, daily("shop", 10))
	nodetest.Eventually(t, "the node is ready", n.Ready)
}
