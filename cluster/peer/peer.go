package peer

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/missrate"
	"github.com/weir-io/weir/cluster/internal/skew"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// How a node finds out whether a peer is there.
const (
	pingEvery  = 250 * time.Millisecond
	silentTime = 500 * time.Millisecond // without an answer: the peer is silent
	redialTime = 2 * time.Second        // silent for so long: its connections are made anew
)

// A State is what a node knows of a peer by talking to it.
type State struct {
	Agrees        bool                 // it has answered: cluster, protocol and ring settings are the same
	Answers       bool                 // it answers pings
	Epoch         ring.Epoch           // of the table it had applied at its last answer
	PolicyVersion bucket.PolicyVersion // likewise
	PolicyHash    string               // of the policies of that version
	Version       string               // of weir that it runs
	Quarantined   string               // documents that it cannot put in force, with spaces between
	SnapshotLag   int64                // seconds, as its last answer has it; -1 = it writes no snapshots
	Cold          uint32               // partitions in which it supposes lost counts
	SaysCold      bool                 // it tells Cold
	Filling       uint32               // copies of partitions that it has begun to get
	ReplicaLag    uint32               // how old the newest counts are that its replicas have, in ms and steps of 500
	Outages       int                  // how often it answered again after its connections had to be made anew
	Leased        bool                 // it holds a lease
	SaysLeased    bool                 // it tells Leased
}

// A Config says which process a peer is and what this node tells it.
type Config struct {
	Process event.Process
	Addr    string                     // host:port that is dialled
	Self    *Identity                  // of this node
	Began   time.Time                  // when this node's process began: what its frames count their time from
	Now     func() event.Time          // reads the clocks of this node
	Ping    func() *weirv1.PingRequest // what each ping says
	Changed func()                     // called after State has changed; must not block
	Sent    func(items int)            // called with the size of each frame
	Logger  *slog.Logger
}

// A Peer is one process of another node, as this one talks to it: a control connection with
// its pings, and the connection that carries checks.
type Peer struct {
	cfg Config
	log *slog.Logger

	out     *outbox
	sender  *sender
	calls   atomic.Pointer[grpc.ClientConn]
	greeted greetings
	known   atomic.Pointer[State] // nil before the first answer or failure
	heard   atomic.Int64          // when the newest answer came, nanoseconds since begun; 0 = never
	begun   time.Time
	clocks  atomic.Pointer[skew.Sample] // of the newest answer; nil before the first
	outages int                         // used by pingAll alone; State shows it with the next answer
	// overloaded is true if the peer has said so in its newest answer.
	overloaded atomic.Bool
	// refuses is true if the newest ping found no connection.
	refuses  atomic.Bool
	lateness lateness

	mu      sync.Mutex
	breaker exchange.Breaker // guarded by mu
	misses  missrate.Window  // guarded by mu
	tripped atomic.Bool      // stored under mu: the breaker is open. Every forwarded item reads it

	stop context.CancelFunc
	wg   sync.WaitGroup // the goroutines of Start
}

// Start begins to ping a peer and to send it what [Peer.Send] is given.
func Start(cfg Config) (*Peer, error) {
	// Frame numbers must rise over all outboxes of this process for one receiver.
	last := wire.Number(time.Since(cfg.Began).Microseconds())
	p := &Peer{cfg: cfg, log: cfg.Logger, out: newOutbox(cfg.Began, last, cfg.Sent), begun: time.Now()}
	calls, err := cfg.Self.dialCalls(cfg.Process, cfg.Addr, &p.greeted)
	if err != nil {
		return nil, err
	}
	p.calls.Store(calls)
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.sender = &sender{out: p.out, dial: p.openStream, log: p.log, handshake: cfg.Self.handshakeTime()}
	p.wg.Go(func() { p.sender.run(ctx) })
	p.wg.Go(func() { p.pingAll(ctx) })
	return p, nil
}

// Process returns which process of which node the peer is.
func (p *Peer) Process() event.Process { return p.cfg.Process }

// Addr returns the host:port at which the peer is dialled.
func (p *Peer) Addr() string { return p.cfg.Addr }

// openStream opens the stream that carries checks.
func (p *Peer) openStream(ctx context.Context) (*Stream, error) {
	return p.cfg.Self.OpenStream(ctx, p.cfg.Process, p.cfg.Addr)
}

// Control returns the client of the peer's connection for calls.
func (p *Peer) Control() weirv1.PeerClient { return weirv1.NewPeerClient(p.calls.Load()) }

// Close stops all that Start began and waits for it. Calls without an answer are given up.
func (p *Peer) Close() {
	p.stop()
	p.wg.Wait()
	if err := p.calls.Load().Close(); err != nil {
		p.log.Debug("close the connection to a peer", "err", err)
	}
}

// Send queues a call. The caller must [Peer.Wait] for it.
func (p *Peer) Send(c *exchange.Call) { p.out.put(c) }

// Wait waits until a call is finished, ctx ends or a time since the process began has come. It
// reports whether the call is finished. The call goes on otherwise, until [Peer.Abandon]. It may notice the end of ctx
// 20 ms late.
func (p *Peer) Wait(ctx context.Context, c *exchange.Call, until time.Duration) bool {
	w := c.Waiter.(*waiter)
	select {
	case <-w.done: // it was answered while the caller waited for another peer
		return true
	default:
	}
	defer w.late.Stop()
	if until-p.out.now() > lookEvery && ctx.Err() == nil {
		// Most answers come at once, and the first call of a context's Done may start further timers.
		w.late.Reset(lookEvery)
		select {
		case <-w.done:
			return true
		case <-w.late.C:
		}
	}
	w.late.Reset(until - p.out.now())
	select {
	case <-w.done:
		return true
	case <-w.late.C:
	case <-ctx.Done():
	}
	return false
}

// Due returns until when the answers to a call are worth waiting for. See [exchange.Outbox.Due].
func (p *Peer) Due(c *exchange.Call) time.Duration { return p.out.due(c) }

// Abandon ends a call whose answers are not awaited any more, and returns how many of its items
// have none. The call is the caller's again.
func (p *Peer) Abandon(c *exchange.Call) (left int) { return p.out.abandon(c) }

// Queued returns how many charges wait to be sent.
func (p *Peer) Queued() int { return p.out.size() }

// State returns what is known of the peer. Before its first answer it neither answers nor
// agrees.
func (p *Peer) State() State {
	if s := p.known.Load(); s != nil {
		return *s
	}
	return State{}
}

// Silent reports whether the peer does not answer pings. One that was not pinged yet is not
// silent.
func (p *Peer) Silent() bool {
	s := p.known.Load()
	return s != nil && !s.Answers
}

// Reachable reports whether an item may be sent to the peer now. If its circuit breaker is
// open, the item for which it returns true is the breaker's try. An item that may not be sent counts as missed.
func (p *Peer) Reachable() bool {
	silent := p.Silent()
	if !silent && !p.tripped.Load() {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.out.now()
	reachable := !silent && p.breaker.Pass(now)
	if !reachable {
		p.misses.Add(now, 0, 1)
	}
	return reachable
}

// MayReach reports what Reachable would, and leaves the breaker's try to another item.
func (p *Peer) MayReach() bool {
	if p.Silent() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.breaker.MayPass(p.out.now())
}

// Note tells the circuit breaker how many items were answered, and how many were not in time.
func (p *Peer) Note(answered, missed int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.out.now()
	p.breaker.Note(now, answered, missed)
	p.misses.Add(now, answered, missed)
	p.tripped.Store(p.breaker.Open())
}

// Failing reports whether the peer has kept missing a share of its items for several seconds.
func (p *Peer) Failing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.misses.Failing(p.out.now())
}

// ForgetMisses makes [Peer.Failing] ignore all items so far.
func (p *Peer) ForgetMisses() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.misses = missrate.Window{}
}

// Slow reports whether items keep failing at the peer.
func (p *Peer) Slow() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.breaker.Failing(p.out.now(), p.Silent())
}

// Clocks returns the newest sample of the peer's clocks. ok is false if the peer does not answer.
func (p *Peer) Clocks() (s skew.Sample, ok bool) {
	if newest := p.clocks.Load(); newest != nil && !p.Silent() {
		return *newest, true
	}
	return skew.Sample{}, false
}

// Steady reports whether the peer has lately answered every item in time.
func (p *Peer) Steady() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.breaker.Steady(p.out.now())
}

// BreakerOpen reports whether the circuit breaker is open.
func (p *Peer) BreakerOpen() bool { return p.tripped.Load() }

// pingAll pings until ctx ends.
func (p *Peer) pingAll(ctx context.Context) {
	defer p.lateness.late.Store(false)
	redialled := time.Now()
	for {
		next := clock.Beat(pingEvery)
		began := time.Now()
		err := p.pingOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		p.notePing(time.Since(began), err == nil)
		if err != nil {
			p.lost(err)
			if now := time.Now(); now.Sub(p.lastHeard()) >= redialTime && now.Sub(redialled) >= redialTime {
				redialled = now
				p.outages = p.State().Outages + 1
				p.redial()
			}
		} else if p.out.stalled() { // pings have another connection, so they do not show this
			p.sender.cut()
		}
		select {
		case <-next:
		case <-ctx.Done():
			return
		}
	}
}

// lastHeard returns when the newest answer came, and when Start was called if none did.
func (p *Peer) lastHeard() time.Time { return p.begun.Add(time.Duration(p.heard.Load())) }

func (p *Peer) pingOnce(ctx context.Context) error {
	sent := p.cfg.Now()
	res, err := p.pingInTime(ctx)
	if p.cfg.Self.TLS != nil && status.Code(err) == codes.Unavailable && p.State().Answers {
		// Either end closes a connection whose authority was taken out. A new one carries the renewed certificates.
		sent = p.cfg.Now()
		res, err = p.pingInTime(ctx)
	}
	p.refuses.Store(status.Code(err) == codes.Unavailable)
	if err != nil {
		return fmt.Errorf("ping %s at %s: %w", p.cfg.Process.ID, p.cfg.Addr, err)
	}
	p.heard.Store(int64(time.Since(p.begun)))
	p.overloaded.Store(res.GetOverloaded())
	p.clocks.Store(&skew.Sample{Of: p.cfg.Process, Sent: sent, Received: p.cfg.Now(), Wall: res.GetWallNanos(), Now: res.GetDecisionNanos()})
	lag := int64(-1)
	if res.SnapshotLagSeconds != nil {
		lag = int64(res.GetSnapshotLagSeconds())
	}
	p.learn(State{
		Agrees: true, Answers: true, Epoch: ring.Epoch(res.GetEpoch()), PolicyVersion: bucket.PolicyVersion(res.GetPolicyVersion()), PolicyHash: res.GetPolicyHash(),
		Quarantined: res.GetQuarantined(), Cold: res.GetCold(), SaysCold: res.Cold != nil,
		SnapshotLag: lag, Filling: res.GetFilling(), ReplicaLag: res.GetReplicaLagMillis(), Version: res.GetVersion(), Outages: p.outages,
		Leased: res.GetLeased(), SaysLeased: res.Leased != nil,
	})
	return nil
}

// pingInTime pings, and once more if the timeout came late, because this process stood still
// for some of it. Otherwise a node that was stopped for a second, or starved, would take all
// its peers for silent when it goes on.
func (p *Peer) pingInTime(ctx context.Context) (res *weirv1.PingResponse, err error) {
	for range 2 {
		try, cancel := context.WithTimeout(ctx, silentTime)
		res, err = p.Control().Ping(try, p.cfg.Ping())
		end, _ := try.Deadline()
		late := time.Since(end)
		cancel()
		if status.Code(err) != codes.DeadlineExceeded || late < exchange.Stall {
			break
		}
	}
	return res, err
}

// lost notes that a ping was not answered. The peer is silent if the connection is refused, or
// if no answer came for silentTime. An overloaded peer answers frames sooner than pings, so those count too.
func (p *Peer) lost(err error) {
	was := p.State()
	heard := time.Since(p.lastHeard()) < silentTime || p.overloaded.Load() && p.Answering()
	if !p.refuses.Load() && was.Answers && heard {
		return
	}
	now := was
	now.Answers = false
	p.learn(now)
	if was.Answers {
		p.log.Debug("peer does not respond", "err", err)
	}
}

// learn stores what is known now and reports it if it is new.
func (p *Peer) learn(now State) {
	was := p.known.Swap(&now)
	if was == nil || *was != now {
		p.cfg.Changed()
	}
}

// redial makes the connections anew: one that was cut may hang for minutes.
func (p *Peer) redial() {
	p.sender.cut()
	calls, err := p.cfg.Self.dialCalls(p.cfg.Process, p.cfg.Addr, &p.greeted)
	if err != nil {
		p.log.Warn("peer cannot be dialled", "err", err, condition.Repeats, condition.Alert("PeerUnreachable"))
		return
	}
	if err := p.calls.Swap(calls).Close(); err != nil {
		p.log.Debug("close the connection to a peer", "err", err)
	}
}
