package bench

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/api/codec"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/limiter/request"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxBatch is how many checks a batch has at most.
const maxBatch = 10_000

// A Config says what is measured.
type Config struct {
	Mode        string // unary, batch or stream
	Batch       int    // checks in a batch
	Concurrency int    // calls under way at a time; 0: 64 unary, 8 otherwise
	Duration    time.Duration
	Turns       int    // into which Duration is divided; 0 = one a second, and five at least
	Keys        int    // different ones, asked at random
	Rate        int    // calls a second; 0 = as fast as answers come
	Domain      string // to ask in
	Attribute   string // that holds the key

	fixed []*weirv1.Attribute // that every check has beside the key
}

// SetAttributes gives every check attributes, each written as NAME=VALUE. A name alone is that of the key's
// attribute, as in release 0215ba2.
func (c *Config) SetAttributes(flags []string) error {
	for _, flag := range flags {
		if name, value, ok := strings.Cut(flag, "="); ok {
			c.fixed = append(c.fixed, &weirv1.Attribute{Key: name, Value: value})
		} else {
			c.Attribute = name
		}
	}
	if p := new(request.Checker).Check(c.Domain, codec.Attributes(c.Attributes(0))); p != nil {
		return console.Usage("--domain, --key-attribute and --attribute make no valid check: %s: %s", p.Field, p.Message)
	}
	return nil
}

// Validate fills in the defaults and reports what cannot be measured.
func (c *Config) Validate() error {
	switch {
	case c.Mode == "unary":
		c.Batch = 1
	case c.Batch < 1 || c.Batch > maxBatch:
		return console.Usage("--batch: %d is not in 1 to %s", c.Batch, console.Grouped(maxBatch))
	}
	if c.Concurrency == 0 {
		c.Concurrency = 64
		if c.Mode != "unary" {
			c.Concurrency = 8
		}
	}
	if c.Keys > maxKeys {
		return console.Usage("--keys: %d are too many: the checks of at most %d are kept in memory", c.Keys, maxKeys)
	}
	if size := c.encodedSize(); size > maxEncoded {
		return console.Usage("--keys and --attribute: the checks would take %s bytes, at most %s: give fewer or shorter ones",
			console.Grouped(size), console.Grouped(int64(maxEncoded)))
	}
	if c.Concurrency < 1 || c.Duration <= 0 || c.Keys < 1 || c.Rate < 0 || c.Turns < 0 {
		return console.Usage("--concurrency, --duration and --keys must be positive, --rate and --turns 0 or more")
	}
	return nil
}

// A Kind is one kind of checks, told apart by their keys.
type Kind struct {
	Name string
	Keys []int // numbers below Config.Keys
	*measured
}

// A turn is how long one kind of calls is measured before the next is, at most. It is short
// enough for a person who interrupts a long run to find figures of every kind.
const (
	turn  = time.Second
	turns = 5 // at least
)

// Measure measures checks and empty calls in turns. If ctx ends after the first turn, the
// report is of what was measured until then.
func (c *Config) Measure(ctx context.Context, s *console.Streams, conns []*grpc.ClientConn, kinds []*Kind) (*Report, error) {
	empty := newMeasured()
	calls := make([]dialler, len(kinds))
	p := console.NewProgress(s)
	defer p.Done()
	for i, k := range kinds {
		k.measured, calls[i] = newMeasured(), c.check(c.encode(k.Keys))
		if err := c.warmUp(ctx, conns, len(k.Keys), calls[i]); err != nil {
			return nil, fmt.Errorf("warm up: %w", err)
		}
	}
	all := cmp.Or(c.Turns, max(turns, int((c.Duration+turn-1)/turn)))
	each := c.Duration / time.Duration(all)
	measure := func() error {
		if err := c.run(ctx, conns, each, empty, emptyCall); err != nil {
			return err
		}
		for i, k := range kinds {
			if err := c.run(ctx, conns, each, k.measured, calls[i]); err != nil {
				return err
			}
		}
		return nil
	}
	for i := range all {
		p.Say("  turn %d of %d", i+1, all)
		if err := measure(); ctx.Err() != nil && kinds[0].calls > 0 {
			break // a person has seen enough: what was measured is worth showing
		} else if err != nil {
			return nil, err
		}
	}
	for _, k := range kinds {
		if k.calls == 0 && k.failure != nil {
			return nil, k.failure
		}
	}
	return c.report(kinds, empty), nil
}

// warmUp fills connections, pools and the buckets of the keys. Without a rate it goes on until every key was
// asked, for at most twice the duration.
func (c *Config) warmUp(ctx context.Context, conns []*grpc.ClientConn, keys int, open dialler) error {
	m := newMeasured()
	for {
		err := c.run(ctx, conns, min(c.Duration/10, time.Second), m, open)
		if err == nil && m.calls == 0 {
			err = m.failure // no node has answered a check
		}
		if err != nil || c.Rate > 0 || int(m.calls)*c.Batch >= keys || m.took >= 2*c.Duration {
			return err
		}
	}
}
