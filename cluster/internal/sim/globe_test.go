package sim

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/region/exchange"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var regionNames = [...]string{"eu", "us", "ap"}

// oneWay is half of the round trips of 80, 140 and 200 ms, by the sum of two regions' numbers.
var oneWay = [...]time.Duration{1: 40 * time.Millisecond, 70 * time.Millisecond, 100 * time.Millisecond}

// A globe is three worlds that exchange counts. Running the first one runs the others.
type globe struct {
	*world
	regions [len(regionNames)]*world
	rules   map[bucket.Hash]*bucket.Rule
	streams map[*node][]*regionStream
	cutOff  int // is the region that reaches no other; -1 = none
}

func newGlobe(seed uint64) *globe {
	g := &globe{rules: map[bucket.Hash]*bucket.Rule{}, streams: map[*node][]*regionStream{}, cutOff: -1}
	for i := range g.regions {
		g.regions[i] = newWorld(worldConfig{Seed: 3*seed + uint64(i), Nodes: 3, Voters: 3, Timings: event.Defaults()})
		g.regions[i].breakStreams()
	}
	g.world = g.regions[0]
	g.after(0, g.keepStep)
	return g
}

// keepStep brings the other worlds to the time of the first, and connects new processes.
func (g *globe) keepStep() {
	g.after(time.Millisecond, g.keepStep)
	for i, w := range g.regions {
		if i > 0 {
			g.problem = cmp.Or(g.problem, w.Run(time.Duration(g.now-w.now)))
		}
		for _, n := range w.nodes {
			if g.streams[n] == nil {
				g.connect(i, n)
			}
		}
	}
}

func (g *globe) connect(from int, n *node) {
	var others []bucket.RegionID
	for to, name := range regionNames {
		if to != from {
			s := &regionStream{g: g, node: n, from: from, to: to}
			s.sender = exchange.NewSender(s.time(), n.store.Store, bucket.RegionOf(name), g.rand.Uint32())
			others, g.streams[n] = append(others, bucket.RegionOf(name)), append(g.streams[n], s)
			n.after(g.between(0, exchange.Tick), s.tick)
		}
	}
	n.store.SetRegions(others, g.rules)
}

// inSync reports whether all regions have settled and know each other's counts.
func (g *globe) inSync() bool {
	for _, w := range g.regions {
		for _, n := range w.nodes {
			if !w.Joined() || slices.ContainsFunc(g.streams[n], func(s *regionStream) bool {
				st := s.sender.Status(s.time())
				return !st.InSync || st.Partial || st.Lag > 250*time.Millisecond
			}) {
				return false
			}
		}
	}
	return true
}

// A regionStream does for one node and one region what package link does with gRPC.
type regionStream struct {
	g        *globe
	node     *node
	from, to int
	sender   *exchange.Sender
	relay    *node // takes the stream; nil = none is open
	opened   int   // counts the streams
	heard    int64
	arrives  [2]int64 // is when the newest frame and the newest answer arrive
	broken   bool     // a message was lost, so no later one arrives
}

func (s *regionStream) time() exchange.Time {
	return exchange.Time{Mono: s.node.since(), Now: s.node.clock().Now}
}

func (s *regionStream) cut() bool { return s.g.cutOff == s.from || s.g.cutOff == s.to }

func (s *regionStream) tick() {
	if s.relay != nil && (s.relay.dead || s.g.now-s.heard > int64(exchange.Patience)) {
		s.sender.Closed(s.time())
		s.relay, s.opened = nil, s.opened+1
		s.node.after(8*oneWay[s.from+s.to], s.tick) // TCP, TLS, HTTP/2 and the first answer
		return
	}
	s.node.after(exchange.Tick, s.tick)
	if s.relay == nil && !s.cut() {
		s.relay, s.heard, s.broken = s.g.regions[s.to].pick(), s.g.now, false
	}
	for more := s.relay != nil; more; {
		var frame *weirv1.RegionFrame
		if frame, more = s.sender.Frame(s.time(), s.node.leased()); frame != nil {
			s.carry(0, s.relay, func() { s.deliver(frame) })
		}
	}
}

// carry does something at the other end after the delay of the link, in order.
func (s *regionStream) carry(direction int, to *node, do func()) {
	opened := s.opened
	s.arrives[direction] = max(s.arrives[direction]+1, s.g.now+int64(oneWay[s.from+s.to]+s.g.between(0, 5*time.Millisecond)))
	to.w.at(s.arrives[direction], func() {
		to.run(func() {
			if opened != s.opened {
				return
			}
			if s.broken = s.broken || s.cut(); !s.broken {
				do()
			}
		})
	})
}

func (s *regionStream) deliver(frame *weirv1.RegionFrame) {
	w, reply := s.relay.w, &weirv1.RegionReply{Refused: map[uint32]uint32{}, TimeNanos: s.relay.clock().Now}
	parts, err := exchange.Split(frame, regionNames[s.from], s.relay.table)
	for _, owner := range w.nodes {
		if part := parts[owner.self.ID]; part != nil && w.connected(s.relay.self.ID, owner.self.ID) {
			owner.run(func() { // a paused owner takes it late
				taken, err := exchange.Take(owner.store.Store, owner.clock().Now, part)
				maps.Copy(reply.Refused, taken.GetRefused())
				w.problem = cmp.Or(w.problem, err)
			})
		}
	}
	w.problem = cmp.Or(w.problem, err)
	s.carry(1, s.node, func() {
		s.heard = s.g.now
		s.g.problem = cmp.Or(s.g.problem, s.sender.Answered(s.time(), reply))
	})
}

// rule returns a new global rule. All are made before the globe runs.
func (g *globe) rule(algorithm bucket.Algorithm, count int64, period time.Duration) *bucket.Rule {
	r := &bucket.Rule{
		Limit: bucket.Limit{Algorithm: algorithm, Count: count, Period: period}, Hash: g.newHash(),
		Version: 1, Global: true, FailMode: bucket.FailLocal, ColdStart: bucket.ColdFresh,
	}
	if r.Limit.Drains() {
		r.Limit.Burst, r.Limit.MaxWait = count, -1
	}
	g.rules[r.Hash] = r
	return r
}

func (g *globe) newHash() bucket.Hash { return bucket.Hash{Hi: g.rand.Uint64(), Lo: g.rand.Uint64()} }

// request has a node of a region decide charges together. It calls done unless no node is ready or the check fails.
func (g *globe) request(region int, charges []bucket.Charge, done func(allowed bool, statuses []bucket.Status)) {
	for range 50 {
		if n := g.regions[region].pick(); !n.dead && !n.paused && !n.closing && n.view.Self >= 0 {
			b := batchOf(charges...)
			n.decide(b, new(caller), func(int) {
				if b.Items[0].Err == nil {
					done(b.Items[0].Allowed, b.Statuses)
				}
			})
			return
		}
	}
}

func chargesOf(key bucket.Hash, intent bucket.Intent, hits int64, rules ...*bucket.Rule) (charges []bucket.Charge) {
	for _, r := range rules {
		charges = append(charges, bucket.Charge{Hash: key, Rule: r, Hits: hits, Intent: intent})
	}
	return charges
}
