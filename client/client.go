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

	"github.com/weir-io/weir/client/internal/transport"
	"github.com/weir-io/weir/internal/base/inprocess"
)

// DefaultTimeout bounds a call whose context has no deadline.
const DefaultTimeout = 500 * time.Millisecond

// A Client talks to the nodes of one cluster.
type Client struct {
	nodes    *transport.Client
	life     *life
	closing  sync.Once
	timeout  time.Duration
	noAnswer FailMode // 0: an error
	// late is cancelLate, bound once.
	late transport.LateHandler
	// running counts the calls that inBackground has begun and not ended.
	running atomic.Int64
	hidden  warning // of errors that noAnswer turns into verdicts
	// readsContexts is set if functions of the program see the context of a call, and so may need its values.
	readsContexts bool

	// link is nil unless the node runs in this process. fallback is nil unless that node is stateless too.
	link     *inprocess.Link
	fallback inprocess.Fallback

	rates  rateCache
	outbox outbox
	memory *memory
	// peeks has the verdicts on peeks. It shares the knowledge of memory.
	peeks   *memory
	backlog backlog
	// unreported and overflowed warn of requests that nodes refused to count later, and that the backlog had no room for.
	unreported, overflowed warning
	// unlimited reports the requests that pass because the client knows no policies.
	unlimited warning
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

// An Option changes how a Client works.
type Option func(*settings)

type settings struct {
	timeout    time.Duration
	grpc       []grpc.DialOption
	frames     bool // checks share frames even with grpc
	roundRobin bool
	askOwner   bool
	noAnswer   FailMode
	atStart    FailMode // of WithBeforeFirstVerdict
	rulesFile  *string  // nil: the default
	lookUp     func(ctx context.Context, host string) ([]string, error)

	tls          func() *tls.Config                    // nil: plaintext
	key          func(context.Context) (string, error) // nil: none
	keyIsFunc    bool                                  // key is the program's own function
	keyErr       error                                 // why the key of WithKey or WithKeyFile cannot be sent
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
// last, which puts more of them into each frame, and clients spread over the addresses of a
// name. Use it if a single client makes more checks than one node can take.
func WithRoundRobin() Option {
	return func(s *settings) { s.roundRobin = true }
}

// WithAskOwner sends a check to the node that owns its key, which saves the trip between two nodes. The client learns the
// owners from earlier verdicts, and keeps them in 1 MiB. It chooses only among its own addresses, so give it those of all
// nodes. While it knows only one, the option has no effect, which is logged once to [log/slog.Default].
//
// Batches, reservations, reports and refunds go where they would without it. So do the checks of a key that is being
// denied, and those whose owner has failed or was late. With [WithGRPC], the option needs [WithSharedFrames].
func WithAskOwner() Option {
	return func(s *settings) { s.askOwner = true }
}

// WithNoAnswer has Check, Allow, the batches and what builds on them return a verdict in place of an
// error if no node answers: [FailOpen] allows, [FailClosed] denies with reason unavailable. Both are
// degraded by "no_answer", and nothing is counted. Reserve and Report also return such a
// verdict in place of [ErrUnknownOutcome]; their hits may have been counted then.
//
// With [FailLocal], the client goes on limiting by the domain's rules and its last counts, and reports later what it has
// admitted. Report returns its error then. Middlewares and interceptors have that mode without this option too.
//
// The mode also decides if nodes refuse the client's credential or TLS fails. Waiting does not
// mend that, so it is logged to [log/slog.Default], at most once a minute. With [FailLocal], a credential that is refused before
// the client has rules or a verdict is an error.
func WithNoAnswer(mode FailMode) Option {
	return func(s *settings) { s.noAnswer = cmp.Or(mode, FailLocal) }
}

// WithBeforeFirstVerdict says what [FailLocal] does with the requests of a domain for which the client has neither rules
// nor had a verdict, and so knows no policy. By default they pass, and an error is logged. With [FailClosed] they are denied with
// the reason unavailable. A request with its own [Limit] is decided by that in either case.
func WithBeforeFirstVerdict(mode FailMode) Option {
	return func(s *settings) { s.atStart = mode }
}

// WithLookUp sets how the names in addresses are looked up, as for tests or a
// registry of services; the default is that of package net.
func WithLookUp(lookUp func(ctx context.Context, host string) (addrs []string, err error)) Option {
	return func(s *settings) { s.lookUp = lookUp }
}

// Dial returns a client of the nodes at the given gRPC addresses. Each is host:port or dns:///name:port.
// A name stands for all addresses that it has, which are looked up again while the client lives.
// The given addresses are tried in their order. Those of a name are ranked at random, so that
// clients spread over them.
//
// Dial does not wait for any node: connections are made by the first calls, and made again
// when they break.
func Dial(addrs ...string) (*Client, error) {
	return New(addrs)
}

// New is [Dial] with options.
func New(addrs []string, opts ...Option) (*Client, error) {
	s := settings{timeout: DefaultTimeout, lookUp: net.DefaultResolver.LookupHost}
	for _, opt := range opts {
		opt(&s)
	}
	unary := len(s.grpc) > 0 && !s.frames
	switch {
	case s.askOwner && unary:
		return nil, errors.New("client: WithAskOwner needs the streams that WithGRPC turns off: add WithSharedFrames")
	case len(addrs) == 0:
		return nil, errors.New("client: no address: give the gRPC address of at least one node")
	case s.timeout <= 0:
		return nil, fmt.Errorf("client: timeout %v is not positive", s.timeout)
	}
	if err := s.checkKey(addrs); err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &Client{timeout: s.timeout, noAnswer: s.noAnswer, life: &life{ctx: ctx, stop: stop}}
	known := newKnowledge()
	known.startsClosed, known.startFetching = s.atStart == FailClosed, sync.OnceFunc(func() { c.life.run(c.fetchRules) })
	c.late, c.memory, c.peeks = c.cancelLate, newMemory(known), newMemory(known)
	c.backlog.latest, c.backlog.unbilled = map[joinID]*lateReport{}, map[string]span{}
	c.readsContexts = len(s.grpc) > 0 || s.keyIsFunc
	var err error
	c.nodes, err = transport.New(transport.Config{
		Addrs: addrs, LookUp: s.lookUp, Timeout: s.timeout, RoundRobin: s.roundRobin, GRPC: s.grpc, Unary: unary, AskOwner: s.askOwner,
		TLS: s.tls, Key: s.key, PlaintextKey: s.plaintextKey, Life: transport.Life{Context: ctx, Go: c.life.run},
		NodeError: func(addr string, err error) error { return &NodeError{addr, err} },
	})
	if err != nil {
		c.life.end()
		return nil, err
	}
	if c.link = c.nodes.Link(); c.link != nil {
		c.fallback = c.link.Fallback
	}
	if s.rulesFile != nil {
		known.files.pattern = *s.rulesFile
	} else if c.link == nil {
		known.files.pattern, known.files.isDefault = defaultRulesPath(addrs), true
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
	if err := c.nodes.AwaitAny(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Close closes the connections and waits for the client's goroutines. Calls under way fail.
// It first makes one more attempt to send kept settlements, and to report what [FailLocal] has admitted.
// A second Close waits for the first, and returns nil.
func (c *Client) Close() error {
	var err error
	c.closing.Do(func() {
		c.life.end()
		c.flushOutbox()
		c.flushBacklog()
		err = c.nodes.Close()
	})
	return err
}
