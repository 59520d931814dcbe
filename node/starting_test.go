package node_test

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// meteredShop has a field that the oldest releases do not know.
const meteredShop = "domain: shop\npolicies: [{name: p, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 9/d}]}]\n"

func applyMetered(t *testing.T, n *node.Node, dryRun bool) error {
	_, err := weirv1.NewAdminClient(nodetest.Dial(t, n.Addresses().GRPC)).ApplyPolicies(t.Context(),
		&weirv1.ApplyPoliciesRequest{Documents: []*weirv1.Document{{Text: meteredShop}}, DryRun: dryRun})
	return err
}

func TestFirstChangeWaitsForTheStart(t *testing.T) { bubble.Run(t, testFirstChangeWaitsForTheStart) }

func testFirstChangeWaitsForTheStart(t *testing.T) {
	if err := applyMetered(t, startChanged(t, "n1"), false); err != nil {
		t.Error(err)
	}
}

// A cluster that has any change refuses a seed, so the first change must not overtake it.
func TestFirstChangeLeavesTheSeedItsPlace(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		// The leader refuses this policy until it knows the release of each member, so the seed takes several tries.
		const seed = "domain: shop\npolicies: [{name: p, routes: ['/{owner}/**'], key: [route.owner], limits: [{rate: 3/h}]}]"
		n := startChanged(t, "n1", func(cfg *node.Config) { cfg.SeedDocument = seed })
		admin := weirv1.NewAdminClient(nodetest.Dial(t, n.Addresses().GRPC))
		client := &weirv1.RecordChange_Client{Client: []byte(`{"domain":"shop","id":"acme"}`)}
		nodetest.Eventually(t, "the record to be written", func() error {
			_, err := admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: client}}})
			return err
		})
		nodetest.Eventually(t, "the node to be ready", n.Ready)
		if r, err := admin.GetPolicies(t.Context(), &weirv1.GetPoliciesRequest{}); err != nil || len(r.GetDocuments()) != 1 {
			t.Errorf("got %v, %v, want the seed", r, err)
		}
	})
}

func TestNodeWithoutAClusterSaysThatItIsStarting(t *testing.T) {
	bubble.Run(t, testNodeWithoutAClusterSaysThatItIsStarting)
}

func testNodeWithoutAClusterSaysThatItIsStarting(t *testing.T) {
	n := startChanged(t, "n1", func(cfg *node.Config) { cfg.BootstrapExpect, cfg.Join = 3, []string{"127.0.0.1:1"} })
	admin := weirv1.NewAdminClient(nodetest.Dial(t, n.Addresses().GRPC))
	client := &weirv1.RecordChange_Client{Client: []byte(`{"domain":"shop","id":"acme"}`)}
	for what, change := range map[string]func() error{
		"apply":   func() error { return applyMetered(t, n, false) },
		"dry run": func() error { return applyMetered(t, n, true) },
		"emergency": func() error {
			_, err := admin.EndEmergency(t.Context(), &weirv1.EndEmergencyRequest{Name: "flood"})
			return err
		},
		"warm": func() error {
			_, err := admin.Warm(t.Context(), &weirv1.WarmRequest{All: true})
			return err
		},
		"record": func() error {
			_, err := admin.ChangeRecords(t.Context(), &weirv1.ChangeRecordsRequest{Changes: []*weirv1.RecordChange{{What: client}}})
			return err
		},
	} {
		done := bubble.Within(t, 2*time.Second)
		refuses(t, what, change(), codes.Unavailable, "the node is starting: ")
		done(what)
	}
}

// A restarted node knows the members from its disk, but not their releases.
func TestRestartedNodeSaysThatItIsStarting(t *testing.T) {
	bubble.Run(t, testRestartedNodeSaysThatItIsStarting)
}

func testRestartedNodeSaysThatItIsStarting(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], hundredADay)
	time.Sleep(5 * time.Second) // the nodes save the table meanwhile
	old := c.Running()
	stopTogether(t, c, 0, old...)
	first := c.StartAgain(old[0])
	refuses(t, "apply", applyMetered(t, first.Node, false), codes.Unavailable, "the node is starting: ")

	// A node that is ready takes changes, although one member has not greeted it.
	c.StartAgain(old[1])
	nodetest.Eventually(t, "the node to be ready", first.Ready)
	if err := auditedChange(t, first, 1); err != nil {
		t.Error(err)
	}
}
