package node_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/membership/settle"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// askSettled returns nil if a node's /readyz?settled answers 200.
func askSettled(t *testing.T, n *nodetest.Node) error {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addresses().HTTP+"/readyz?settled", nil)
	if err != nil {
		return err
	}
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("status %d: %s", res.StatusCode, text)
	}
	return err
}

func TestInServiceOnceSettled(t *testing.T) { bubble.Run(t, testInServiceOnceSettled) }

func testInServiceOnceSettled(t *testing.T) {
	c := nodetest.Start(t, 3)
	c.Leave(c.Nodes[2])
	back := c.Restart(c.Nodes[2])
	if err := askSettled(t, back); err == nil || !strings.Contains(err.Error(), "settled") {
		t.Errorf("just after a restart: %v, want 503 until partitions have settled", err)
	}
	nodetest.Eventually(t, "in service", func() error { return askSettled(t, back) })
	table, err := back.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if owned, _ := partitionsOn(t, back, back.ID()); owned == 0 || settle.CountUp(table) != 3 {
		t.Errorf("in service with %d partitions, and %d members up", owned, settle.CountUp(table))
	}
	c.Kill(c.Nodes[0])
	c.Kill(c.Nodes[1])
	if err := askSettled(t, back); err != nil {
		t.Errorf("after the others died: %v, want 200", err)
	}

	c.Kill(back)
	alone := c.StartAgain(back)
	nodetest.Eventually(t, "in service without a quorum", func() error { return askSettled(t, alone) })
	if err := alone.Ready(); !errtest.Contains(err, "there is no leader") {
		t.Errorf("the node is ready without a quorum, or the error is wrong: %v", err)
	}
}
