package violations

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
	"unsafe"
	"weak"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/broadcast"
)

const (
	linger      = int64(30 * time.Second) // for which the feed goes on without readers, so that they can resume
	updateEvery = int64(time.Second)      // for one episode, at most
	lateBy      = int64(10 * time.Second) // how much later episodes end while members have more changes than they can send

	// Each reader pays for each event, so a flood is held to these numbers for one poll.
	pollUpdates  = 40   // later ones wait
	savedUpdates = 2000 // that quiet polls save up
	pollReplaces = 8    // episodes that take the place of others in a full view
)

// A feed has the open episodes of the cluster, its view, and the latest events. It is empty while nobody reads.
type feed struct {
	viewRoom, eventsRoom         int64 // bytes
	droppedStream, droppedReader prometheus.Counter

	wake chan struct{}       // tells Run of the first reader
	news broadcast.Broadcast // tells readers of events

	mu      sync.Mutex // guards the rest
	readers int
	left    int64 // when a reader last left
	forgets int   // calls of forget
	stopped bool
	run
}

// A run is the state of a feed from the first reader until it has lingered behind the last.
type run struct {
	epoch   uint64 // names the run; 0 if there is none
	started int64
	loaded  bool // the members were asked once
	cursors map[string]cursor
	updates int // that may be sent now

	view     map[ident]*episode
	crowd    crowd
	count    uint64 // of episodes that have entered the view
	viewHeld int64

	events     []*event
	oldest     uint64 // the number of events[0]; the first is 1
	eventsHeld int64
}

// An episode is an open one of the view.
type episode struct {
	sum
	number  uint64 // from 1, in the order of entering the view
	ends    int64  // by this node's clock
	told    uint64 // the number of its latest event, 0 for none
	toldAt  int64
	changed bool // since then
	group   uint8
	held    int64
}

// An event is an episode at one moment, or a count of events that a domain has lost. Only encoded changes.
type event struct {
	sum
	episode uint64 // its number
	before  uint64 // the number of the episode's event before, 0 for none
	ended   bool
	erased  bool // the end of an episode that was forgotten
	dropped uint64

	// encoding guards encoded, which lasts until the next garbage collection and so takes none of the feed's room.
	encoding sync.Mutex
	encoded  weak.Pointer[[]byte]
}

// bytes returns the memory of a sum within an episode or event, with its place in a map or slice.
func (s *sum) bytes() int64 {
	const around = 96 + bounds.MaxName
	return int64(unsafe.Sizeof(episode{})) + around + int64(cap(s.text)) + int64(cap(s.shares))*int64(unsafe.Sizeof(share{}))
}

func newFeed(memory int64, droppedStream, droppedReader prometheus.Counter) *feed {
	return &feed{
		viewRoom: memory / 100 * viewShare, eventsRoom: memory / 100 * eventsShare,
		droppedStream: droppedStream, droppedReader: droppedReader, wake: make(chan struct{}, 1),
	}
}

// startLocked begins a run unless there is one.
func (f *feed) startLocked(now int64) {
	if f.epoch == 0 {
		f.run = run{epoch: rand.Uint64()>>16 | 1, started: now, updates: savedUpdates, view: map[ident]*episode{}, oldest: 1}
		broadcast.Notify(f.wake)
	}
}

// prepare returns what a poll needs, or ends the run if nobody has read for a while.
func (f *feed) prepare(now int64) (cursors map[string]cursor, forgets int, active bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.readers == 0 && now-f.left >= linger {
		f.run = run{}
	}
	return f.cursors, f.forgets, f.epoch != 0
}

func (f *feed) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stopped = true
	f.news.Send()
}

func (f *feed) bytes() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.viewHeld + f.eventsHeld
}

// head returns the number of the next event.
func (r *run) head() uint64 { return r.oldest + uint64(len(r.events)) }

// apply turns the result of a poll into events. It discards one that may have what was forgotten meanwhile.
func (f *feed) apply(n *news, forgets int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if forgets != f.forgets {
		return
	}
	head, replaces, lost := f.head(), pollReplaces, map[string]uint64{}
	for i := range n.changes {
		if c := &n.changes[i]; !f.merge(c, n, &replaces) {
			lost[string(c.text.domain())]++
		}
	}
	f.flush(n)
	for domain, count := range lost {
		f.droppedStream.Add(float64(count))
		f.push(&event{sum: sum{part: part{text: text(nil).begin(domain, "", nil)}}, dropped: count})
	}
	if head != f.head() || !f.loaded {
		f.news.Send()
	}
	f.cursors, f.loaded = n.cursors, true
}

// merge adds a change to the view. It reports false if readers miss it for lack of room.
func (f *feed) merge(c *change, n *news, replaces *int) bool {
	silent := c.old && c.age > n.now-f.started
	e := f.view[c.ident]
	if e != nil && e.since-c.last >= quiet {
		return true // of an episode that is over
	}
	if e != nil && c.since-e.last >= quiet {
		f.end(e)
		e = nil
	}
	if e == nil {
		if f.viewHeld >= f.viewRoom*9/10 && !f.makeRoom(c, replaces) { // the rest is for episodes that reach more nodes
			return silent
		}
		e = f.enter(c, n.earlier[c.ident])
		e.changed = !silent
	}
	if e.add(&report{*c.part, c.node}) && !silent {
		e.changed = true
	}
	if e.told == 0 {
		e.began = e.since
	}
	e.ends = max(e.ends, n.now-c.age+quiet)
	f.viewHeld += e.bytes() - e.held
	for e.held = e.bytes(); f.viewHeld > f.viewRoom; {
		f.droppedStream.Inc()
		f.end(f.victim())
	}
	return true
}

// enter adds an episode to the view, with those of the key's parts that belong to it.
func (f *feed) enter(c *change, parts []report) *episode {
	f.count++
	e := &episode{number: f.count, group: groupOf(c.text)}
	for _, chain := range chains(parts) {
		if slices.ContainsFunc(chain, func(r report) bool { return r.node == c.node && r.since == c.since }) {
			for i := range chain {
				e.add(&chain[i])
			}
		}
	}
	e.text = slices.Clone(c.text)
	f.view[c.ident] = e
	f.crowd[e.group]++
	return e
}

// makeRoom ends an episode early for a new one, if this poll may still do so. A domain with few episodes always may.
func (f *feed) makeRoom(c *change, replaces *int) bool {
	const few = 16
	if len(f.view) == 0 {
		return true
	}
	if f.crowd[groupOf(c.text)] >= few {
		if *replaces == 0 {
			return false
		}
		*replaces--
	}
	f.droppedStream.Inc()
	f.end(f.victim())
	return true
}

// victim returns, of some episodes at random, the one with the fewest denials for the size of its domain.
func (f *feed) victim() (victim *episode) {
	least, looks := math.Inf(1), 24
	for _, e := range f.view {
		if worth := float64(e.denied) / float64(f.crowd[e.group]); worth < least {
			victim, least = e, worth
		}
		if looks--; looks == 0 {
			break
		}
	}
	return victim
}

// flush writes the events that are due, in the order of the first denials.
func (f *feed) flush(n *news) {
	f.updates = min(f.updates+pollUpdates, savedUpdates)
	over := n.asked
	if n.behind {
		over -= lateBy
	}
	var due, ended []*episode
	for _, e := range f.view {
		switch {
		case e.ends <= over:
			ended = append(ended, e)
		case e.changed && e.told == 0:
			due = append(due, e)
		case e.changed && n.now-e.toldAt >= updateEvery && f.updates > 0:
			due = append(due, e)
			f.updates--
		}
	}
	slices.SortFunc(due, func(a, b *episode) int { return cmp.Compare(a.since, b.since) })
	for _, e := range due {
		f.push(e.event())
		e.told, e.toldAt, e.changed = f.head()-1, n.now, false
	}
	for _, e := range ended {
		f.end(e)
	}
}

func (e *episode) event() *event {
	ev := &event{sum: e.sum, episode: e.number, before: e.told}
	ev.shares = slices.Clone(e.shares)
	return ev
}

// end takes an episode out of the view, and tells the readers.
func (f *feed) end(e *episode) {
	ev := e.event()
	ev.ended = true
	f.push(ev)
	f.remove(e)
}

func (f *feed) remove(e *episode) {
	delete(f.view, e.ident)
	f.crowd[e.group]--
	f.viewHeld -= e.held
}

// push appends an event, and lets the oldest go.
func (f *feed) push(ev *event) {
	f.events, f.eventsHeld = append(f.events, ev), f.eventsHeld+ev.bytes()
	for f.eventsHeld > f.eventsRoom {
		f.eventsHeld -= f.events[0].bytes()
		f.events[0] = nil
		f.events, f.oldest = f.events[1:], f.oldest+1
	}
}

// forget erases episodes and their events. Readers that know an open one get its end, without key and attributes.
func (f *feed) forget(erased *filter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgets++
	for i, ev := range f.events {
		if erased.matches(ev.text) {
			f.events[i] = &event{erased: true}
			f.eventsHeld += f.events[i].bytes() - ev.bytes()
		}
	}
	for _, e := range f.view {
		if erased.matches(e.text) {
			domain, policy, _, _ := e.text.split()
			ev := e.event()
			ev.text, ev.ended, ev.erased = text(nil).begin(string(domain), string(policy), nil), true, true
			f.push(ev)
			f.remove(e)
		}
	}
	f.news.Send()
}
