package stats

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	// maxDepartures bounds the departures that a node remembers. The latest stay, and their gaps cover the earlier ones.
	maxDepartures = 64
	// tableInterval is how often a node looks for departures.
	tableInterval = time.Second
	// skewSeconds is how far the clocks of two members may be apart.
	skewSeconds = 1
)

// A departure records that the process of a member has left the table. The member has taken its counts with it, unless it
// returns with its data directory. Times are in seconds since the Unix epoch.
type departure struct {
	Node string `json:"node"`
	Seen int64  `json:"seen"` // when the member was first seen in the table
	Left int64  `json:"left"`
}

// A presence is a process that is in the table.
type presence struct {
	boot ring.Boot
	seen int64
}

var departuresTopic = fanout.NewTopic[*emptypb.Empty, *weirv1.StatsOrigin]("watch.stats.departures")

// readTable records the processes that have left the table since the last call, and returns the members.
func (s *Series) readTable() []ring.Member {
	if s.cfg.Table == nil {
		return nil
	}
	g := &s.gaps
	g.mu.Lock()
	defer g.mu.Unlock()
	members, now := s.cfg.Table(), s.now()
	if len(members) == 0 {
		return nil // the node has no table yet
	}
	for id, p := range g.present {
		if !slices.ContainsFunc(members, func(m ring.Member) bool { return m.ID == id && m.Boot == p.boot }) {
			delete(g.present, id)
			g.departLocked(departure{Node: id, Seen: p.seen, Left: now})
		}
	}
	for _, m := range members {
		if _, known := g.present[m.ID]; !known && m.ID != s.cfg.NodeID {
			g.present[m.ID] = presence{m.Boot, now}
		}
	}
	return members
}

// departLocked records a departure in place of an earlier one of the same member.
func (g *gaps) departLocked(d departure) {
	var kept []departure
	for _, old := range g.departures {
		if old.Node == d.Node {
			d.Seen = min(d.Seen, old.Seen)
		} else if old.Left >= d.Left-int64(watch.Week.Length/time.Second) {
			kept = append(kept, old)
		}
	}
	kept = append(kept, d)
	g.departures = kept[max(len(kept)-maxDepartures, 0):]
	select {
	case g.changed <- struct{}{}:
	default:
	}
}

func (s *Series) answerDepartures(context.Context, *emptypb.Empty) (*weirv1.StatsOrigin, error) {
	s.readTable()
	g := &s.gaps
	g.mu.Lock()
	defer g.mu.Unlock()
	out := &weirv1.StatsOrigin{Began: g.began, InMemory: g.inMemory}
	for _, d := range g.departures {
		out.Departures = append(out.Departures, &weirv1.StatsOrigin_Departure{NodeId: d.Node, Seen: d.Seen, Left: d.Left})
	}
	return out, nil
}

// Departures returns a gap for each node that has taken its counts of a window out of the cluster, or has returned without
// them. since is the latest start within the window of a member that keeps its history in memory only, or nil.
func (s *Series) Departures(ctx context.Context, w watch.Window) (found []*weirv1.StatsGap, since *timestamppb.Timestamp) {
	members := s.readTable()
	answers, _ := watch.Ask(ctx, s.asker, departuresTopic, new(emptypb.Empty)) // an empty message can be encoded
	start := s.now() - int64(w.Length/time.Second)
	began, lostUntil := map[string]int64{}, map[string]int64{}
	for i, a := range answers.Of {
		began[answers.Nodes[i]] = a.GetBegan()
		if a.GetInMemory() && a.GetBegan() > max(start, since.GetSeconds()) {
			since = &timestamppb.Timestamp{Seconds: a.GetBegan()}
		}
	}
	for _, a := range answers.Of {
		for _, d := range a.GetDepartures() {
			if !slices.ContainsFunc(members, func(m ring.Member) bool { return m.ID == d.GetNodeId() }) {
				lostUntil[d.GetNodeId()] = max(lostUntil[d.GetNodeId()], d.GetLeft())
			} else if began[d.GetNodeId()] > d.GetSeen()+skewSeconds {
				lostUntil[d.GetNodeId()] = began[d.GetNodeId()]
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(lostUntil)) {
		if lostUntil[id] >= start {
			found = append(found, &weirv1.StatsGap{NodeId: id, To: &timestamppb.Timestamp{Seconds: lostUntil[id]}})
		}
	}
	return found, since
}
