//go:build slow

package drill

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	_ "github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// One node of three cannot compile a document. It keeps the last good one and says so, also after a
// restart, and the next good document ends that.
func TestCompilerFails(t *testing.T) {
	document := func(policy string) string {
		return "domain: shop\npolicies: [{name: " + policy + ", key: [], limits: [{algorithm: token_bucket, rate: 1000/s}]}]\n"
	}
	for fault, says := range map[string]string{"compile-panic": "broken invariant", "compile-slow": "takes longer"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			nodes := newCluster(t, 3, "--bootstrap-expect", "3", "--voters", "1") // the first one leads
			leader, ill := nodes[0], nodes[2]
			ill.Env = []string{"WEIR_FAULT=" + fault + ":boom"}
			start(nodes...)
			leader.applied(document("good"))
			decidesBy(ill, "good")
			leader.applied(document("boom"))
			decidesBy(nodes[1], "boom")
			quarantined := func() {
				poll.Eventually(t, "the quarantine", poll.True(func() bool {
					page, _ := ill.get("/v1/policies")
					return strings.Contains(page, says)
				}))
				decidesBy(ill, "good")
				must(t, ill.ready())
			}
			quarantined()
			process.Stop(syscall.SIGKILL, ill)
			start(ill)
			quarantined()
			leader.applied(document("better"))
			decidesBy(ill, "better")
		})
	}
}

// decidesBy waits until a node answers checks of domain shop by a policy.
func decidesBy(n *node, policy string) {
	n.t.Helper()
	poll.Eventually(n.t, n.ID+" to decide by "+policy, func() error {
		r, err := n.Check(n.t.Context(), &weirv1.CheckRequest{Domain: "shop"})
		if err == nil && r.GetPolicy() != policy {
			err = fmt.Errorf("%v", r)
		}
		return err
	})
}
