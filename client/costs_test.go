package client_test

import (
	"errors"
	"testing"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/node/nodetest"
)

func TestCommitCosts(t *testing.T) { bubble.Run(t, testCommitCosts) }

func testCommitCosts(t *testing.T) {
	cluster := nodetest.Start(t, 1)
	cluster.Apply(cluster.Nodes[0], `domain: llm
policies:
  - name: user
    key: [user]
    limits:
      - {name: in, algorithm: sliding_log, rate: 1000/d, cost: {attribute: input}}
      - {name: out, algorithm: sliding_log, rate: 100/d, cost: {attribute: output}}
      - {name: running, algorithm: concurrency, permits: 1, cost: 1}
`)
	c, err := client.New([]string{cluster.Nodes[0].Addresses().GRPC})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	reserve := func(input, output string) (*client.Reservation, error) {
		attributes := []client.Attribute{{Key: "user", Value: "a"}, {Key: "input", Value: input}, {Key: "output", Value: output}}
		return c.Reserve(t.Context(), client.Request{Domain: "llm", Attributes: attributes})
	}
	r, err := reserve("200", "40")
	if err != nil {
		t.Fatal(err)
	}
	if err := r.Commit(t.Context(), 5); !errtest.Contains(err, "one number cannot settle") {
		t.Errorf("one number settled two costs, or the error is wrong: %v", err)
	}
	if err := r.CommitCosts(t.Context(), map[string]uint32{"output": 5}); err != nil {
		t.Fatal(err)
	}
	if _, err := reserve("801", "1"); !errors.Is(err, client.ErrDenied) {
		t.Errorf("801 of the 800 that are left: %v, want ErrDenied", err)
	}
	if _, err := reserve("800", "95"); err != nil {
		t.Errorf("all that is left, and the permit: %v", err)
	}
}
