package client

// This file fetches rules from nodes.

import (
	"context"
	"time"

	"google.golang.org/grpc"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Times of the calls for a domain's rules.
const (
	// refetchAfter is the least number of seconds between two calls.
	refetchAfter = 1
	// pollAfter is the most seconds between two calls. A client of more domains waits a second for each.
	pollAfter    = 10
	rulesTimeout = 5 * time.Second
)

// LoadRules fetches the rules of a domain now, and keeps them current from then on. [FailLocal] does both by itself after the
// domain's first verdict, so call LoadRules only to wait for rules at a program's start. With a node of v0.11.0, the error
// has the code UNIMPLEMENTED.
func (c *Client) LoadRules(ctx context.Context, domain string) error {
	c.memory.mu.Lock()
	d := c.memory.domain(domain)
	request := &weirv1.GetRulesRequest{Domain: domain, Tag: d.tag}
	d.fetchedAt = c.memory.now()
	d.fetchAt = d.fetchedAt + float64(max(pollAfter, len(c.memory.domains)))
	c.memory.mu.Unlock()

	var rules *weirv1.GetRulesResponse
	err := c.nodes.Do(ctx, "get rules", func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		rules, err = weirv1.NewLimiterClient(conn).GetRules(ctx, request)
		return err
	})
	if err != nil {
		return err
	}
	c.memory.mu.Lock()
	if !rules.GetUnchanged() {
		d.setRules(rules, rules.GetTag())
	}
	c.memory.follow(d)
	current := d.rules
	c.memory.mu.Unlock()
	c.memory.files.save(domain, current, !rules.GetUnchanged())
	return nil
}

// HasRules reports whether the client has the rules of a domain, from a node or from a file: see [WithRulesFile].
func (c *Client) HasRules(domain string) bool {
	c.memory.mu.Lock()
	defer c.memory.mu.Unlock()
	return c.memory.domain(domain).rules != nil
}

// follow has the rules of a domain fetched at its fetchAt, and regularly from then on. mu is held.
func (k *knowledge) follow(d *domain) {
	d.followed = true
	k.startFetching()
	signal(k.wakeFetcher)
}

// refetch has the rules of a domain fetched as soon as refetchAfter allows. mu is held.
func (k *knowledge) refetch(d *domain) {
	if soonest := d.fetchedAt + refetchAfter; !d.followed || d.fetchAt > soonest {
		d.fetchAt = soonest
		k.follow(d)
	}
}

// fetchRules fetches the rules of the followed domains at their times, until ctx ends.
func (c *Client) fetchRules(ctx context.Context) {
	for ctx.Err() == nil {
		name, wait := c.memory.nextFetch()
		if wait <= 0 {
			call, cancel := context.WithTimeout(ctx, max(c.timeout, rulesTimeout))
			_ = c.LoadRules(call, name) // the checks have the same error, and report it
			cancel()
			continue
		}
		select {
		case <-ctx.Done():
		case <-c.memory.wakeFetcher:
		case <-time.After(wait):
		}
	}
}

// nextFetch returns the domain whose rules are to be fetched next, and the time until then.
func (k *knowledge) nextFetch() (name string, wait time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := k.now()
	first := now + pollAfter
	for _, d := range k.domains {
		if d.followed && d.fetchAt < first {
			name, first = d.name, d.fetchAt
		}
	}
	return name, time.Duration((first - now) * float64(time.Second))
}
