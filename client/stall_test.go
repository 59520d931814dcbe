package client_test

import (
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
)

// After repeated losses, TCP waits up to a minute before it sends a segment again. That can hold up the stream of checks
// between two nodes while their pings, which have another connection, are answered.
func TestStalledStreamBetweenNodesIsReplaced(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := startSlowCluster(t)
		weir := dialWith(t, []string{c.Nodes[0].Addresses().GRPC}, client.WithTimeout(5*time.Second))
		const customers = 30
		sendBatch := func(first int) {
			var batch []client.Request
			for i := range customers {
				batch = append(batch, client.Request{Domain: "slow", Attributes: []client.Attribute{client.Attr("client", strconv.Itoa(first+i))}})
			}
			if _, err := weir.CheckBatch(t.Context(), batch); err != nil {
				t.Fatal(err)
			}
		}
		sendBatch(0) // it opens the streams

		// Pings leave at whole steps of the clock, so the fault does not meet them.
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second + 20*time.Millisecond)))
		peerPort := netip.MustParseAddrPort(c.Nodes[1].Addresses().Peer).Port()
		endFault := bubble.Network().Add(memnet.Fault{Port: peerPort, Direction: memnet.Requests, Delay: time.Minute})
		time.AfterFunc(time.Millisecond, endFault)
		sendBatch(0)
		time.Sleep(6 * time.Second)
		if used, marks := c.ledger(0); used != 2*customers || marks == 0 {
			t.Fatalf("during the stall: %d hits and %d marks, want %d hits and some marks", used, marks, 2*customers)
		}

		sendBatch(customers)
		time.Sleep(3 * time.Second) // a mark would reach its owner
		if used, marks := c.ledger(customers); used != customers || marks != 0 {
			t.Errorf("after 6 s: %d hits and %d marks, want %d hits without a mark", used, marks, customers)
		}
	})
}
