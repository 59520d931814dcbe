// Package transport has the Go client's connections to the nodes. It chooses the node for each call, and fails over to the
// others.
//
// It passes the protocol's messages, and leaves fail modes and local counts to package client. A [Client] is safe for
// concurrent use. Its goroutines belong to the [Life] that it is given, and its time comes from the runtime.
package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/weir-io/weir/client/internal/hints"
	"github.com/weir-io/weir/internal/base/inprocess"
)

// A Life owns the goroutines of a Client.
type Life struct {
	// Context ends when the client is closed.
	Context context.Context
	// Go calls a function with Context in a new goroutine. It reports false, and calls nothing, if the life is over.
	Go func(func(context.Context)) bool
}

// Config is what a Client is made of. The options of package client explain most fields.
type Config struct {
	Addrs      []string
	LookUp     func(ctx context.Context, host string) ([]string, error)
	Timeout    time.Duration
	RoundRobin bool
	GRPC       []grpc.DialOption
	// Unary makes each check a call of its own.
	Unary bool
	// AskOwner sends checks to the owners of their keys. It excludes Unary.
	AskOwner bool

	TLS          func() *tls.Config                    // nil: plaintext
	Key          func(context.Context) (string, error) // nil: none
	PlaintextKey bool

	Life Life
	// NodeError wraps the error of a call at an address.
	NodeError func(addr string, err error) error
}

// A Client sends calls to the nodes of one cluster.
type Client struct {
	pool      pool
	life      *Life
	timeout   time.Duration
	unary     bool
	nodeError func(addr string, err error) error

	// link is nil unless the only node runs in this process.
	link *inprocess.Link

	hints           *hints.Table // nil without AskOwner
	warnedOfOneNode sync.Once
}

// New returns a Client. It waits for no node. After an error, nothing is left to close.
func New(cfg Config) (*Client, error) {
	c := &Client{life: &cfg.Life, timeout: cfg.Timeout, unary: cfg.Unary, nodeError: cfg.NodeError}
	c.link = cfg.useLink()
	if cfg.AskOwner {
		c.hints = hints.New()
	}
	c.pool = pool{given: cfg.Addrs, roundRobin: cfg.RoundRobin, lookUp: cfg.LookUp, connect: cfg.connect}
	if err := c.pool.open(c.life); err != nil {
		return nil, err
	}
	return c, nil
}

// AwaitAny waits until a node is connected and prefers the one that was first.
func (c *Client) AwaitAny(ctx context.Context) error {
	nodes, err := c.pool.nodes(ctx)
	if err != nil {
		return fmt.Errorf("connect: %w: %w", ErrNoNode, err)
	}
	wait, stop := context.WithCancel(ctx)
	defer stop()
	first := make(chan *node, len(nodes))
	var wg sync.WaitGroup
	for _, n := range nodes {
		wg.Go(func() {
			for {
				state := n.conn.GetState()
				switch state {
				case connectivity.Ready:
					first <- n
					stop()
					return
				case connectivity.Idle:
					n.conn.Connect()
				}
				if !n.conn.WaitForStateChange(wait, state) {
					return
				}
			}
		})
	}
	wg.Wait()
	select {
	case n := <-first:
		c.pool.prefer(n)
		return nil
	default:
		var why string
		for _, n := range nodes {
			why = cmp.Or(why, n.link.failure())
		}
		return fmt.Errorf("connect to any of %d addresses: %w: %w%s", len(nodes), ErrNoNode, context.Cause(ctx), why)
	}
}

// NewStream begins a stream at the node whose turn it is.
func (c *Client) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	nodes, err := c.pool.nodes(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrNoNode, method, err)
	}
	n := nodes[c.pool.turn(nodes)]
	stream, err := n.conn.NewStream(ctx, desc, method, opts...)
	c.pool.observe(n, err)
	if err != nil {
		return nil, c.nodeError(n.addr, err)
	}
	return stream, nil
}

// Close closes all connections. The caller ends the Life first.
func (c *Client) Close() error { return c.pool.close() }
