package policystore

import (
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/policystore/active"
)

func TestMACsAreSecretBeforeTheFirstPolicy(t *testing.T) {
	bubble.Run(t, testMACsAreSecretBeforeTheFirstPolicy)
}

func testMACsAreSecretBeforeTheFirstPolicy(t *testing.T) {
	empty, err := active.Empty()
	if err != nil {
		t.Fatal(err)
	}
	message := []byte("user=7")
	nodes := newTestCluster(t).voters(3)
	for _, n := range nodes {
		eventually(t, "a MAC that others cannot make", func() bool { return n.Policies().MAC(message) != empty.Snapshot.MAC(message) })
		if got, want := n.Policies().InlineHash("d", "n", "k"), empty.Snapshot.InlineHash("d", "n", "k"); got != want {
			t.Errorf("the hash of an inline key is %v, but %v at nodes of 6bfe06e", got, want)
		}
	}
	before := nodes[0].Policies().MAC(message)
	nodes[0].mustApply(change(documentOf("shop", "a")))
	agree(t, nodes...)
	for _, n := range nodes {
		if got := n.Policies().MAC(message); got != before {
			t.Errorf("the MAC is %x with policies, and was %x without", got, before)
		}
	}
}
