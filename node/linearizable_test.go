package node_test

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// counter is the model of a key whose hits never expire. Its state is what remains.
func counter(limit uint64) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return limit },
		Step: func(state, input, output any) (bool, any) {
			left, hits, r := state.(uint64), uint64(input.(uint32)), output.(*weirv1.CheckResponse)
			fits := hits <= left
			if fits {
				left -= hits
			}
			return r.GetAllowed() == fits && r.GetRemaining() == left, left
		},
	}
}

// Concurrent checks of one key at three nodes get the answers of one counter.
func TestOneKeyIsLinearizable(t *testing.T) { bubble.Run(t, testOneKeyIsLinearizable) }

func testOneKeyIsLinearizable(t *testing.T) {
	const clients, each, limit = 6, 33, 300
	c := nodetest.Start(t, 3)
	c.Apply(c.Nodes[0], fmt.Sprintf("domain: shop\npolicies:\n  - {name: p, key: [client], limits: [{algorithm: sliding_log, rate: %d/day}]}\n", limit))
	settled(t, c)
	var history []porcupine.Operation
	// A starved machine makes owners miss pings. That is a fault, so such a history is made again with a new key.
	keys := 0
	nodetest.Eventually(t, "a history without degraded answers", func() error {
		keys++
		history = make([]porcupine.Operation, clients*each)
		var order, degraded atomic.Int64
		var group sync.WaitGroup
		for client := range clients {
			group.Go(func() {
				for i := range each {
					hits, call := uint32(1+i%3), order.Add(1)
					r, err := c.Nodes[client%3].Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Attributes: attributes("client", strconv.Itoa(keys)), Hits: hits})
					op := porcupine.Operation{ClientId: client, Input: hits, Call: call, Output: r, Return: order.Add(1)}
					if history[client*each+i] = op; err != nil || r.GetDegraded() {
						degraded.Add(1)
					}
				}
			})
		}
		if group.Wait(); degraded.Load() > 0 {
			return fmt.Errorf("%d are degraded", degraded.Load())
		}
		return nil
	})
	if !porcupine.CheckOperations(counter(limit), history) {
		t.Errorf("not linearizable: %v", history)
	}
	if porcupine.CheckOperations(counter(limit+1), history) {
		t.Error("the history fits another limit too")
	}
}
