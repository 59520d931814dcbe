package embedded_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/embedded"
)

// One of two copies is no quorum, so the other keeps the counts only if Close hands them over.
func TestCloseHandsOverAfterItsContextHasEnded(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"cancelled": time.Hour, "past its deadline": -time.Second} {
		bubble.Subtest(t, name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			cancel()
			old, next := startCopy(t, 1, perDay(100)), startCopy(t, 2, perDay(100))
			for i := range 20 {
				wantRemaining(t, old, user(fmt.Sprint(i)), 99)
			}
			if err := old.Close(ctx); err != nil {
				t.Errorf("Close = %v", err)
			}
			for i := range 20 {
				wantRemaining(t, next, user(fmt.Sprint(i)), 98)
			}
		})
	}
}

// A program that runs package node by itself gets the same handover.
func TestNodeHandsOverAfterItsContextHasEnded(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		var cfg node.Config
		next := start(t, embedded.Config{
			Policies: perDay(100), Secret: secret, GossipAddr: host(1) + ":7946", Join: []string{host(1) + ":7946"},
			Configure: func(c *node.Config) { cfg = *c },
		})
		cfg.GossipAddr, cfg.PeerAddr, cfg.Logger = host(2)+":7946", host(2)+":7071", slog.New(slog.DiscardHandler)
		cfg.InProcess = &inprocess.Options{Link: new(inprocess.Link), Policies: perDay(100), GossipKey: cfg.InProcess.GossipKey}
		old, err := node.Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer old.Kill()
		poll.Eventually(t, "the second node is ready", old.Ready)
		time.Sleep(10 * time.Second) // it owns keys by then
		for i := range 20 {
			wantRemaining(t, next, user(fmt.Sprint(i)), 99)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := old.Close(ctx); err != nil {
			t.Errorf("Close = %v", err)
		}
		for i := range 20 {
			wantRemaining(t, next, user(fmt.Sprint(i)), 98)
		}
	})
}

func TestDeadlineBoundsAHandoverThatCannotSucceed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		last := startCopy(t, 1, perDay(100))
		startCopy(t, 2, perDay(100))
		startCopy(t, 3, perDay(100))
		time.Sleep(5 * time.Second) // all vote
		bubble.Network().Cut(addr(1), addr(2), addr(3))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		done := bubble.Within(t, 5*time.Second)
		_ = last.Close(ctx) // it may report the deadline
		done("Close")
	})
}

func TestSecondCloseDoesNothing(t *testing.T) {
	for name, first := range map[string]func(*embedded.Node) error{
		"of the node":   func(n *embedded.Node) error { return n.Close(context.Background()) },
		"of its client": func(n *embedded.Node) error { return n.Client().Close() },
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			n := start(t, embedded.Config{Policies: perDay(10)})
			if err := first(n); err != nil {
				t.Errorf("the first Close = %v", err)
			}
			if err := n.Close(t.Context()); err != nil {
				t.Errorf("the second Close = %v", err)
			}
		})
	}
}
