package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/watch/oracle"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// Deadline is how long a client waits for an answer, from the turn of its request on.
	Deadline = 500 * time.Millisecond
	// maxOpen bounds the calls of all clients that wait for an answer.
	maxOpen = 5000
	// redial is the longest time between two tries to connect to a node.
	redial = 500 * time.Millisecond
)

// Config says which requests to send to which nodes.
type Config struct {
	Domain  string
	Addrs   []string // gRPC addresses of all nodes
	Homes   []int    // a client each: the place in Addrs of the node that it asks first
	Rate    float64  // requests a second, of all clients together
	Streams []Stream
	Seed    uint64
}

// A Call is one request as its client saw it. Times are nanoseconds since the Unix epoch, by the
// wall clock of the beginning and the monotonic time since.
type Call struct {
	Stream, Key string
	Home        int   // place of the node that was asked first
	Due         int64 // when its turn came
	Sent        int64 // when it was sent first: later than Due if this machine is too busy
	Done        int64 // when the client had an answer or gave up
	Answered    bool
	Allowed     bool
	Reason      string // why the answer is degraded; empty if it is not
	Error       string // of the last attempt, unless it was answered
}

// A Load is a set of clients that send requests.
type Load struct {
	cfg    Config
	origin time.Time
	conns  []*grpc.ClientConn
	stop   context.CancelFunc
	wg     sync.WaitGroup      // clients, and their calls
	open   *semaphore.Weighted // bounds the calls that wait for an answer

	mu     sync.Mutex
	events []oracle.Event // guarded by mu
	calls  []Call         // guarded by mu
	id     uint64         // guarded by mu, of the newest event
}

// New returns a Load that asks nothing yet.
func New(cfg Config) (*Load, error) {
	l := &Load{cfg: cfg, origin: time.Now(), open: semaphore.NewWeighted(maxOpen)}
	l.cfg.Streams = slices.Clone(cfg.Streams)
	for i := range l.cfg.Streams {
		l.cfg.Streams[i].prepare()
	}
	for _, addr := range cfg.Addrs {
		c, err := grpc.NewClient("passthrough:///"+addr, grpc.WithNoProxy(), grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.Config{BaseDelay: redial / 5, Multiplier: 1.6, MaxDelay: redial}, MinConnectTimeout: redial}))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("client of %s: %w", addr, err), l.Close())
		}
		l.conns = append(l.conns, c)
	}
	return l, nil
}

// Close ends what Start began, as Stop does, and closes the connections.
func (l *Load) Close() error {
	l.Stop()
	var errs []error
	for _, c := range l.conns {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}

// Now returns the time by which calls and events are written down.
func (l *Load) Now() int64 { return l.origin.UnixNano() + int64(time.Since(l.origin)) }

// Start has all clients ask until Stop.
func (l *Load) Start() {
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	for i, home := range l.cfg.Homes {
		r := rand.New(rand.NewPCG(l.cfg.Seed, uint64(i)))
		l.wg.Go(func() { l.client(ctx, home, r) })
	}
	for i := range l.cfg.Streams {
		s := &l.cfg.Streams[i]
		for j := range s.Callers {
			l.wg.Go(func() { l.follow(ctx, l.cfg.Homes[j%len(l.cfg.Homes)], s, &s.Callers[j]) })
		}
	}
}

// follow sends the bursts of a caller.
func (l *Load) follow(ctx context.Context, home int, s *Stream, c *oracle.Caller) {
	for {
		wait, hits := c.Next(s.Limit, l.Now())
		if await.Sleep(ctx, wait) != nil {
			return
		}
		l.call(home, s, c.Key, hits, time.Now())
	}
}

// Stop ends the clients and returns when every call has its answer.
func (l *Load) Stop() {
	if l.stop != nil {
		l.stop()
	}
	l.wg.Wait()
}

// client asks at random times. If this process was late it catches up at once: the turns that it
// missed are the clients' time, not the cluster's, and few on a machine that is not overloaded.
func (l *Load) client(ctx context.Context, home int, r *rand.Rand) {
	weights := 0
	for i := range l.cfg.Streams {
		weights += l.cfg.Streams[i].Weight
	}
	mean := float64(time.Second) * float64(len(l.cfg.Homes)) / l.cfg.Rate
	for due := time.Now(); ; due = due.Add(time.Duration(r.ExpFloat64() * mean)) {
		if await.Sleep(ctx, time.Until(due)) != nil {
			return
		}
		var s *Stream
		for i, n := 0, r.IntN(weights); s == nil; i++ {
			if n -= l.cfg.Streams[i].Weight; n < 0 {
				s = &l.cfg.Streams[i]
			}
		}
		key := s.pick(r)
		if l.open.TryAcquire(1) {
			l.wg.Go(func() {
				l.call(home, s, key, 1, due)
				l.open.Release(1)
			})
		} else {
			at := l.at(due)
			l.add(Call{Stream: s.Name, Key: key, Home: home, Due: at, Sent: at, Done: at, Error: "too many calls wait for an answer"})
		}
	}
}

func (l *Load) at(t time.Time) int64 { return l.origin.UnixNano() + int64(t.Sub(l.origin)) }

// Ask sends one request now, by a client whose home is a node, and returns its answer.
func (l *Load) Ask(home int, s *Stream, key string) Call { return l.call(home, s, key, 1, time.Now()) }

// call asks the home node, then the others while they say that they cannot answer.
func (l *Load) call(home int, s *Stream, key string, hits int64, due time.Time) Call {
	ctx, cancel := context.WithDeadline(context.Background(), due.Add(Deadline))
	defer cancel()
	req := &weirv1.CheckRequest{Domain: l.cfg.Domain, Attributes: []*weirv1.Attribute{{Key: "user", Value: key}, {Key: "path", Value: "/" + s.Name}}}
	req.Hits = uint32(hits)
	c := Call{Stream: s.Name, Key: key, Home: home, Due: l.at(due), Sent: l.Now()}
	for i := range l.conns {
		e := oracle.Event{Limit: s.Name, Key: key, N: hits, Send: l.Now()}
		r, err := weirv1.NewLimiterClient(l.conns[(home+i)%len(l.conns)]).Check(ctx, req)
		e.Recv = l.Now()
		c.Done, c.Answered, c.Error = e.Recv, err == nil, ""
		if err != nil {
			c.Error, e.Unknown = err.Error(), true
			l.happened(e)
			if status.Code(err) != codes.Unavailable || ctx.Err() != nil {
				break
			}
			continue
		}
		c.Allowed, e.Allowed = r.GetAllowed(), r.GetAllowed()
		// An owner gave a cold verdict, so it is judged as strictly as an exact one.
		e.Degraded = r.GetDegraded() && r.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_COLD &&
			r.GetDegradedReason() != weirv1.DegradedReason_DEGRADED_REASON_REGION
		if e.Degraded {
			c.Reason = weirv1.Word(r.GetDegradedReason())
		}
		l.happened(e)
		break
	}
	l.add(c)
	return c
}

func (l *Load) happened(e oracle.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.id++
	e.ID = l.id
	l.events = append(l.events, e)
}

func (l *Load) add(c Call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls = append(l.calls, c)
}

// Calls returns the calls that have ended, but for the first skip.
func (l *Load) Calls(skip int) []Call {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.calls[skip:])
}

// History returns all that was asked so far: every attempt as an event, and every request as a
// call, in the order in which they ended.
func (l *Load) History() ([]oracle.Event, []Call) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.events), slices.Clone(l.calls)
}
