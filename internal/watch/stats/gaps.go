package stats

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// maxGaps bounds the gaps of one node. Beyond it, the two oldest become one.
const maxGaps = 8

// gapsTopic asks a member for the gaps in its counts. Only that field of the response is set.
var gapsTopic = fanout.NewTopic[*weirv1.GetStatsRequest, *weirv1.GetStatsResponse]("watch.stats.gaps")

// A gap is a span of which a crash has lost the counts: from the last save to the next start, in seconds since the Unix epoch.
type gap struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// savedGaps is the content of the file of gaps.
type savedGaps struct {
	// Saved is the time until which the history on disk is complete. It is 0 after an orderly stop.
	Saved int64 `json:"saved"`
	Gaps  []gap `json:"gaps"` // the oldest first
	// Began is when the history began. It is 0 if an earlier release began it.
	Began      int64       `json:"began,omitempty"`
	Departures []departure `json:"departures,omitempty"`
}

// gaps keeps the gaps of this node. They have a file of their own, so earlier releases can still read the history.
type gaps struct {
	file    *statefile.File
	changed chan struct{} // tells the goroutine of the file that there is a new departure

	mu         sync.Mutex  // guards the rest
	all        []gap       // never changed in place
	departures []departure // likewise; the oldest first
	present    map[string]presence
	began      int64 // as in savedGaps
	inMemory   bool  // the history has no file, or its file was not read
}

// load reads the gaps, adds one if the last process has crashed, and records that this one runs. lost says that the saved
// history was damaged.
func (g *gaps) load(now int64, lost bool) {
	last := savedGaps{Began: now}
	g.file.Load(func(content []byte) error {
		last.Began = 0
		return json.Unmarshal(content, &last)
	})
	oldest := now - int64(watch.Week.Length/time.Second)
	all := slices.DeleteFunc(last.Gaps, func(old gap) bool { return old.To < oldest })
	if lost {
		all = []gap{{From: oldest, To: now}}
	} else if last.Saved != 0 {
		all = append(all, gap{From: min(last.Saved, now), To: now})
	}
	for len(all) > maxGaps {
		all[1].From = all[0].From
		all = all[1:]
	}
	g.mu.Lock()
	g.all, g.began, g.inMemory = all, last.Began, false
	sinceStart := g.departures
	g.departures = last.Departures
	for _, d := range sinceStart {
		g.departLocked(d)
	}
	g.mu.Unlock()
	g.save(now)
}

func (g *gaps) list() []gap {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.all
}

// save records the time until which the history is saved, or 0 if it is saved for good.
func (g *gaps) save(until int64) {
	g.mu.Lock()
	saved := savedGaps{Saved: until, Gaps: g.all, Began: g.began, Departures: g.departures}
	g.mu.Unlock()
	content, _ := json.Marshal(saved) // it has only numbers and strings
	g.file.Save(content)
}

func (s *Series) answerGaps(context.Context, *weirv1.GetStatsRequest) (*weirv1.GetStatsResponse, error) {
	out := &weirv1.GetStatsResponse{}
	for _, g := range s.gaps.list() {
		from, to := &timestamppb.Timestamp{Seconds: g.From}, &timestamppb.Timestamp{Seconds: g.To}
		out.Gaps = append(out.Gaps, &weirv1.StatsGap{NodeId: s.cfg.NodeID, From: from, To: to})
	}
	return out, nil
}

// Crashes returns the spans within a window of which members have lost their counts in a crash.
func (s *Series) Crashes(ctx context.Context, w watch.Window) (found []*weirv1.StatsGap) {
	answers, _ := watch.Ask(ctx, s.asker, gapsTopic, &weirv1.GetStatsRequest{}) // an empty message can be encoded
	start := s.now() - int64(w.Length/time.Second)
	for _, answer := range answers.Of {
		found = append(found, answer.GetGaps()...)
	}
	return slices.DeleteFunc(found, func(g *weirv1.StatsGap) bool { return g.GetTo().GetSeconds() < start })
}
