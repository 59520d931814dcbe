// Package incidents finds attacks in the checks of a cluster, and answers them.
//
// Each node keeps a sample of its checks. Once a round the leader gathers the samples, feeds a detector for each
// domain, starts and ends the emergencies that answer its alarms, and hands the incidents and the detectors'
// baselines to all members. So any node lists incidents, and the next leader goes on with them. All of that is in
// memory only. The emergencies are in the replicated log, and end by themselves.
package incidents

import (
	"context"
	"sync"

	"github.com/weir-io/weir/broadcast"
	"github.com/weir-io/weir/internal/audit"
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
}

// Config is what a Tracker is made of.
type Config struct {
	watch.Config
	Store    Store
	Recorder *audit.Recorder
}

// A Tracker is one node's part in finding attacks. It is safe for concurrent use, and its methods return
// errors of type *limiter.Error.
type Tracker struct {
	cfg  Config
	news broadcast.Broadcast // of board and stopped

	mu      sync.Mutex // guards the rest
	board   *board     // the newest that this node has made or was handed; never nil
	streams int
	stopped bool
}

// New returns a Tracker, and has it answer other members.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, board: &board{}}
}
