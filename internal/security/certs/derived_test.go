package certs_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
)

func derived(id string, keys func() []keyring.Key) *certs.Store {
	return must(certs.OpenDerived(certs.Config{Clock: clock.NewSystem()}, id, keys))
}

// connectNodes returns the dialled end of a connection between two nodes, whose other end echoes.
func connectNodes(t *testing.T, from, to *certs.Store) net.Conn {
	l := must(netstack.Listen("tcp", "127.0.0.1:0"))
	defer func() { _ = l.Close() }()
	near := must(netstack.Dial(t.Context(), "tcp", l.Addr().String()))
	far := must(l.Accept())
	var echoing sync.WaitGroup
	t.Cleanup(func() {
		_ = errors.Join(near.Close(), far.Close()) // the store may have closed one
		echoing.Wait()
	})
	echoing.Go(func() {
		if c, _, err := to.AcceptNode(far); err == nil {
			_, _ = io.Copy(c, c)
		}
	})
	c, _, err := from.DialNode(near, to.NodeID())
	if err == nil {
		err = echo(c)
	}
	if err != nil {
		t.Fatalf("from %s to %s: %v", from.NodeID(), to.NodeID(), err)
	}
	return c
}

func TestRemovingAGossipKeyClosesItsConnections(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		old, next := keyring.Key{1}, keyring.Key{2}
		keys := []keyring.Key{next, old}
		rotating := derived("rotating", func() []keyring.Key { return keys })
		behind := derived("behind", func() []keyring.Key { return []keyring.Key{old, next} })
		ahead := derived("ahead", func() []keyring.Key { return []keyring.Key{next} })
		accepted, dialled := connectNodes(t, behind, rotating), connectNodes(t, rotating, behind)
		kept := connectNodes(t, ahead, rotating)

		keys = []keyring.Key{next}
		rotating.Look()
		if echo(accepted) == nil {
			t.Error("a connection from a node with the removed key stays open")
		}
		if echo(dialled) == nil {
			t.Error("a connection to a node with the removed key stays open")
		}
		if err := echo(kept); err != nil {
			t.Errorf("a connection under the remaining key: %v", err)
		}
	})
}

// Nodes with different CAs refuse each other. The expected value is that of v0.9.0.
func TestDerivedCANeverChanges(t *testing.T) {
	ca, _, err := certs.DeriveCA(&keyring.Key{1, 2, 3})
	if err != nil {
		t.Fatal(err)
	}
	const want = "CN=weir derived CA 03750ada 03750adafca24fa43617c20742bc3f42237e81b40aa716f307fb4b5fd34f2c7f"
	if got := fmt.Sprintf("%s %x", ca.Subject, ca.PublicKey); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
