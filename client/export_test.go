package client

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/client/internal/transport"
)

// SetCallAge changes transport.CallAge for a test that runs alone, before it makes its clients.
func SetCallAge(t *testing.T, age time.Duration) {
	before := transport.CallAge
	transport.CallAge = age
	t.Cleanup(func() { transport.CallAge = before })
}

// SeedRankings makes the clients of a test that runs alone rank addresses in the same orders in each run.
func SeedRankings(t *testing.T) {
	before, clients := transport.NewSeed, 0
	transport.NewSeed = func() string {
		clients++
		return fmt.Sprintf("client %d ", clients)
	}
	t.Cleanup(func() { transport.NewSeed = before })
}

// SetAskTimeout changes how long the requests of an Async wait for a node. None may be under way.
func SetAskTimeout(a *Async, d time.Duration) { a.askTimeout = d }

// KeptBytes returns the size of the settlements and cancels that wait for a node.
func KeptBytes(c *Client) int {
	c.outbox.mu.Lock()
	defer c.outbox.mu.Unlock()
	return c.outbox.size
}

// Recovered returns an error while a Client or an Async has late reports, or has not heard from a node again.
func Recovered(checker Checker) error {
	c, _ := checker.(*Client)
	a, async := checker.(*Async)
	if async {
		c = a.client
		_, _ = a.Check(context.Background(), Request{Domain: "probe", Peek: true}) // it causes a report
	}
	c.memory.mu.Lock()
	defer c.memory.mu.Unlock()
	if c.backlog.count > 0 || (async && a.failing) {
		return fmt.Errorf("%d late reports are left, or reports fail", c.backlog.count)
	}
	return nil
}

// Reported returns an error while an Async has hits that no node has confirmed.
func Reported(a *Async) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, k := range a.keys {
		if k.unconfirmed > 0 {
			return fmt.Errorf("%d requests are not confirmed", k.unconfirmed)
		}
	}
	return nil
}

// Backlog returns the number of late reports that wait.
func Backlog(c *Client) int {
	c.memory.mu.Lock()
	defer c.memory.mu.Unlock()
	return c.backlog.count
}

// FillBacklog takes all room for late reports, until restore is called.
func FillBacklog(c *Client) (restore func()) {
	take := func(bytes int) {
		c.memory.mu.Lock()
		defer c.memory.mu.Unlock()
		c.backlog.size += bytes
	}
	take(roomOfMetered * maxLateBytes)
	return func() { take(-roomOfMetered * maxLateBytes) }
}
