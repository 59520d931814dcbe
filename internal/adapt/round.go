package adapt

import (
	"context"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/policy"
)

// The two questions of a round.
var (
	topicCollect = fanout.LegacyTopic("adapt.collect", fanout.Empty(), fanout.JSON[tally]())
	topicPublish = fanout.LegacyTopic("adapt.publish", fanout.JSON[board](), fanout.Empty())
)

// askTimeout bounds each question, so that a slow node does not delay the next round.
const askTimeout = loop.Interval * 2 / 5

// leaderPatience is how many ticks a node keeps its factors without a leader. An election
// usually takes less.
const leaderPatience = 3

// A tally is what one node contributes to a round.
type tally struct {
	Heard map[bucket.Signal]loop.Figures `json:"heard,omitempty"`
	CPU   float64                        `json:"cpu"`
	Board board                          `json:"board"`
}

// Run leads a round each second while this node is the leader, and relaxes the factors while
// there is none. It returns when ctx ends. It sends nothing if no policy adapts.
func (r *Regulator) Run(ctx context.Context) {
	timer := time.NewTimer(loop.Interval)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		timer.Reset(loop.Interval) // a ticker would follow a late step with an early one
		if signals := r.cfg.Signals(); len(signals) > 0 && r.cfg.Leading() {
			r.lead(ctx, signals)
		}
		r.tick()
	}
}

// tick drops reports that no leader has collected, and relaxes factors that none has renewed.
func (r *Regulator) tick() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.heard) > 0 {
		r.age++
	}
	if r.age > leaderPatience {
		r.heard, r.age = map[bucket.Signal]loop.Figures{}, 0
	}
	if r.unled++; r.unled <= leaderPatience || len(r.board.Loops) == 0 {
		return
	}
	next := board{Round: r.board.Round, Loops: map[bucket.Signal]loop.State{}}
	for id, s := range r.board.Loops {
		if s = s.Relax(); s != loop.Rest() {
			next.Loops[id] = s
		}
	}
	r.setLocked(next)
}

// lead runs one round.
func (r *Regulator) lead(ctx context.Context, signals []policy.Signal) {
	sum := r.collect(ctx)
	next := board{Round: sum.Board.Round + 1, Loops: map[bucket.Signal]loop.State{}}
	for _, s := range signals {
		figures, was := sum.Heard[s.ID], sum.Board.state(s.ID)
		if s.Settings.Signal == loop.CPUSignal {
			figures = loop.Figures{CPU: sum.CPU}
		}
		is := was.Step(s.Settings, figures)
		if is != loop.Rest() {
			next.Loops[s.ID] = is
		}
		if is.Condition(s.Settings) == loop.AtMin && was.Condition(s.Settings) != loop.AtMin {
			r.cfg.Logger.WarnContext(ctx, "adaptive limit is at its minimum and still misses its target",
				"domain", s.Domain, "signal", s.Settings.Signal, "factor", is.Factor,
				condition.While(func() bool { return r.atMinimum(s) }))
		}
	}
	gather(ctx, r, topicPublish, next)
}

// atMinimum reports whether this node leads, and the factor of a signal is at its minimum.
func (r *Regulator) atMinimum(s policy.Signal) bool {
	if !r.cfg.Leading() || len(r.cfg.Signals()) == 0 {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.board.state(s.ID).Condition(s.Settings) == loop.AtMin
}

// collect returns the figures of all nodes that answer, and the newest of their boards.
func (r *Regulator) collect(ctx context.Context) tally {
	r.mu.Lock()
	sum := tally{Heard: map[bucket.Signal]loop.Figures{}, Board: r.board}
	r.mu.Unlock()
	for _, t := range gather(ctx, r, topicCollect, fanout.None{}) {
		for id, f := range t.Heard {
			sum.Heard[id] = sum.Heard[id].Join(f)
		}
		sum.CPU = max(sum.CPU, t.CPU)
		if t.Board.Round > sum.Board.Round {
			sum.Board = t.Board
		}
	}
	return sum
}

// gather returns the answers that arrive in time. A node that misses a round takes part in the next.
func gather[Q, A any](ctx context.Context, r *Regulator, topic fanout.Topic[Q, A], question Q) map[string]A {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, err := topic.Gather(ctx, r.asker, question)
	if err != nil {
		r.cfg.Logger.ErrorContext(ctx, "cannot encode adaptive factors", "err", err, condition.Repeats)
	}
	for node, err := range answers.Silent {
		r.cfg.Logger.DebugContext(ctx, "peer missed a round of adaptive limits", "peer", node, "err", err)
	}
	return answers.Of
}

func (r *Regulator) answerCollect(context.Context, fanout.None) (tally, error) {
	r.mu.Lock()
	t := tally{Heard: r.heard, CPU: r.cfg.CPU(), Board: r.board}
	r.heard, r.age = map[bucket.Signal]loop.Figures{}, 0
	r.mu.Unlock()
	return t, nil
}

// answerPublish puts a board in force, unless a later one has overtaken it.
func (r *Regulator) answerPublish(_ context.Context, b board) (fanout.None, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b.Round > r.board.Round {
		r.unled = 0
		r.setLocked(b)
	}
	return fanout.None{}, nil
}
