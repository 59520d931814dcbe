package adapt

import (
	"context"
	"log/slog"
	"math"
	"sync"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/policy"
)

// A Cluster carries a question to all nodes, this one included, and their answers back.
type Cluster interface {
	Handle(topic string, h func(ctx context.Context, question []byte) (answer []byte, err error))
	Gather(ctx context.Context, topic string, question []byte) (answers map[string][]byte, failed map[string]error)
}

// Config is what a Regulator is made of. All fields are required.
type Config struct {
	Cluster Cluster
	Leading func() bool            // reports whether this node is the leader
	Signals func() []policy.Signal // returns the signals that policies follow, by domain and name
	// Apply receives the factors whenever they change, and may keep the map. It must not block.
	Apply func(map[bucket.Signal]bucket.Factor)
	// CPU returns the fraction of its processors that the node has used since the last call:
	// see [CPUMeter]. Calls do not overlap.
	CPU    func() float64
	Logger *slog.Logger
}

// A Regulator is one node's part in adapting limits.
type Regulator struct {
	cfg   Config
	asker *fanout.Asker

	mu    sync.Mutex
	heard map[bucket.Signal]loop.Figures // guarded by mu: since the leader last collected
	age   int                            // guarded by mu: ticks for which heard has not been empty
	board board                          // guarded by mu: in force on this node
	unled int                            // guarded by mu: ticks since a leader last published
}

// A board is the result of a round. Its map is replaced, never changed.
type board struct {
	Round uint64                       `json:"round"`
	Loops map[bucket.Signal]loop.State `json:"loops,omitempty"` // without those at rest
}

func (b board) state(id bucket.Signal) loop.State {
	if s, ok := b.Loops[id]; ok {
		return s
	}
	return loop.Rest()
}

// New returns a Regulator that answers the leader from now on.
func New(cfg Config) *Regulator {
	r := &Regulator{cfg: cfg, heard: map[bucket.Signal]loop.Figures{}}
	r.asker = fanout.NewAsker(cfg.Cluster, cfg.Logger)
	topicCollect.Handle(cfg.Cluster, r.answerCollect)
	topicPublish.Handle(cfg.Cluster, r.answerPublish)
	return r
}

// Hear adds a report to the next round and returns the factor of its signal. If no policy
// follows the signal, the report is dropped and ok is false. The caller has checked the figures.
func (r *Regulator) Hear(domain, signal string, f loop.Figures) (factor float64, ok bool) {
	s, ok := policy.FindSignal(r.cfg.Signals(), domain, signal)
	if !ok {
		return 0, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.heard[s.ID] = r.heard[s.ID].Join(f)
	return r.board.state(s.ID).Factor, true
}

// A Status is a signal and the state of its loop.
type Status struct {
	policy.Signal
	State loop.State
}

// Factors returns the status of every signal on this node, and the number of the latest round
// that the node has heard of.
func (r *Regulator) Factors() (all []Status, round uint64) {
	r.mu.Lock()
	b := r.board
	r.mu.Unlock()
	for _, s := range r.cfg.Signals() {
		all = append(all, Status{s, b.state(s.ID)})
	}
	return all, b.Round
}

// setLocked puts a board in force.
func (r *Regulator) setLocked(b board) {
	r.board = b
	factors := make(map[bucket.Signal]bucket.Factor, len(b.Loops))
	for id, s := range b.Loops {
		thousandths := math.Round(s.Factor * float64(bucket.Unscaled))
		factors[id] = bucket.Factor(min(max(thousandths, 1), float64(bucket.MaxFactor)))
	}
	r.cfg.Apply(factors)
}
