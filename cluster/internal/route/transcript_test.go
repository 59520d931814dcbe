package route

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/exchange"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/ring"
)

// TestTranscripts runs the transcripts in testdata: a command, a line of dashes, and what the
// nodes did. With -rewrite it writes down what they do now.
//
//	nodes ID…                      the members; the first one is asked
//	table OWNER… [at=(ID,…)]       partition 0, 1, … belongs to the owners in turns; at all nodes, or at some
//	replica ID                     the replica of all partitions in the next tables
//	soon OWNER… [at=(ID,…)]        the same, but only once a batch waits; with "again", at the last epoch
//	silent ID…, back ID…           whether nodes can be reached
//	cut ID…                        nodes that only the asked one cannot reach
//	mute ID                        a node that is sent items, and answers none
//	shaky ID                       a node that has lately missed an item
//	overloaded ID                  a node whose silence overload explains
//	unleased ID, leased ID         whether another node may decide for what it owns
//	lend ID                        all that are reached are asked to lend their rights to a node
//	stuck ID…                      nodes that decide takes, and answer nothing else
//	lease on, lease off            whether the asked node may decide for what it owns
//	over                           the caller has gone
//	check CHARGE…                  decide an item; a charge is PARTITION:COUNT, and of further words
//	peek CHARGE…                   after colons "open" or "closed" is its fail mode, "shadow" what it is,
//	                               "strict" or "whole" its partition mode strict or open, "return" its intent,
//	                               and "metered" books it
//	release CHARGE                 return a permit
func TestTranscripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := &world{nodes: map[string]*member{}, now: time.Hour, leased: true, rules: map[string]*bucket.Rule{}}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			w.out.Reset()
			var words, at []string
			for _, arg := range d.CmdArgs {
				if arg.Key == "at" {
					at = arg.Vals
				} else {
					words = append(words, arg.Key)
				}
			}
			switch d.Cmd {
			case "nodes":
				w.start(words)
			case "table":
				w.epoch++
				w.apply(w.table(words), at)
			case "soon":
				if last := len(words) - 1; words[last] == "again" {
					words = words[:last]
				} else {
					w.epoch++
				}
				next := w.table(words)
				w.soon = func() { w.apply(next, at) }
			case "silent", "back":
				for _, id := range words {
					w.nodes[id].silent = d.Cmd == "silent"
				}
			case "cut":
				for _, id := range words {
					w.nodes[id].cut = true
				}
			case "mute":
				w.nodes[words[0]].mute = true
			case "shaky":
				w.nodes[words[0]].shaky = true
			case "overloaded":
				w.nodes[words[0]].overloaded = true
			case "unleased", "leased":
				w.nodes[words[0]].unleased = d.Cmd == "unleased"
			case "replica":
				w.replica = words[0]
			case "lend":
				w.lend(w.nodes[words[0]])
			case "stuck":
				for _, id := range words {
					w.nodes[id].stuck = true
				}
			case "lease":
				w.leased = words[0] == "on"
			case "over":
				w.ended = errGone
			case "check", "peek":
				w.check(t, words, d.Cmd == "peek")
			case "release":
				w.release(t, words[0])
			default:
				d.Fatalf(t, "there is no command %s", d.Cmd)
			}
			return w.out.String()
		})
	})
}

var errGone = fmt.Errorf("the caller has gone")

// A world is nodes that send each other real frames, without a network.
type world struct {
	out     strings.Builder
	ids     []string
	nodes   map[string]*member
	now     time.Duration
	epoch   ring.Epoch
	leased  bool
	ended   error
	replica string
	at      *member // whose machine is being stepped
	soon    func()
	rules   map[string]*bucket.Rule
	batch   Batch
}

// A member is one node, and how the asked one sees it.
type member struct {
	w      *world
	id     string
	silent bool
	mute   bool
	shaky  bool
	stuck  bool
	view   *View
	cut    bool
	cfg    *Config
	rights *shares.Machine
	out    *exchange.Outbox // of the asked node to this one

	overloaded, unleased bool
}

var _ Peer = (*member)(nil)

func (m *member) Process() event.Process { return event.Process{ID: m.id, Boot: 1} }
func (m *member) Reachable() bool        { return m.MayReach() }
func (m *member) Steady() bool           { return !m.shaky }
func (m *member) MayReach() bool         { return !m.silent && (!m.cut || m.w.at.id != m.w.ids[0]) }

func (w *world) start(ids []string) {
	w.ids = ids
	for i, id := range ids {
		store := bucket.NewStore(bucket.Config{Memory: 16 << 20, Seed: uint64(i)})
		cfg := &Config{Stores: Stores{Own: store, Overlay: overlay.New(store, 4<<20)}, Hop: 250 * time.Millisecond}
		cfg.Overloaded = overloadOfMembers{}
		w.nodes[id] = &member{w: w, id: id, cfg: cfg, rights: shares.New(new(event.Defaults())), out: exchange.NewOutbox(0)}
	}
	w.apply(&ring.Table{}, nil)
}

func (w *world) table(owners []string) *ring.Table {
	t := &ring.Table{Epoch: w.epoch}
	for _, id := range w.ids {
		t.Members = append(t.Members, ring.Member{ID: id, Boot: 1, State: ring.Up})
	}
	for p := range t.Rows {
		t.Rows[p] = ring.Row{Owner: int16(slices.Index(w.ids, owners[p%len(owners)])), Replica: int16(slices.Index(w.ids, w.replica)), Target: ring.None}
	}
	return t
}

func (w *world) apply(t *ring.Table, at []string) {
	for _, id := range w.ids {
		if len(at) > 0 && !slices.Contains(at, id) {
			continue
		}
		m := w.nodes[id]
		m.view = &View{Table: t, Self: int16(t.Find(id)), Named: int16(t.Find(id)), Peers: make([]Peer, len(t.Members))}
		for i, other := range t.Members {
			if other.ID != id {
				m.view.Peers[i] = w.nodes[other.ID]
			}
		}
	}
}

// charge reads PARTITION:COUNT and what follows.
func (w *world) charge(t *testing.T, word string) bucket.Charge {
	fields := strings.Split(word, ":")
	partition, err := strconv.ParseUint(fields[0], 10, 10)
	if err != nil {
		t.Fatal(err)
	}
	count, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	name, returns := strings.CutSuffix(strings.Join(fields[1:], ":"), ":return")
	rule := w.rules[name]
	if rule == nil {
		rule = &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: count, Period: 24 * time.Hour}, Hash: bucket.Hash{Hi: uint64(len(w.rules) + 1)}, Version: 1, FailMode: bucket.FailLocal}
		for mode, f := range map[string]bucket.FailMode{"open": bucket.FailOpen, "closed": bucket.FailClosed} {
			if slices.Contains(fields, mode) {
				rule.FailMode = f
			}
		}
		for mode, p := range map[string]bucket.PartitionMode{"strict": bucket.PartitionStrict, "whole": bucket.PartitionOpen} {
			if slices.Contains(fields, mode) {
				rule.PartitionMode = p
			}
		}
		w.rules[name] = rule
	}
	c := bucket.Charge{Hash: bucket.Hash{Hi: partition / 512, Lo: partition}, Rule: rule, Hits: 1, Shadow: slices.Contains(fields, "shadow")}
	if returns {
		c.Intent = bucket.Return
	}
	if slices.Contains(fields, "metered") {
		c.Day = 1
	}
	return c
}

// situation returns what the node knows: it reaches all that are not silent.
func (m *member) situation() *event.Situation {
	s := &event.Situation{Self: m.Process(), Table: m.view.Table, Leased: !m.unleased && (m.w.leased || m.id != m.w.ids[0])}
	for _, id := range m.w.ids {
		if o := m.w.nodes[id]; o != m && !o.silent {
			s.Alive = append(s.Alive, o.Process())
		}
	}
	return s
}

// moment returns how things are at the node, which has the reports of all others.
func (m *member) moment() *Moment {
	w, s := m.w, m.situation()
	var known reach.Machine
	for _, p := range s.Alive {
		if report := new(reach.Machine).Step(w.clock(), w.nodes[p.ID].situation()); report != nil {
			known.Received(w.clock(), p.ID, report)
		}
	}
	m.rights.Step(w.clock(), s)
	w.at = m
	return &Moment{Time: w.clock(), View: m.view, Since: w.now, Leased: s.Leased, Rights: m.rights.Held(), Reach: known.Map(), Ended: w.ended}
}

// lend has one round of a borrower.
func (w *world) lend(to *member) {
	w.now += 2 * time.Second
	s := to.situation()
	borrow := to.rights.Step(w.clock(), s)
	for _, p := range s.Alive {
		from := w.nodes[p.ID]
		lent := from.rights.Lend(w.clock(), from.situation(), s.Self, borrow)
		if lent != nil {
			to.rights.Borrowed(s, p.ID, lent)
		}
	}
}

func (w *world) clock() event.Time {
	return event.Time{Mono: int64(w.now), Now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).UnixNano() + int64(w.now)}
}

// check decides one item at the first node and writes down each step.
func (w *world) check(t *testing.T, words []string, peek bool) {
	b := &charge.Batch{Items: []charge.Item{{End: int32(len(words)), Peek: peek}}, Statuses: make([]bucket.Status, len(words))}
	for _, word := range words {
		b.Charges = append(b.Charges, w.charge(t, word))
	}
	asked := w.nodes[w.ids[0]]
	todo := w.batch.Take(asked.cfg, *asked.moment(), b, []int32{0})
	for steps := 0; !todo.Done; steps, todo = steps+1, w.batch.Step(*asked.moment()) {
		if steps > 20 {
			t.Fatal("the batch is not decided after 20 steps")
		}
		for _, c := range todo.Calls {
			w.send(t, c)
		}
		if todo.Wait > 0 {
			fmt.Fprintf(&w.out, "waits for a table, at most %v\n", todo.Wait-w.now)
			if w.soon != nil {
				w.now += time.Millisecond
				w.soon()
				w.soon = nil
			} else {
				w.now = todo.Wait
			}
		}
	}
	it := &b.Items[0]
	switch {
	case it.Err != nil:
		fmt.Fprintf(&w.out, "error: %v\n", it.Err)
		return
	case it.Allowed:
		w.out.WriteString("allowed;")
	default:
		w.out.WriteString("denied;")
	}
	reasons := map[bucket.Degraded]string{bucket.Unleased: " (unleased)", bucket.Replica: " (replica)", bucket.OwnRight: " (own right)", bucket.Open: " (open)", bucket.Closed: " (closed)"}
	for i, s := range b.Statuses {
		fmt.Fprintf(&w.out, " %s leaves %d%s", words[i], s.Remaining, reasons[s.Degraded])
	}
	if n := w.batch.Unsure(); n > 0 {
		fmt.Fprintf(&w.out, " %d refunds unsure", n)
	}
	for p := range asked.cfg.Overlay.Unsent() {
		if slices.ContainsFunc(b.Charges, func(c bucket.Charge) bool { return c.Day != 0 && c.Hash.Partition() == p }) {
			fmt.Fprintf(&w.out, "; the ledger of %d will be told", p)
		}
	}
	w.out.WriteString("\n")
}

// release returns one permit through the first node and writes down each step.
func (w *world) release(t *testing.T, word string) {
	asked := w.nodes[w.ids[0]]
	todo := w.batch.Each(asked.cfg, *asked.moment(), wire.Release, []bucket.Charge{w.charge(t, word)}, []bucket.Receipt{1})
	for steps := 0; !todo.Done; steps, todo = steps+1, w.batch.Step(*asked.moment()) {
		if steps > 20 {
			t.Fatal("the release has not ended after 20 steps")
		}
		for _, c := range todo.Calls {
			w.send(t, c)
		}
	}
	if _, err := w.batch.Released(); err != nil {
		fmt.Fprintf(&w.out, "error: %v\n", err)
		return
	}
	w.out.WriteString("done\n")
}

// send has a peer answer a call, or the caller wait in vain.
func (w *world) send(t *testing.T, c *Call) {
	m := c.To.(*member)
	kinds := map[wire.Kind]string{
		wire.Take: "takes", wire.Peek: "peeks", wire.Refund: "gives back", wire.Withdraw: "withdraws", wire.Release: "releases",
	}
	outcomes := map[wire.Outcome]string{wire.Decided: "decided", wire.NotOwner: "not the owner", wire.Behind: "behind", wire.NoRight: "no right", wire.Silent: "cannot decide"}
	fmt.Fprintf(&w.out, "%s %s %d", m.id, kinds[c.Items[0].Kind], len(c.Charges))
	if c.Items[0].Via == wire.OnRights {
		w.out.WriteString(" on rights")
	}
	w.out.WriteString(":")
	m.out.Put(&c.Call)
	if m.mute {
		w.now, c.End = c.Patience, Abandoned
		w.out.WriteString(" no answer\n")
		if w.soon != nil {
			w.soon()
			w.soon = nil
		}
		return
	}
	if m.stuck && c.Items[0].Kind != wire.Take {
		w.now, c.End = c.Patience, Left
		w.out.WriteString(" no answer\n")
		return
	}
	b, _, _ := m.out.Next(w.now)
	var f wire.Frame
	if err := f.Read(b, &bucket.RuleReader{}); err != nil {
		t.Fatal(err)
	}
	var r Receiver
	r.Begin(m.cfg, &f, w.now, 0, true)
	for todo := (Todo{}); !todo.Done; w.now = max(w.now, todo.Wait) {
		var part []byte
		r.Decide(m.moment(), nil)
		if part, todo = r.Confirm(m.moment()); part == nil {
			continue
		}
		for _, a := range answersOf(t, part) {
			if fmt.Fprintf(&w.out, " %s", outcomes[a.Outcome]); a.Owner != "" {
				fmt.Fprintf(&w.out, ", %s is", a.Owner)
			}
		}
		if _, err := m.out.Answer(part); err != nil {
			t.Fatal(err)
		}
		for _, c := range todo.Calls {
			w.out.WriteString(" passed on\n  ")
			w.send(t, c)
			fmt.Fprintf(&w.out, "%s:", m.id)
		}
	}
	w.out.WriteString("\n")
}

func answersOf(t rapid.TB, b []byte) (answers []wire.Answer) {
	t.Helper()
	part, err := wire.ReadPart(b)
	for more := true; more && err == nil; {
		var a wire.Answer
		if more, err = part.Next(&a); more {
			answers = append(answers, a)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return answers
}

type overloadOfMembers struct{}

func (overloadOfMembers) Delays(p Peer) bool { return p.(*member).overloaded }
