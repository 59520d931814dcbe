package sim

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/internal/base/minheap"
	"github.com/weir-io/weir/ring"
)

// worldConfig says what a run is like.
type worldConfig struct {
	Seed  uint64
	Nodes int // that begin together
	// Voters is how many of them vote: the first ones.
	Voters  int
	Timings event.Timings
	// ColdStart is that of the keys that the ledger accounts for; 0 = half.
	ColdStart bucket.ColdStart
	// Drift is how much the rates of two clocks differ at most, as a share of one. Nodes compare their clocks
	// only if it is 0: no time service keeps them together here, so all would soon be wrong.
	Drift float64
	// Memory is that of each node's store, in bytes; 0 = enough.
	Memory int64
	// Overlay is the memory of each node for what it admits on rights, in bytes; 0 = enough.
	Overlay int64
	// Commit is the longest time that an entry takes to be committed; 0 = 12 ms.
	Commit time.Duration
	// RoundTrip is added to that of all links; 0 = they are those of one data centre.
	RoundTrip time.Duration
	// Every is the mean time between two checks of all clients together; 0 = no clients.
	Every time.Duration
	// LatePings is how many more pings than silentAfter a peer misses before it counts as silent.
	LatePings int
	// Broken is a rule of the protocol that this run breaks on purpose; empty = none.
	Broken mutant
}

// A world is a cluster in virtual time.
type world struct {
	cfg   worldConfig
	rand  *rand.Rand
	now   int64 // virtual time in nanoseconds
	queue minheap.Heap[action]
	order uint64 // of events at the same time

	nodes   []*node         // in order of their start; a node that restarts is replaced in place
	marks   map[string]bool // nodes that are to leave, or to stay
	cuts    map[[2]string]bool
	last    map[link]int64 // when the newest message of a link arrives
	log     log
	load    load
	ledger  ledger
	outage  *outage // nil unless the run has had exactly one
	shifted bool    // clocks were put apart on purpose
	lossy   int64   // until when notes are dropped, repeated and overtaken
	trace   func(string)
	hash    uint64
	reached map[point]int
	oldAcks map[[2]string][]replication.Ack // of hand-overs, by sender and receiver; kept for staleAck only
	changed *node                           // the node whose lease or partitions may have changed since the last check; nil = none
	problem error
}

// origin is the virtual time at which a world begins: in 2026, two hours into a window of the keys.
const origin = int64(69*wholeRun + 2*time.Hour)

// newWorld returns a world whose nodes have just started.
func newWorld(cfg worldConfig) *world {
	w := &world{
		cfg: cfg, rand: rand.New(rand.NewPCG(cfg.Seed, 0x73696d)), now: origin,
		marks: map[string]bool{}, cuts: map[[2]string]bool{}, last: map[link]int64{}, hash: cfg.Seed,
		reached: map[point]int{}, oldAcks: map[[2]string][]replication.Ack{}, queue: minheap.Heap[action]{Less: (*action).before},
	}
	w.log.table = ring.Empty(0)
	for i := range cfg.Nodes {
		id := fmt.Sprintf("n%d", i+1)
		if i < cfg.Voters {
			w.log.voters = append(w.log.voters, id)
		}
		w.start(id)
	}
	w.log.elect(w)
	w.log.watch(w)
	if cfg.Every > 0 {
		w.after(2*time.Second, w.startLoad)
	}
	return w
}

// Trace has f called with a line for everything that happens.
func (w *world) Trace(f func(string)) { w.trace = f }

// note makes a line part of the run's hash, and shows it.
func (w *world) note(format string, args ...any) {
	h := fnv.New64a()
	_, _ = h.Write(fmt.Appendf(nil, format, args...)) // it never fails
	w.hash = w.hash*31 + h.Sum64() + uint64(w.now)
	w.show(format, args...)
}

func (w *world) show(format string, args ...any) {
	if w.trace != nil {
		w.trace(fmt.Sprintf("%9.3fms ", float64(w.now-origin)/1e6) + fmt.Sprintf(format, args...))
	}
}

// Hash returns a hash of all that has happened.
func (w *world) Hash() uint64 { return w.hash }

// fail notes the first broken invariant.
func (w *world) fail(format string, args ...any) {
	if w.problem == nil {
		w.problem = fmt.Errorf(format, args...)
		w.note("BROKEN: %v", w.problem)
	}
}

// An action happens at a time.
type action struct {
	at    int64
	order uint64
	do    func()
}

func (a *action) before(b *action) bool {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.order, b.order)) < 0
}

func (w *world) after(d time.Duration, do func()) { w.at(w.now+int64(d), do) }

func (w *world) at(t int64, do func()) {
	w.order++
	w.queue.Push(action{t, w.order, do})
}

// Run goes on for a while and returns the first invariant that broke.
func (w *world) Run(d time.Duration) error {
	end := w.now + int64(d)
	for w.queue.Len() > 0 && w.queue.Min().at <= end && w.problem == nil {
		a := w.queue.Pop()
		w.now = a.at
		a.do()
		w.check()
	}
	w.now = end
	return w.problem
}

// between returns a random time from a to b.
func (w *world) between(a, b time.Duration) time.Duration {
	return a + time.Duration(w.rand.Int64N(int64(b-a)+1))
}

// check fails if two processes decide for one partition. A process begins to decide in a step of its
// own only, so it is compared with the others after each.
func (w *world) check() {
	a := w.changed
	if w.changed = nil; a == nil || !a.decides() {
		return
	}
	for _, b := range w.nodes {
		if both := a.store.serving.And(b.store.serving); a != b && !both.Empty() && b.decides() {
			w.fail("%v and %v both own partitions %x", a.self, b.self, both)
		}
	}
}

// checkRights fails if the rights that all processes hold for a key exceed its limit. A right changes its
// size with the number of members, so only processes that agree on that are added up.
func (w *world) checkRights(members int) {
	for _, k := range w.load.roomy {
		held := int64(0)
		for _, n := range w.nodes {
			if k != nil && !n.dead && len(n.table.Members) == members {
				held += n.published.Rights.Of(n.clock(), k.charge.Hash, roomyLimit)
			}
		}
		if held > roomyLimit {
			w.fail("rights of %d are held for %v", held, k)
		}
	}
}

// find returns a node by id.
func (w *world) find(id string) *node {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.self.ID == id })
	if i < 0 {
		return nil
	}
	return w.nodes[i]
}

// connected reports whether messages of one node reach another.
func (w *world) connected(from, to string) bool { return from == to || !w.cuts[[2]string{from, to}] }

// Cut keeps messages of one node from another; it says nothing about the other direction.
func (w *world) Cut(from, to string, cut bool) {
	w.note("link %s to %s cut: %v", from, to, cut)
	w.cuts[[2]string{from, to}] = cut
}

// A lane is one of the connections from a node to another.
type lane uint8

const (
	notes lane = iota
	answers
	checks // and checks+1: a stream that replaces a broken one may overtake it
)

// A link carries messages in order.
type link struct {
	from, to string
	lane
}

// send delivers a message after a while, behind those sent before on the same link. Boot 0 is whichever
// process the node has.
func (w *world) send(from *node, to event.Process, on lane, deliver func(n *node)) {
	l := link{from.self.ID, to.ID, on}
	at := w.now + int64(w.cfg.RoundTrip/2+w.between(100*time.Microsecond, 2*time.Millisecond))
	if w.rand.IntN(200) == 0 {
		at += int64(w.between(0, 20*time.Millisecond))
	}
	if on == answers && from.slow() {
		at += int64(deadline)
	}
	at = max(at, w.last[l]+1)
	w.last[l] = at
	w.at(at, func() {
		if n := w.find(to.ID); n != nil && w.connected(l.from, l.to) && (to.Boot == 0 || n.self == to) {
			n.run(func() { deliver(n) })
		}
	})
}

// Table returns the newest table of the log.
func (w *world) Table() *ring.Table { return w.log.table }

// Settled reports whether every row is where it belongs, with a replica.
func (w *world) Settled() bool {
	l := w.find(w.log.leader)
	return l != nil && l.core.Moving() == 0 && len(w.log.table.Members) > 0 && !slices.ContainsFunc(w.log.table.Rows[:], func(r ring.Row) bool { return r.Target != ring.None })
}
