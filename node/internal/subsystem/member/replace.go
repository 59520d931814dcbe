package member

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/membership/roster"
	"github.com/weir-io/weir/internal/storage/statefile"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	rosterEvery   = time.Second
	rosterTimeout = time.Second // for the members to answer
)

var (
	putRosterTopic = fanout.NewTopic[*weirv1.Roster, *emptypb.Empty]("roster.put")
	getRosterTopic = fanout.NewTopic[*emptypb.Empty, *weirv1.Roster]("roster.get")
)

// A replacer steps this node's roster. At the leader it sends the roster to all members, and then tells the cluster which
// of them are replaced.
type replacer struct {
	member *Member
	asker  *fanout.Asker
	file   *statefile.File
	// Only step uses these two. toldEmpty is the list of members that has last received a roster without absences.
	toldEmpty ring.Epoch
	hasFile   bool

	mu     sync.Mutex // guards the rest
	roster roster.Roster
	// current is set once the roster was compared with those of other nodes. The saved one may be outdated.
	current bool
	due     []string
}

// open reads the saved roster, and answers other members from now on.
func (r *replacer) open(m *Member) {
	r.member, r.asker, r.file = m, fanout.NewAsker(m.Cluster, m.cfg.Log), m.cfg.Dir.File("replaced", format.Replaced)
	r.file.Load(func(content []byte) error {
		var saved weirv1.Roster
		if err := proto.Unmarshal(content, &saved); err != nil {
			return err
		}
		r.hasFile = true
		r.roster.Restore(m.cfg.Clock.Now(), rosterFromProto(&saved).Absences)
		return nil
	})
	putRosterTopic.Handle(m.Cluster, func(_ context.Context, in *weirv1.Roster) (*emptypb.Empty, error) {
		if !m.Store.Leading() {
			r.adopt(in)
		}
		return &emptypb.Empty{}, nil
	})
	getRosterTopic.Handle(m.Cluster, func(context.Context, *emptypb.Empty) (*weirv1.Roster, error) {
		state, _ := r.state()
		return rosterToProto(state), nil
	})
}

func (r *replacer) adopt(in *weirv1.Roster) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.roster.State, r.current = rosterFromProto(in), true
}

func (r *replacer) state() (_ roster.State, current bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return roster.State{Absences: slices.Clone(r.roster.Absences), Newcomers: slices.Clone(r.roster.Newcomers)}, r.current
}

func (r *replacer) step(ctx context.Context) {
	m := r.member
	table, leads := m.Cluster.Table(), m.Store.Leading()
	servers, err := m.Store.Servers()
	if self := table.Find(m.Self.ID); err != nil || self < 0 || table.Members[self].Boot != m.Self.Boot {
		return // the log may still be replayed
	}
	if _, current := r.state(); leads && !current {
		r.fetch(ctx)
	}
	answers := func(id string) bool { _, ok := m.Cluster.Answers(id); return ok }
	r.mu.Lock()
	r.roster.Step(m.cfg.Clock.Now(), roster.View{Table: table, Servers: servers, Answers: answers, Expected: *m.expected.Load()})
	r.mu.Unlock()

	var due []string
	if leads {
		due = r.send(ctx, table.MembersEpoch)
	} else {
		r.toldEmpty = 0
	}
	r.mu.Lock()
	r.due = due
	r.mu.Unlock()
	m.Cluster.Copies().SetReplaced(m.Replaced())
	r.save()
}

// fetch takes the roster that reaches back farthest. A node does so if it leads before any leader has sent it one.
func (r *replacer) fetch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rosterTimeout)
	defer cancel()
	answers, _ := getRosterTopic.Gather(ctx, r.asker, &emptypb.Empty{}) // an empty message can be encoded
	best := answers.Of[r.member.Self.ID]
	for _, other := range answers.Of {
		theirs, ours := other.GetAbsences(), best.GetAbsences()
		if len(theirs) > 0 && (len(ours) == 0 || theirs[0].GetSinceNanos() < ours[0].GetSinceNanos()) {
			best = other
		}
	}
	r.adopt(best)
}

// send gives the roster to all members, and returns the nodes that may leave the table.
func (r *replacer) send(ctx context.Context, members ring.Epoch) (due []string) {
	state, _ := r.state()
	if len(state.Absences) == 0 && r.toldEmpty == members {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rosterTimeout)
	defer cancel()
	answers, err := putRosterTopic.Gather(ctx, r.asker, rosterToProto(state))
	r.toldEmpty = 0
	if len(state.Absences) == 0 && len(answers.Silent) == 0 {
		r.toldEmpty = members
	}
	if err != nil {
		return nil
	}
	for _, a := range state.Absences {
		if a.Due(r.member.cfg.Clock.Now()) {
			due = append(due, a.ID)
		}
	}
	return due
}

// save writes the replaced nodes to the data directory, since the table does not tell of them after a stop of all nodes.
func (r *replacer) save() {
	state, _ := r.state()
	replaced := slices.DeleteFunc(state.Absences, func(a roster.Absence) bool { return !a.Replaced() })
	r.hasFile = r.hasFile || len(replaced) > 0
	content, err := proto.Marshal(rosterToProto(roster.State{Absences: replaced}))
	if err == nil && r.hasFile {
		r.file.Save(content)
	}
}

// withSuccessor returns the absent nodes that were replaced, or are about to be.
func (r *replacer) withSuccessor() []roster.Absence {
	state, current := r.state()
	return slices.DeleteFunc(state.Absences, func(a roster.Absence) bool { return !current || a.Successor == "" })
}

// Due returns the ids of the nodes that this node, as the leader, keeps out of the table while they do not answer.
func (r *replacer) Due() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.due
}

// Forget gives up a node that an operator has removed.
func (r *replacer) Forget(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.roster.Forget(id)
}

// Replaced returns the ids of the absent nodes that have a successor, whether or not the table still lists them. They may
// return with hits and copies.
func (m *Member) Replaced() (ids []string) {
	for _, a := range m.replacer.withSuccessor() {
		ids = append(ids, a.ID)
	}
	return ids
}

func rosterToProto(s roster.State) *weirv1.Roster {
	out := &weirv1.Roster{}
	for _, a := range s.Absences {
		out.Absences = append(out.Absences,
			&weirv1.Roster_Absence{NodeId: a.ID, SinceNanos: a.Since, Successor: a.Successor, UntilNanos: a.Until})
	}
	for _, n := range s.Newcomers {
		out.Newcomers = append(out.Newcomers, &weirv1.Roster_Newcomer{NodeId: n.ID, JoinedNanos: n.Joined})
	}
	return out
}

func rosterFromProto(in *weirv1.Roster) (s roster.State) {
	for _, a := range in.GetAbsences() {
		s.Absences = append(s.Absences,
			roster.Absence{ID: a.GetNodeId(), Since: a.GetSinceNanos(), Successor: a.GetSuccessor(), Until: a.GetUntilNanos()})
	}
	for _, n := range in.GetNewcomers() {
		s.Newcomers = append(s.Newcomers, roster.Newcomer{ID: n.GetNodeId(), Joined: n.GetJoinedNanos()})
	}
	return s
}
