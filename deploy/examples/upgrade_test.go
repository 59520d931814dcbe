//go:build slow && unix

package examples

import (
	"flag"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/process"
)

var releasedBinary = flag.String("released", "", "the binary of the last release; without it, the test of an upgrade is skipped")

// upgradePolicies has one policy for each handler. It has no routes, which a cluster with an older node may refuse.
const upgradePolicies = `domain: site
policies:
  - name: home
    match: {path: /}
    key: [api_key]
    limits: [{algorithm: sliding_log, rate: 1/24h}]
  - name: orders
    match: {path: [/v1/**, /V1/**]}
    key: [api_key]
    limits: [{algorithm: sliding_log, rate: 1/24h}]
  - name: login
    when: 'attr["path"].matches("(?i)^/login([./]|$)")'
    key: [api_key]
    limits: [{algorithm: sliding_log, rate: 1/24h}]
  - name: export
    match: {path: /projects/*/export}
    key: [api_key]
    limits: [{algorithm: sliding_log, rate: 1/24h}]
`

// A deployment has the binaries of a proxy and of the nodes behind it. The proxy asks the first node.
type deployment struct {
	name string
	// An empty proxy stands for nginx.
	proxy string
	nodes []string
}

// A request that a router serves may go uncounted in a mix of two versions only if it does so with one of them alone.
func TestSpellingsDuringAnUpgrade(t *testing.T) {
	if *spellingCount == 0 || *releasedBinary == "" {
		t.Skip("make spellings-upgrade runs this test")
	}
	older, newer := *releasedBinary, binaries.Of(t, "../..")
	t.Run("weir-proxy", func(t *testing.T) {
		compareDeployments(t, []deployment{{"older", older, []string{older}}, {"newer", newer, []string{newer}}}, []deployment{
			{"older-proxy", older, []string{newer}},
			{"older-node", newer, []string{older}},
			{"older-peer", newer, []string{newer, older}},
			{"newer-peer", newer, []string{older, newer}},
		})
	})
	t.Run("nginx", func(t *testing.T) {
		program(t, "nginx") // skips the test if it is missing
		compareDeployments(t, []deployment{{"older", "", []string{older}}, {"newer", "", []string{newer}}}, []deployment{
			{"older-peer", "", []string{newer, older}},
		})
	})
}

func compareDeployments(t *testing.T, unmixed, mixed []deployment) {
	all := slices.Concat(unmixed, mixed)
	judges, forwarded := make([]*judge, len(all)), make([][]string, len(all))
	for i, d := range all {
		judges[i], forwarded[i] = d.start(t)
	}
	for _, r := range routers {
		t.Run(r.name, func(t *testing.T) {
			addr, unrouted, excused := r.start(t, judges[0], ""), map[passed]bool{}, map[string]bool{}
			for i, j := range judges {
				t.Run(all[i].name, func(t *testing.T) {
					faults := j.servedUncounted(t, j.replay(t, addr, forwarded[i], unrouted), true)
					t.Logf("%d of them were not counted", len(faults))
					if i >= len(unmixed) {
						reportUncounted(t, slices.DeleteFunc(faults, func(fault string) bool { return excused[fault] }))
						return
					}
					for _, fault := range faults {
						excused[fault] = true
					}
				})
			}
		})
	}
}

// start runs the cluster until the test ends, and sends the spellings to the proxy. It returns a judge that asks the first
// node, and the requests that the proxy has passed on.
func (d deployment) start(t *testing.T) (j *judge, forwarded []string) {
	first, service := d.startNodes(t), new(recorder)
	j = newJudge(t, &site{client: new(http.Client), nodes: []string{first.HTTP}}, first.GRPC)
	t.Run("send-"+d.name, func(t *testing.T) {
		s := service.before(t, *j.site)
		if d.proxy == "" {
			sendAll(t, nginx(t, s, true), j.requests())
			return
		}
		sendAll(t, startWeirProxy(t, d.proxy, first.GRPC, s.service.URL, "--attribute", "api_key=header:X-Api-Key"), j.requests())
	})
	return j, service.heads
}

// startNodes returns the first node, once all have the policies.
func (d deployment) startNodes(t *testing.T) *process.Node {
	nodes := process.Cluster(t, t.TempDir(), len(d.nodes), "--bootstrap-expect", fmt.Sprint(len(d.nodes)),
		"--bucket-memory", "64MiB", "--forward-timeout", "5s", "--check-timeout", "10s")
	for i, n := range nodes {
		n.Launch(d.nodes[i])
	}
	for i, n := range nodes {
		n.Await(t, n.ID+" to have the policies", func() error {
			apply := exec.CommandContext(t.Context(), d.nodes[i], "policy", "apply", "--yes", "--addr", n.GRPC, "-")
			apply.Stdin = strings.NewReader(upgradePolicies)
			_, err := process.Output(apply)
			return err
		})
	}
	return nodes[0]
}
