// Package embedded runs a node of weir inside a Go service, so that there is nothing else to deploy.
//
// Alone, the node opens no port and writes no file. With [Config.Join] and [Config.Secret], the copies of the service form a
// stateless cluster, and share their limits. Counts survive rolling deployments and scaling. If most copies are lost at once,
// the others found a new cluster with the counts that they have. Above 50 copies, run a separate cluster instead.
//
// The package handles no signals, does not tune the garbage collector, and does not use Prometheus's default registry. But its
// dependencies add routes to [net/http.DefaultServeMux], so serve your own [net/http.NewServeMux]. On the default one, /debug/vars
// shows the command line to any caller, and the pattern "GET /" panics because it conflicts with gRPC's /debug/requests. The build
// tag grpcnotrace removes only that conflict.
//
// A [Node] is safe for concurrent use.
package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/inprocess"
	"github.com/weir-io/weir/node"
)

const (
	// DefaultJoinTimeout is the default of [Config.JoinTimeout].
	DefaultJoinTimeout = inprocess.JoinTimeout
	// readyPoll is how often Start looks whether the node is ready.
	readyPoll = 10 * time.Millisecond
)

// A Node is a node of weir in this process, with a client of it.
type Node struct {
	node   *node.Node
	client *client.Client
}

// Start starts a node, and waits until it is ready. That takes about 5 s for the first copy of a service with seeds, and less
// otherwise. After [Config.JoinTimeout], Start logs the cause and returns, and the node keeps joining. It fails if ctx ends
// before that; ctx bounds only the start. If the policies are invalid, the error names the line.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	joining, cancel := cfg.joinContext(ctx)
	defer cancel()
	settings, err := cfg.nodeConfig(joining)
	if err != nil {
		return nil, fmt.Errorf("start weir: %w", err)
	}
	n := new(Node)
	if n.node, err = node.StartStateless(ctx, settings); err != nil {
		return nil, fmt.Errorf("start weir: %w", settingError{err})
	}
	err = n.awaitReady(joining)
	if err != nil && ctx.Err() == nil && n.node.Err() == nil {
		inprocess.WarnNotJoined(cmp.Or(settings.Logger, slog.New(slog.DiscardHandler)), n.Ready())
		err = nil
	}
	if err == nil {
		link := client.WithGRPC(settings.InProcess.Link)
		n.client, err = client.New([]string{inprocess.Target}, link, client.WithSharedFrames(), client.WithNoAnswer(client.FailLocal))
	}
	if err != nil { // the node may own counts by now, so it is drained
		return nil, errors.Join(fmt.Errorf("start weir: %w", err), n.node.Close(context.WithoutCancel(ctx)))
	}
	return n, nil
}

// joinContext returns a context that ends when Start stops waiting for the other copies.
func (c *Config) joinContext(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, hasDeadline := ctx.Deadline(); hasDeadline && c.JoinTimeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, cmp.Or(c.JoinTimeout, DefaultJoinTimeout))
}

func (n *Node) awaitReady(ctx context.Context) error {
	for {
		missing := n.Ready()
		if missing == nil || n.node.Err() != nil {
			return missing
		}
		if err := await.Sleep(ctx, readyPoll); err != nil {
			return fmt.Errorf("%w while the node was not ready: %w", err, missing)
		}
	}
}

// Client returns the client of the node, which is valid until Close. Its checks are decided in the caller's goroutine.
//
// The node gives no verdict before it has joined, while it starts over, and under overload. This process then enforces the
// last active policies by itself, or else its own, and reports the hits later. Such verdicts are degraded and Local. A caller
// that the node has denied stays denied until its retry time. Calls that need a node, such as Wait and Report, fail meanwhile.
func (n *Node) Client() *client.Client { return n.client }

// Ready returns nil while the node decides as a member of its cluster. Otherwise it says what is missing.
func (n *Node) Ready() error {
	if err := n.node.Err(); err != nil {
		return err
	}
	return n.node.Ready()
}

// Addresses returns where the node's listeners are bound. The address of a listener that is off is empty.
func (n *Node) Addresses() node.Addresses { return n.node.Addresses() }

// Close closes the client, hands the node's counts to the other copies, and stops the node. Call it after the service has
// finished its requests. An exit without Close is a crash, which costs the last hits.
//
// The counts are handed over even if ctx is already cancelled or past its deadline, so ctx may be that of
// [os/signal.NotifyContext]. That usually takes a few seconds, and about 30 s if the other copies do not respond. Only a ctx
// that ends during Close cuts the handover short. A second Close waits for the first, and returns nil.
func (n *Node) Close(ctx context.Context) error {
	return errors.Join(n.client.Close(), n.node.Close(ctx))
}
