package cli

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// mentions waits until weir doctor --verbose has a text.
func mentions(t *testing.T, n *nodetest.Node, text string, args ...string) (r result) {
	t.Helper()
	nodetest.Eventually(t, "the doctor to say "+text, func() error {
		r = weir(t, append([]string{"doctor", "--verbose", "--addr", n.Addresses().GRPC}, args...)...)
		if !strings.Contains(r.out, text) {
			return errors.New(r.out + r.err)
		}
		return nil
	})
	return r
}

func TestDoctorMissesAVoterThatStoppedInGoodOrder(t *testing.T) {
	bubble.Run(t, testDoctorMissesAVoterThatStoppedInGoodOrder)
}

func testDoctorMissesAVoterThatStoppedInGoodOrder(t *testing.T) {
	c := nodetest.Start(t, 3)
	asked, stopped := c.Nodes[0], c.Nodes[2]
	mentions(t, asked, "all is well: 3 nodes").want(t, exitOK, "holds    the cluster survives one more failure")
	if err := stopped.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	mentions(t, asked, stopped.ID()+" has stopped").want(t, exitDenied, "broken   the cluster survives one more failure")
}

func TestDoctorComparesSettingsAndChecksDataDirectories(t *testing.T) {
	bubble.Run(t, testDoctorComparesSettingsAndChecksDataDirectories)
}

func testDoctorComparesSettingsAndChecksDataDirectories(t *testing.T) {
	c := nodetest.Start(t, 3, func(cfg *node.Config) {
		secret := "the-usual-signing-key"
		if cfg.NodeID == "n3" {
			cfg.InlineLimits, secret = false, "another-signing-key"
		}
		// The paths differ at all nodes, and only the content counts.
		cfg.Notify = file(t, "notify.yaml",
			`receivers: [{name: bot, type: webhook, url: "http://127.0.0.1:1", min_severity: critical, secret: `+secret+`}]`)
	})
	r := mentions(t, c.Nodes[0], "differ in notify: set at n1, n2; set differently at n3")
	if r.want(t, exitDenied, "differ in inline_limits: true at n1, n2; false at n3"); strings.Contains(r.out, "signing-key") {
		t.Errorf("the doctor shows a secret: %s", r.out)
	}
	if err := os.Remove(filepath.Join(c.Nodes[1].Config.DataDir, "node.json")); err != nil {
		t.Fatal(err)
	}
	mentions(t, c.Nodes[0], "critical: the data directory of n2 is unusable").want(t, exitDenied, "node.json")
}

func TestDoctorNamesWhatSwitchesLimitsOff(t *testing.T) {
	bubble.Run(t, testDoctorNamesWhatSwitchesLimitsOff)
}

func testDoctorNamesWhatSwitchesLimitsOff(t *testing.T) {
	n := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Auth = "on" }).Nodes[0]
	as := func(key, line string, args ...string) result {
		return weir(t, slices.Concat(splitArgs(line), args, []string{"--addr", n.Addresses().GRPC, "--key-file", key})...)
	}
	admin := file(t, "admin.key", weir(t, "auth", "bootstrap", "--addr", n.Addresses().GRPC).want(t, exitOK).out)
	says := func(text string) result { return mentions(t, n, text, "--key-file", admin) }
	as(admin, "policy apply --yes", file(t, "shop.yaml",
		`{domain: shop, policies: [{name: p, key: [user], limits: [{algorithm: token_bucket, rate: 9/s}]}]}`)).want(t, exitOK)
	says("all is well").want(t, exitOK, "skipped  the cluster survives one more failure")

	for range 3 {
		as(admin, "check shpo user=ann").want(t, exitOK)
		as(admin, "check shop user_id=ann").want(t, exitOK)
	}
	says("(checks go to a domain without policies: shpo)").want(t, exitOK, "policy p needs user", "no problem so far")

	made := as(admin, "auth key create --role limiter --name web --domain shop --expires 10m").want(t, exitOK).out
	web := file(t, "web.key", made)
	as(web, "check shop user=ann").want(t, exitOK)
	says("critical: a key that web uses has less than an hour left").want(t, exitDenied)
	as(admin, "auth key revoke "+strings.Split(made, "_")[1]).want(t, exitOK)
	for range 3 {
		as(web, "check shop user=ann").want(t, exitError, "revoked")
	}
	says("critical: calls of web are refused (revoked)").want(t, exitDenied, "holds    no key or certificate in use")

	as(admin, "policy emergency bypass sale shop/p --for 48h --reason test").want(t, exitOK)
	says("the emergency sale bypasses policies for 48h").want(t, exitDenied)
}

func TestDoctorNamesANodeWithItsOwnCluster(t *testing.T) {
	bubble.Run(t, testDoctorNamesANodeWithItsOwnCluster)
}

func testDoctorNamesANodeWithItsOwnCluster(t *testing.T) {
	a := nodetest.Start(t, 1).Nodes[0]
	b := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.NodeID = "alone" }).Nodes[0]
	weir(t, "doctor", "--addr", a.Addresses().GRPC+","+b.Addresses().GRPC).
		want(t, exitDenied, "the node at "+b.Addresses().GRPC+" is apart from n1: it belongs to a cluster that alone leads")
}
