package cli

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
)

// A program can embed a member that has no listener for clients. Commands, pages and clients reach it through the others.
func TestClusterWithAMemberWithoutListeners(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := nodetest.Start(t, 3, func(cfg *node.Config) {
			if cfg.NodeID == "n3" {
				cfg.GRPCAddr, cfg.HTTPAddr, cfg.RESPAddr = "", "", ""
			}
		})
		c.Apply(c.Nodes[0], sample)
		addr := c.Nodes[0].Addresses().GRPC
		weir(t, "cluster", "members", "--addr", addr).want(t, exitOK, "n3")
		weir(t, "doctor", "--addr", addr).want(t, exitOK, "all is well")

		r, err := http.Get(c.Nodes[0].Dashboard() + "cluster")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = r.Body.Close() }()
		if page, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusOK || !strings.Contains(string(page), "n3") {
			t.Errorf("the page of the cluster has status %d, or lacks n3", r.StatusCode)
		}

		limits, err := client.New([]string{addr, c.Nodes[1].Addresses().GRPC}, client.WithAskOwner())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = limits.Close() }()
		for i := range 90 { // the later checks of a key have a hint, which may name n3
			if ok, err := limits.Allow(t.Context(), "demo", client.Attr("user", strconv.Itoa(i%30))); !ok || err != nil {
				t.Fatalf("check %d = %v, %v, want it allowed", i, ok, err)
			}
		}
	})
}
