package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
)

const (
	// dnsScheme begins an address that stands for all addresses of its name.
	dnsScheme = "dns:///"
	// lookUpEvery lies between two look-ups of names while all is well. lookUpSoon is the least time between two.
	lookUpEvery = 30 * time.Second
	lookUpSoon  = time.Second
	// retireTime is the least time that calls have to finish at a node whose address has left its name.
	retireTime = 20 * time.Second
	// lookUpPatience is how long the addresses that are known wait for names that are still looked up.
	lookUpPatience = 100 * time.Millisecond
)

// A pool has the nodes of a client: one for each address that was given, and one for each
// address that a name has.
type pool struct {
	connect    func(endpoint) (*node, error)
	lookUp     func(ctx context.Context, host string) ([]string, error)
	given      []string
	roundRobin bool
	seed       string // of the order in which the client ranks the addresses of a name

	list   atomic.Pointer[[]*node] // replaced whole; nil until there is an address
	place  atomic.Uint64           // of the node whose turn it is
	found  chan struct{}           // closed when list is set
	demand chan struct{}           // asks for a look-up soon
	lost   chan struct{}           // tells that a node has become unreachable

	latest atomic.Pointer[publication] // nil until a name was looked up

	mu      sync.Mutex
	retired []*node // the nodes that have left the list, at which calls may be under way; guarded by mu
	err     error   // of the last look-up; guarded by mu
}

// A publication is the moment at which look-ups have last updated the list.
type publication struct {
	at time.Time
	// awaited ends with the next publication, or lookUpPatience after the first call has begun to wait for that.
	awaited   context.Context
	end       context.CancelFunc
	firstWait sync.Once
}

// An endpoint is the address of one node, and the name that was looked up to find it, if one was.
type endpoint struct {
	addr, name string
	given      int // the place of the address or its name in pool.given
	// authority is the name with its port, if it was given without dnsScheme. Proxies may route calls by it.
	authority string
}

// isLookedUp reports whether a given address has a name that may stand for several nodes.
func isLookedUp(addr string) bool {
	if strings.HasPrefix(addr, dnsScheme) {
		return true
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil || !isHostAndPort(addr) || IsLocal(addr) {
		return false
	}
	_, err = netip.ParseAddr(host)
	return err != nil
}

// open connects to the addresses that need no look-up, and begins to look names up.
func (p *pool) open(life *Life) error {
	p.found, p.demand, p.lost = make(chan struct{}), make(chan struct{}, 1), make(chan struct{}, 1)
	if !slices.ContainsFunc(p.given, isLookedUp) {
		all := make([]endpoint, len(p.given))
		for i, addr := range p.given {
			all[i] = endpoint{addr: addr, given: i}
		}
		return p.set(all)
	}
	for _, a := range p.given {
		if name, ok := strings.CutPrefix(a, dnsScheme); ok {
			if _, _, err := net.SplitHostPort(name); err != nil {
				return fmt.Errorf("client: address %q: write %sname:port: %w", a, dnsScheme, err)
			}
		}
	}
	p.seed = NewSeed()
	life.Go(p.watch)
	if !p.roundRobin {
		life.Go(p.rebalance)
	}
	return nil
}

// A lookup is the result of looking up one of the given addresses.
type lookup struct {
	at    int // place in given
	addrs []endpoint
	err   error
}

// watch keeps the list current until ctx ends. Each name is looked up by itself, so one that fails or
// hangs leaves the others in use. It keeps the addresses that it had last.
//
// When a node becomes unreachable, the names are looked up at once. DNS may not know of the change yet, so further
// look-ups follow, with pauses that double from lookUpSoon to lookUpEvery.
func (p *pool) watch(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	results := make(chan lookup, len(p.given)) // with room for one of each name
	known, busy := make([]lookup, len(p.given)), make([]bool, len(p.given))
	start := func() {
		for i := range p.given {
			if !busy[i] {
				busy[i] = true
				wg.Go(func() { results <- p.resolve(ctx, i) })
			}
		}
	}
	start()
	started, pause := time.Now(), lookUpEvery
	next := time.NewTimer(pause)
	defer next.Stop()
	var publish <-chan time.Time // nil while the list is current
	for demand := p.demand; ; {
		select {
		case <-ctx.Done():
			return
		case <-demand:
			demand = nil
			next.Reset(lookUpSoon - time.Since(started)) // names are not asked for at the rate of calls
		case <-p.lost:
			pause = lookUpSoon
			next.Reset(lookUpSoon - time.Since(started))
		case <-next.C:
			start()
			started, demand = time.Now(), p.demand
			next.Reset(pause)
			pause = min(2*pause, lookUpEvery)
		case r := <-results:
			if r.err != nil && known[r.at].addrs != nil {
				r.addrs = known[r.at].addrs
			}
			known[r.at], busy[r.at] = r, false
			if !slices.Contains(busy, true) {
				publish = nil
				p.publish(known)
			} else if publish == nil {
				publish = time.After(lookUpPatience)
			}
		case <-publish:
			publish = nil
			p.publish(known)
		}
	}
}

// resolve returns what the i-th given address stands for, in order. An address without dnsScheme stands for itself unless its
// name has several addresses, so gRPC looks that name up and reports a failure.
func (p *pool) resolve(ctx context.Context, i int) lookup {
	name, hasScheme := strings.CutPrefix(p.given[i], dnsScheme)
	found, authority := lookup{at: i}, ""
	if !hasScheme {
		found.addrs, authority = []endpoint{{addr: name, given: i}}, name
	}
	if !isLookedUp(p.given[i]) {
		return found
	}
	host, port, _ := net.SplitHostPort(name) // open has checked it
	ips, err := p.lookUp(ctx, host)
	if err == nil && len(ips) == 0 {
		err = errors.New("the name has no address")
	}
	if err != nil {
		found.err = fmt.Errorf("look up %s: %w", host, err)
		return found
	}
	if hasScheme || len(ips) > 1 {
		found.addrs = nil
		for _, ip := range p.ranked(ips) {
			found.addrs = append(found.addrs, endpoint{net.JoinHostPort(ip, port), host, i, authority})
		}
	}
	return found
}

// publish makes the list that of the known addresses, if there are any.
func (p *pool) publish(known []lookup) {
	var addrs []endpoint
	var err error
	for _, l := range known {
		err = errors.Join(err, l.err)
		for _, at := range l.addrs {
			if !slices.ContainsFunc(addrs, func(e endpoint) bool { return e.addr == at.addr }) {
				addrs = append(addrs, at)
			}
		}
	}
	if len(addrs) > 0 {
		err = p.set(addrs)
	}
	awaited, end := context.WithCancel(context.Background())
	if before := p.latest.Swap(&publication{at: time.Now(), awaited: awaited, end: end}); before != nil {
		before.end()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
}

// set makes the list that of addrs. Nodes that are in it already stay.
func (p *pool) set(addrs []endpoint) error {
	var old []*node
	if l := p.list.Load(); l != nil {
		old = *l
	}
	list := make([]*node, 0, len(addrs))
	for _, at := range addrs {
		if i := slices.IndexFunc(old, func(n *node) bool { return n.addr == at.addr }); i >= 0 {
			list = append(list, old[i])
			continue
		}
		added, err := p.connect(at)
		if err != nil {
			for _, n := range list {
				if !slices.Contains(old, n) {
					_ = n.conn.Close() // it was never used
				}
			}
			return fmt.Errorf("client: address %q: %w", at.addr, err)
		}
		added.given = at.given
		list = append(list, added)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.retired) > 0 && time.Since(p.retired[0].retiredAt) >= retireTime {
		_ = p.retired[0].conn.Close() // no call has begun there since it left the list
		p.retired = slices.Delete(p.retired, 0, 1)
	}
	for _, n := range old {
		if !slices.Contains(list, n) {
			n.retiredAt = time.Now()
			p.retired = append(p.retired, n)
		}
	}
	if p.list.Swap(&list) == nil {
		close(p.found)
	} else if !slices.Equal(old, list) {
		p.place.Store(uint64(placeAfterLookup(old, p.turn(old), list)))
	}
	return nil
}

// nodes returns the nodes to try, which are the same for all calls until the next look-up.
func (p *pool) nodes(ctx context.Context) ([]*node, error) {
	if l := p.list.Load(); l != nil {
		return *l, nil
	}
	p.refresh()
	select {
	case <-p.found:
		return *p.list.Load(), nil
	case <-ctx.Done():
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.err != nil {
			return nil, p.err
		}
		return nil, fmt.Errorf("look up %s: %w", strings.Join(p.given, ", "), ctx.Err())
	}
}

// awaitAdded returns the nodes that the list has besides the tried ones. If a look-up is due, it first waits briefly for that.
func (p *pool) awaitAdded(ctx context.Context, tried []*node) []*node {
	if last := p.latest.Load(); last != nil && time.Since(last.at) >= lookUpSoon {
		last.firstWait.Do(func() { time.AfterFunc(lookUpPatience, last.end) })
		select {
		case <-last.awaited.Done():
		case <-ctx.Done():
			return nil
		}
	}
	return slices.DeleteFunc(slices.Clone(*p.list.Load()), func(n *node) bool { return slices.Contains(tried, n) })
}

// turn returns the place of the node to ask first.
func (p *pool) turn(nodes []*node) int {
	if p.roundRobin {
		return int(p.place.Add(1) % uint64(len(nodes)))
	}
	return int(p.place.Load() % uint64(len(nodes)))
}

// prefer makes n the node to ask first, unless all take turns.
func (p *pool) prefer(n *node) {
	if l := p.list.Load(); l != nil && !p.roundRobin {
		if i := slices.Index(*l, n); i >= 0 {
			p.place.Store(uint64(i))
		}
	}
}

// refresh has the names looked up soon: no node answered.
func (p *pool) refresh() {
	select {
	case p.demand <- struct{}{}:
	default: // it was asked for
	}
}

// observe records how a call at a node has ended. The first call that cannot reach the node has the names looked up.
// Further ones do not, until the node has answered again.
func (p *pool) observe(n *node, err error) {
	if err == nil {
		if n.unreachable.Load() { // most calls only read it
			n.unreachable.Store(false)
		}
		return
	}
	cannotReach := status.Code(err) == codes.Unavailable && (n.silent.Load() || n.conn.GetState() != connectivity.Ready)
	if cannotReach && n.unreachable.CompareAndSwap(false, true) {
		select {
		case p.lost <- struct{}{}:
		default: // another node has just been reported
		}
	}
}

// close closes all connections.
func (p *pool) close() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.retired
	if l := p.list.Load(); l != nil {
		all = append(all, *l...)
	}
	var errs []error
	for _, n := range all {
		if err := n.conn.Close(); err != nil {
			errs = append(errs, fmt.Errorf("client: close the connection to %s: %w", n.addr, err))
		}
	}
	return errors.Join(errs...)
}
