// Package accuracy has the oracle judge the decisions for a few keys while the cluster runs.
//
// Every node notes what it answered for the sampled keys. One node, the judge, fetches the notes of all members in
// rounds, and tells them the next sample. A sampled key is one bucket: a key under one limit.
//
// A finding must be certain. Admissions that are not known can hide an over-admission, and cannot feign one. Hits
// that were given back can, so whatever may have given hits back ends a key's history.
package accuracy

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
)

// Round is the time between two rounds. A test may shorten it while no Meter runs.
var Round = 2 * time.Second

// Bounds of memory.
const (
	maxKeys    = 32
	pageNotes  = 256 // of a key at a node, in a round
	trackNotes = 512 // of a key at the judge: so many that wait, and so many that were judged
	noteBytes  = 56
	keyBytes   = (pageNotes + 2*trackNotes) * noteBytes
)

// Config is what a Meter is made of.
type Config struct {
	watch.Config
	// Epoch returns a number that changes whenever members or the owners of keys do.
	Epoch func() uint64
	// Offset returns how far the time of a partition that this node owns is from the node's clock, and 0 for others.
	Offset func(partition int) time.Duration
}

// A Meter is safe for concurrent use.
type Meter struct {
	cfg    Config
	asker  *fanout.Asker
	book   book
	ledger *ledger

	judging sync.Mutex
	judge   judge        // guarded by judging
	held    atomic.Int64 // bytes of judge
}

// New returns a Meter, and has it answer other members.
func New(cfg Config) *Meter {
	m := &Meter{cfg: cfg, ledger: newLedger(cfg.Metrics)}
	m.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	m.judge.most = min(max(int(cfg.Memory/keyBytes), 1), maxKeys)
	m.book.sample.Store(&sample{})
	cfg.Members.Handle(notesTopic, m.answerNotes)
	totalsTopic.Handle(cfg.Members, m.answerTotals)
	return m
}

// Run holds rounds until ctx ends, while no member with a lower id does.
func (m *Meter) Run(ctx context.Context) {
	await.Loop(ctx, clock.Beat, Round, func() { m.hold(ctx) })
}

// Bytes returns the memory that is held.
func (m *Meter) Bytes() int64 {
	return m.held.Load() + int64(m.book.sample.Load().keys)*pageNotes*noteBytes
}

// nameOf returns the 64 bits by which a bucket is sampled.
func nameOf(key, limit bucket.Hash) uint64 { return key.Hi ^ limit.Hi }

// rounds returns the length of n rounds in nanoseconds.
func rounds(n int64) int64 { return n * int64(Round) }
