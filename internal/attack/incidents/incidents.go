// Package incidents finds attacks in the checks of a cluster, and answers them.
//
// Each node keeps a sample of its checks. Once a round the leader gathers the samples, feeds a detector for each
// domain, starts and ends the emergencies that answer its alarms, and hands the incidents and the detectors'
// baselines to all members. So any node lists incidents, and the next leader goes on with them. Each member also
// keeps them in its data directory. The emergencies are in the replicated log, and end by themselves.
package incidents

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/policystore/state"
)

// A Store is the replicated log of policies.
type Store interface {
	Leader() (id, addr string)
	Leading() bool
	Term() uint64
	State() *state.State
	Apply(ctx context.Context, change state.Change) (state.Result, error)
	Follow(ctx context.Context, version bucket.PolicyVersion) error
}

// Config is what a Tracker is made of.
type Config struct {
	watch.Config
	Store    Store
	Dir      statefile.Dir
	Recorder *audit.Recorder
	Detector func(detect.Config) Detector // nil = detect.New
}

// A driver is a clock that calls the rounds itself, as that of package incidentstest does.
type driver interface {
	Drive(round func(context.Context))
}

// The bounds of Config.Memory. Detectors get half of it, and saved baselines and samples an eighth each.
const minMemory, maxMemory = 16 << 20, 64 << 20

// Memory returns the most bytes that a Tracker holds if its Config asks for some.
func Memory(asked int64) int64 { return min(max(asked, minMemory), maxMemory) }

// A Tracker is one node's part in finding attacks. It is safe for concurrent use, and its methods return
// errors of type *limiter.Error.
type Tracker struct {
	cfg     Config
	asker   *fanout.Asker
	sampler *sampler
	metrics metrics
	news    broadcast.Broadcast // of board and stopped
	stuck   atomic.Int32        // calls of detectors that are overdue
	warned  atomic.Int64        // when a domain without room was last logged

	file    *statefile.File
	storing sync.Mutex // keeps an older state from overwriting a newer one

	turn  chan struct{} // holds an element while judge is in use
	judge *judge        // nil unless this node leads

	mu        sync.Mutex        // guards the rest
	board     *board            // the newest that this node has made or was handed; never nil
	saves     map[string][]byte // what the detector of each domain has saved
	forgotten []erasure         // that the judge has yet to carry out
	streams   int
	stopped   bool
}

// New returns a Tracker, and has it answer other members.
func New(cfg Config) *Tracker {
	cfg.Memory = Memory(cfg.Memory)
	if cfg.Detector == nil {
		cfg.Detector = func(c detect.Config) Detector { return detect.New(c) }
	}
	t := &Tracker{cfg: cfg, board: &board{}, saves: map[string][]byte{}, turn: make(chan struct{}, 1)}
	t.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	t.sampler = newSampler(int(cfg.Memory / 128 * 7))
	t.file = cfg.Dir.File(fileName, fileVersion)
	t.file.Load(t.load)
	t.register()
	cfg.Members.Handle(sampleTopic, t.answerSample)
	cfg.Members.Handle(boardTopic, t.answerBoard)
	cfg.Members.Handle(handTopic, t.takeBoard)
	cfg.Members.Handle(saveTopic, t.takeSave)
	cfg.Members.Handle(savedTopic, t.answerSave)
	cfg.Members.Handle(orderTopic, t.answerOrder)
	if d, ok := cfg.Clock.(driver); ok {
		d.Drive(t.Round)
	}
	return t
}

// Run calls [Tracker.Round] once a round until ctx ends. Then the streams end too. It writes the state file once a
// minute, and at its end.
func (t *Tracker) Run(ctx context.Context) {
	defer t.store()
	_, driven := t.cfg.Clock.(driver)
	for rounds := 1; ; rounds++ {
		select {
		case <-clock.Beat(detect.Round):
			if !driven {
				t.Round(ctx)
			}
			if rounds%int(saveEvery/detect.Round) == 0 {
				t.store()
			}
		case <-ctx.Done():
			t.mu.Lock()
			defer t.mu.Unlock()
			t.stopped = true
			t.news.Send()
			return
		}
	}
}
