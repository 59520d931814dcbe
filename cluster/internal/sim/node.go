package sim

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/controlmsg"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/missrate"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/cluster/internal/shortcut"
	"github.com/weir-io/weir/internal/storage/recovery"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// tickEvery is how often a node looks at the clock.
const tickEvery = 50 * time.Millisecond

// A node is one process in a world.
type node struct {
	w         *world
	self      event.Process
	core      *core.Node
	recall    *recovery.Machine
	store     *store
	published *core.Published
	view      *route.View
	routing   route.Config
	shortcuts *shortcut.Shortcuts
	rules     bucket.RuleReader
	peers     []*peer
	asked     replication.Move // the first hand-over of its latest request
	pinged    int64            // virtual time
	table     *ring.Table      // newest applied
	applied   int              // entries of the log
	term      uint64           // of raft, as the node knows it
	led       uint64           // newest term that it was elected for

	began    int64   // virtual time of the start
	rate     float64 // of its monotonic clock
	offset   int64   // of its wall clock when it began
	stepped  int64   // by how much that was moved since
	dead     bool
	ails     ailment // empty = none
	closing  bool    // it is about to stop, and takes no checks
	stopping bool    // it is paused in the middle of its next decision
	paused   bool
	alone    bool     // it gives itself its leases
	abstains bool     // it has resigned, and asks for no votes
	ticking  bool     // its core is being stepped with a tick
	woke     int64    // virtual time at which its last pause ended
	slept    int64    // for how long its monotonic clock stood still
	hangs    bool     // its disk: it applies nothing
	backlog  []func() // what came while it was paused
	parked   []func() // checks that wait for the next table, or for the end of a hand-over

	// pausesAtForce pauses the process when it next proposes a move by force.
	pausesAtForce bool
}

// start begins a process of a node, the first or the next one.
func (w *world) start(id string) *node {
	n := &node{
		w: w, self: event.Process{ID: id, Boot: ring.Boot((w.now-origin)/1000) + 1}, table: ring.Empty(0), began: w.now,
		rate: 1 + w.cfg.Drift*(w.rand.Float64()-0.5), offset: w.rand.Int64N(int64(20 * time.Millisecond)),
		store: &store{Store: bucket.NewStore(bucket.Config{Memory: cmp.Or(w.cfg.Memory, 1<<30), Seed: w.rand.Uint64()})},
	}
	if w.cfg.Broken == newBootIsTheOld {
		n.self.Boot = 1
	}
	n.store.node, n.rules.Intern = n, n.store.Intern
	n.routing = route.Config{Stores: route.Stores{Own: n.store.Store, Overlay: overlay.New(n.store.Store, cmp.Or(w.cfg.Overlay, 1<<26))}, Hop: hop}
	n.forgetVerdicts()
	n.core = core.New(n.self, w.cfg.Timings, n.store, n.routing.Overlay)
	if w.cfg.Broken != noRecall {
		n.recall = n.core.Recall(n.store)
	}
	n.published = n.core.Published(n.clock())
	if i := slices.IndexFunc(w.nodes, func(o *node) bool { return o.self.ID == id }); i >= 0 {
		w.nodes[i].dead = true
		w.nodes[i].count()
		w.nodes[i] = n
	} else {
		w.nodes = append(w.nodes, n)
	}
	for _, o := range w.nodes {
		o.look()
	}
	w.note("%v starts", n.self)
	w.after(w.between(0, tickEvery), n.tick)
	w.after(w.between(time.Millisecond, 20*time.Millisecond), n.catchUp)
	return n
}

// clock reads the node's clocks.
func (n *node) clock() event.Time {
	mono := int64(float64(n.since()) * n.rate)
	return event.Time{Mono: mono, Wall: n.w.now + n.offset + n.stepped, Now: n.began + n.offset + n.slept + mono}
}

// since returns the time that frames count. It does not drift: leases and loans must survive clocks
// that differ by a tenth, but the ages of frames are made for the parts per million of real ones.
func (n *node) since() time.Duration { return time.Duration(n.w.now - n.began - n.slept) }

// look makes the view of the newest table, with the newest process of each member as gossip tells it.
func (n *node) look() {
	situation := event.Situation{Table: n.table}
	n.view = &route.View{Table: n.table, Self: situation.Place(n.self), Named: int16(n.table.Find(n.self.ID)), Peers: make([]route.Peer, len(n.table.Members))}
	for i, m := range n.table.Members {
		if m.ID != n.self.ID {
			n.view.Peers[i] = n.peer(n.w.find(m.ID))
		}
	}
}

// after does something at the node after a while.
func (n *node) after(d time.Duration, do func()) { n.w.after(d, func() { n.run(do) }) }

// preempt is a point at which a process may be stopped, before it goes on with rest.
func (n *node) preempt(rest func()) {
	if n.stopping {
		n.stopping, n.paused = false, true
		n.w.log.gone(n.w, n.self.ID)
	}
	n.run(rest)
}

// run does something at the node, later if it is paused, never if it is dead.
func (n *node) run(do func()) {
	switch {
	case n.dead:
	case n.paused:
		n.backlog = append(n.backlog, do)
	default:
		do()
	}
}

// decides reports whether the process could admit something now.
func (n *node) decides() bool {
	return !n.dead && !n.paused && n.leased()
}

func (n *node) leased() bool {
	return n.published.Lease.Good(n.clock(), &n.w.cfg.Timings)
}

// isCutOff reports whether the node has no lease, and at least half of all nodes are silent, as package cluster does.
func (n *node) isCutOff() bool {
	silent := 0
	for _, o := range n.w.nodes {
		if o != n && n.peer(o).silent() {
			silent++
		}
	}
	return !n.leased() && 2*silent > len(n.w.nodes)-1
}

func (n *node) tick() {
	if n.dead {
		return
	}
	n.w.after(tickEvery, n.tick)
	if n.paused {
		return
	}
	tick := core.Tick{Raft: n.w.log.leadership(n), Observed: core.Observed{Leases: map[event.Process]bool{}}}
	pings, cutOff := n.w.now-n.pinged >= int64(pingEvery), n.isCutOff()
	for _, o := range n.w.nodes { // which are in order of their ids
		if o == n {
			continue
		}
		p := n.peer(o)
		if pings {
			n.pinged = n.w.now
			p.ping()
		}
		if !p.silent() {
			tick.Alive = append(tick.Alive, o.self)
		}
		if !p.silent() && p.clocks.Of == o.self && n.w.cfg.Broken != heardUntilSilent {
			tick.Observed.Clocks = append(tick.Observed.Clocks, p.clocks)
		}
		if p.breaker.Failing(n.since(), p.silent()) {
			tick.Observed.Slow = append(tick.Observed.Slow, o.self)
		}
		if cutOff { // it misses healthy peers too
			p.misses = missrate.Window{}
		}
		if p.misses.Failing(n.since()) && n.w.cfg.Broken != slowNotReported {
			tick.Observed.Failing = append(tick.Observed.Failing, o.self)
		}
		if n.w.cfg.Broken != leaseNotTold && n.w.cfg.Broken != heardUntilSilent {
			tick.Observed.Leases[o.self] = p.leased
		}
	}
	tick.Observed.Recalls = tick.Alive
	if n.applied < len(n.w.log.tables) {
		n.w.after(n.w.between(0, 20*time.Millisecond), n.catchUp)
	}
	if n.alone = tick.Raft.Alone(); tick.Raft.Leading {
		tick.Candidates = n.w.log.candidates(n.w)
	}
	n.ticking = true
	n.step(tick)
	n.ticking = false
}

// step steps the core and carries out its effects.
func (n *node) step(ev core.Event) {
	w, was, serving := n.w, n.published, n.store.serving
	w.changed = n
	effects := n.core.Step(n.clock(), ev)
	if n.published = n.core.Published(n.clock()); n.published.Rights != was.Rights {
		w.checkRights(len(n.table.Members))
	}
	for _, effect := range effects {
		switch e := effect.(type) {
		case core.Send:
			if n.watch(e.Message); w.cfg.Broken.message(n, e) {
				n.sendNote(e)
			}
		case core.Propose:
			n.propose(e)
		case core.Resign:
			w.log.resign(n, e.Reason)
		case core.Stand:
			n.abstains = false
		}
	}
	if n.core.Deposed() > 0 {
		w.fail("%v lost rows by force that it decided for", n.self)
	}
	if _, table := ev.(core.Table); table || serving != n.store.serving {
		for _, wake := range n.parked {
			n.after(0, wake)
		}
		n.parked = nil
	}
}

// sendNote sends a message of the control plane, as the bytes of production. While the world is lossy,
// notes are dropped, and come once more behind later ones.
func (n *node) sendNote(s core.Send) {
	w := n.w
	if r, ok := s.Message.(*core.Renewed); ok && w.find(s.To.ID).ails == stuck {
		r.HandOver = nil
	}
	if n.ails == mute || w.find(s.To.ID).ails == deaf {
		return
	}
	b, err := proto.Marshal(controlmsg.Encode(s.Message))
	if err != nil {
		w.fail("%v cannot write a %T: %v", n.self, s.Message, err)
	}
	send := func() { w.send(n, s.To, notes, func(to *node) { to.receiveNote(n.self, b) }) }
	if w.now >= w.lossy {
		send()
		return
	}
	if w.rand.IntN(4) == 0 { // soon enough to meet the same round or hand-over, or long after it
		w.after(w.between(0, []time.Duration{20 * time.Millisecond, 3 * time.Second}[w.rand.IntN(2)]), send)
	}
	oneIn := 50
	switch s.Message.(type) {
	case *shares.Borrow, *shares.Lent, *heal.Delivery, *heal.Delivered: // a run has few of them
		oneIn = 4
	}
	if w.rand.IntN(oneIn) != 0 {
		send()
	}
}

// receiveNote steps the core with a note of another process.
func (n *node) receiveNote(from event.Process, b []byte) {
	in := new(weirv1.Note)
	malformed := proto.Unmarshal(b, in)
	m, err := controlmsg.Decode(in)
	if err = cmp.Or(malformed, err); err != nil {
		n.w.fail("%v cannot read a note of %v: %v", n.self, from, err)
		return
	}
	n.step(core.Received{From: from, Message: m})
}

// catchUp applies what the log has committed since.
func (n *node) catchUp() {
	if n.dead {
		return
	}
	n.run(func() {
		l := &n.w.log
		if n.hangs || l.leader == "" || !n.w.connected(l.leader, n.self.ID) {
			return // a tick comes back to it
		}
		if n.applied < len(l.tables) && n.w.now-l.times[n.applied] > int64(n.w.cfg.Timings.Wait) {
			n.w.reach(nodeBehind)
		}
		for n.applied < len(l.tables) && n.knowsCommitted() {
			before := n.table
			n.table = l.tables[n.applied]
			n.applied++
			n.step(core.Table{Table: n.table})
			n.compare(before)
			n.w.note("%v applies %d", n.self, n.table.Epoch)
		}
		n.look()
	})
}

// Kill ends the process of a node as a crash would.
func (w *world) Kill(id string) {
	w.note("%s is killed", id)
	w.find(id).dead = true
	w.bury(w.find(id))
	w.log.gone(w, id)
}

// Restart begins a new process of a node.
func (w *world) Restart(id string) { w.start(id) }

// Pause stops a process until a virtual time, in the middle of a decision if it makes one soon. If it
// is suspended, its monotonic clock stands still too.
func (w *world) Pause(id string, until int64, suspended bool) {
	w.note("%s is paused, suspended: %v", id, suspended)
	n, began := w.find(id), w.now+int64(100*time.Millisecond)
	n.stopping = true
	w.at(began, func() { n.preempt(func() {}) })
	w.at(max(until, began), func() {
		if suspended {
			n.slept += w.now - began
		}
		n.resume()
	})
}

// resume lets a process go on where it stopped.
func (n *node) resume() {
	w := n.w
	w.note("%v goes on", n.self)
	n.paused, n.woke = false, w.now
	w.changed = n
	if n.led != 0 && n.led == n.term && n.led != w.log.term {
		w.reach(lateLeader)
	}
	backlog := n.backlog
	n.backlog = nil
	for _, do := range backlog {
		n.run(do)
	}
}

// Drain takes a member's rows away, or gives it some again. Like an operator it asks every
// leader until the table says so.
func (w *world) Drain(id string, leaving bool) {
	w.note("%s drained: %v", id, leaving)
	w.marks[id] = leaving
	w.mark(id, leaving)
	// A leader whose disk hangs may commit the drain long after it was called off.
	for later := 2 * time.Second; !leaving && later < faultsFor; later += 2 * time.Second {
		w.after(later, func() { w.mark(id, false) })
	}
}

func (w *world) mark(id string, leaving bool) {
	i := w.log.table.Find(id)
	n := w.find(id)
	if now, wanted := w.marks[id]; !wanted || now != leaving || n.dead || i >= 0 && (w.log.table.Members[i].State == ring.Leaving) == leaving {
		return
	}
	if l := w.find(w.log.leader); l != nil {
		l.run(func() { l.step(core.Mark{ID: id, Leaving: leaving}) })
	}
	w.after(100*time.Millisecond, func() { w.mark(id, leaving) })
}

// Drained reports whether no row names a node any more, and every node knows that.
func (w *world) Drained(id string) bool {
	t := w.log.table
	if slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.dead && n.applied < len(w.log.tables) }) {
		return false
	}
	i := int16(t.Find(id))
	return i < 0 || t.Members[i].State != ring.Up && !slices.ContainsFunc(t.Rows[:], func(r ring.Row) bool { return r.Owner == i || r.Replica == i || r.Target == i })
}

// Joined reports whether the present process of every node is a member that is up, and every
// row is where it belongs.
func (w *world) Joined() bool {
	for _, n := range w.nodes {
		i := w.log.table.Find(n.self.ID)
		if i < 0 || w.log.table.Members[i].Boot != n.self.Boot || w.log.table.Members[i].State != ring.Up {
			return false
		}
	}
	return w.Settled()
}
