package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bounds"
)

const (
	// DefaultTimeout bounds a call whose context has no deadline.
	DefaultTimeout = 500 * time.Millisecond

	// maxBackoff lies between two attempts to connect to a node that is away. A node
	// that restarts should be found again within about a second.
	maxBackoff = time.Second

	// receiveWindow is how many bytes a node may send before the client has read them.
	receiveWindow = 4 << 20
)

// A Client talks to the nodes of one cluster.
type Client struct {
	pool     pool
	life     *life
	timeout  time.Duration
	noAnswer *FailMode // nil: an error
	unary    bool      // each check is a call of its own
	// late is cancelLate, bound once.
	late lateHandler
	// owed counts the settlements that settleSoon has begun and not ended.
	owed   atomic.Int64
	hidden warning // of errors that noAnswer turns into verdicts

	memory  *memory
	backlog backlog
	// unreported and overflowed warn of requests that nodes refused to count later, and that the backlog had no room for.
	unreported, overflowed warning
}

// A life is the time between New and Close, and owns the client's goroutines.
type life struct {
	ctx  context.Context
	stop context.CancelFunc

	mu    sync.Mutex
	ended bool           // no goroutine begins any more; guarded by mu
	wg    sync.WaitGroup // the goroutines
}

// run runs f in a goroutine that end waits for. It reports false if the life is over.
func (l *life) run(f func(context.Context)) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return false
	}
	l.wg.Go(func() { f(l.ctx) })
	return true
}

func (l *life) end() {
	l.mu.Lock()
	l.ended = true
	l.mu.Unlock()
	l.stop()
	l.wg.Wait()
}

// errClosed is the error of a call after Close.
var errClosed = status.Error(codes.Canceled, "the client is closed")

// An Option changes how a Client works.
type Option func(*settings)

type settings struct {
	timeout    time.Duration
	grpc       []grpc.DialOption
	frames     bool // checks share frames even with grpc
	roundRobin bool
	noAnswer   *FailMode
	atStart    FailMode // of WithBeforeFirstVerdict
	lookUp     func(ctx context.Context, host string) ([]string, error)

	tls          func() *tls.Config                    // nil: plaintext
	key          func(context.Context) (string, error) // nil: none
	keyErr       error                                 // why the key of WithKey cannot be sent
	plaintextKey bool
}

// WithTimeout bounds calls whose context has no deadline; the default is
// [DefaultTimeout]. Too low, and a slow moment of a node becomes a request without a
// verdict; too high, and callers queue up behind a node that hangs.
func WithTimeout(d time.Duration) Option {
	return func(s *settings) { s.timeout = d }
}

// WithGRPC adds options to every connection, after the client's own. Transport
// credentials among them replace those of [WithTLS].
//
// With such options each check is a unary call, so that interceptors see it and its context's
// metadata is sent. [WithSharedFrames] turns that off.
func WithGRPC(opts ...grpc.DialOption) Option {
	return func(s *settings) { s.grpc = append(s.grpc, opts...) }
}

// WithSharedFrames lets checks share one stream to each node in spite of [WithGRPC], as they do
// without it. That is several times faster under load. Unary interceptors then see no
// [Client.Check], and stream interceptors see the stream once, without a caller's context.
func WithSharedFrames() Option {
	return func(s *settings) { s.frames = true }
}

// WithRoundRobin sends calls to the nodes in turn. By default calls stay at the node that answered
// last, which puts more of them into each frame.
func WithRoundRobin() Option {
	return func(s *settings) { s.roundRobin = true }
}

// WithNoAnswer has Check, Allow, the batches and what builds on them return a verdict in place of an
// error if no node answers: [FailOpen] allows, [FailClosed] denies with reason unavailable. Both are
// degraded by "no_answer", and nothing is counted. Reserve and Report also return such a
// verdict in place of [ErrUnknownOutcome]; their hits may have been counted then.
//
// With [FailLocal], the client goes on limiting by its last verdicts, and reports later what it has admitted.
// Report returns its error then.
//
// The mode also decides if nodes refuse the client's credential or TLS fails. Waiting does not
// mend that, so it is logged to [log/slog.Default], at most once a minute.
func WithNoAnswer(mode FailMode) Option {
	return func(s *settings) { s.noAnswer = &mode }
}

// WithBeforeFirstVerdict says what [FailLocal] does with the requests of a domain for which the client has not had a
// verdict yet, and so knows no policy. They pass by default. With [FailClosed] they are denied with the reason
// unavailable. A request with its own [Limit] is decided by that in either case.
func WithBeforeFirstVerdict(mode FailMode) Option {
	return func(s *settings) { s.atStart = mode }
}

// WithLookUp sets how the names of dns:/// addresses are looked up, as for tests or a
// registry of services; the default is that of package net.
func WithLookUp(lookUp func(ctx context.Context, host string) (addrs []string, err error)) Option {
	return func(s *settings) { s.lookUp = lookUp }
}

// Dial returns a client of the nodes at the given gRPC addresses. Each is host:port, or
// dns:///name:port for all addresses that a name has, which are looked up again while the
// client lives. It does not wait for any node: connections are made by the first calls, and
// made again when they break.
func Dial(addrs ...string) (*Client, error) {
	return New(addrs)
}

// New is [Dial] with options.
func New(addrs []string, opts ...Option) (*Client, error) {
	s := settings{timeout: DefaultTimeout, lookUp: net.DefaultResolver.LookupHost}
	for _, opt := range opts {
		opt(&s)
	}
	switch {
	case len(addrs) == 0:
		return nil, errors.New("client: no address: give the gRPC address of at least one node")
	case s.timeout <= 0:
		return nil, fmt.Errorf("client: timeout %v is not positive", s.timeout)
	}
	if err := s.checkKey(addrs); err != nil {
		return nil, err
	}
	dial := append([]grpc.DialOption{
		grpc.WithNoProxy(),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(), // another attempt is another address
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: maxBackoff},
			MinConnectTimeout: maxBackoff,
		}),
		// Fixed windows turn off gRPC's estimate of the bandwidth, which sends a ping after most responses.
		grpc.WithStaticStreamWindowSize(receiveWindow), grpc.WithStaticConnWindowSize(receiveWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(bounds.MaxAnswer)),
	}, s.grpc...)
	ctx, stop := context.WithCancel(context.Background())
	c := &Client{timeout: s.timeout, noAnswer: s.noAnswer, unary: len(s.grpc) > 0 && !s.frames, life: &life{ctx: ctx, stop: stop}}
	c.late, c.memory, c.backlog.latest = c.cancelLate, newMemory(), map[string]*lateReport{}
	c.memory.startsClosed = s.atStart == FailClosed
	c.pool = pool{
		given: addrs, roundRobin: s.roundRobin, lookUp: s.lookUp,
		connect: func(at endpoint) (*node, error) { return s.connect(at, dial) },
	}
	if err := c.pool.open(c.life); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// DialContext is [New] that waits until one of the nodes is connected. If ctx ends before
// that, its error wraps [ErrNoNode] and there is no client.
func DialContext(ctx context.Context, addrs []string, opts ...Option) (*Client, error) {
	c, err := New(addrs, opts...)
	if err != nil {
		return nil, err
	}
	if err := c.awaitAny(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// awaitAny waits until a node is connected and prefers the one that was first.
func (c *Client) awaitAny(ctx context.Context) error {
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

// Close closes the connections and waits for the client's goroutines. Calls under way fail.
// It first makes one more attempt to report what [FailLocal] has admitted.
func (c *Client) Close() error {
	c.life.end()
	c.flushBacklog()
	return c.pool.close()
}
