// Package checkpoint writes what prepaid balances have spent to the replicated log: see docs/adr/0065.
//
// The leader asks all members for the balances that differ from their last checkpoints, and appends the answers as one
// entry. A round that fails is not repeated, because the next one finds the same differences.
package checkpoint

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	// every is the pause between two rounds.
	every = 2 * time.Second
	// roundTime bounds a round's call to the owners, and also its write to the log.
	roundTime = 2 * time.Second
	// maxEntries is the most balances of one round. Each takes about 26 bytes, and the log keeps about 1,600 rounds.
	maxEntries = 2000
)

var topic = fanout.NewTopic[*weirv1.CheckpointQuery, *weirv1.Checkpoint]("balances.checkpoint")

// Members carries questions between the nodes of the cluster.
type Members interface {
	fanout.Mux
	fanout.Gatherer
}

// Config is what a Writer is made of.
type Config struct {
	Store   *policystore.Store
	Buckets *bucket.Store
	Members Members
	Clock   clock.Clock
	Logger  *slog.Logger
}

// A Writer is one node's part in writing checkpoints. It is safe for concurrent use.
type Writer struct {
	cfg   Config
	asker *fanout.Asker

	mu sync.Mutex
	// next is the partition with which the next answer begins, so that all get their turn. mu guards it.
	next int
}

// New returns a Writer that answers the leader's questions, and lets the buckets use the checkpoints of the log.
func New(cfg Config) *Writer {
	w := &Writer{cfg: cfg, asker: fanout.NewAsker(cfg.Members, cfg.Logger)}
	cfg.Buckets.SetCheckpoints(w.newest)
	topic.Handle(cfg.Members, w.answer)
	return w
}

func (w *Writer) newest() *spending.Table { return w.cfg.Store.State().Spending }

// Run writes checkpoints whenever this node leads, until ctx ends.
func (w *Writer) Run(ctx context.Context) {
	await.Loop(ctx, time.After, every, func() {
		if !w.cfg.Store.Leading() || !slices.ContainsFunc(w.cfg.Store.Policies().Policies, hasBalance) {
			return
		}
		if err := w.round(ctx); err != nil && ctx.Err() == nil {
			w.cfg.Logger.Warn("a checkpoint of prepaid balances was not written, and is tried again", "err", err,
				condition.Repeats, condition.Alert("NoLeader"))
		}
	})
}

func hasBalance(p *policy.CompiledPolicy) bool {
	return slices.ContainsFunc(p.Limits, func(l policy.CompiledLimit) bool { return l.Rule.Limit.IsBalance() })
}

// round appends the answers of the members to the log, unless no balance has changed.
func (w *Writer) round(ctx context.Context) error {
	asking, cancel := context.WithTimeout(ctx, roundTime)
	defer cancel()
	each := max(maxEntries/max(len(w.cfg.Store.Table().Members), 1), 1)
	answers, err := topic.Gather(asking, w.asker, &weirv1.CheckpointQuery{MaxEntries: uint32(each)})
	if err != nil {
		return err
	}
	all := new(weirv1.Checkpoint)
	for _, id := range answers.Nodes() {
		all.Entries = append(all.Entries, answers.Of[id].GetEntries()...)
	}
	if len(all.Entries) == 0 {
		return nil
	}
	writing, cancel := context.WithTimeout(ctx, roundTime)
	defer cancel()
	return w.cfg.Store.Checkpoint(writing, all)
}

// answer returns the balances of this node's partitions that differ from their checkpoints, as many as are asked for.
func (w *Writer) answer(_ context.Context, in *weirv1.CheckpointQuery) (*weirv1.Checkpoint, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var entries []spending.Entry
	most, known := int(min(in.GetMaxEntries(), maxEntries)), w.newest()
	for range bucket.Partitions {
		changed := w.cfg.Buckets.Checkpoint(w.cfg.Clock.Now(), w.next, known)
		if len(entries) > 0 && len(entries)+len(changed) > most {
			break // the next answer begins with this partition, so its last buckets are not left out each time
		}
		entries, w.next = append(entries, changed...), (w.next+1)%bucket.Partitions
	}
	return &weirv1.Checkpoint{Entries: spending.Append(nil, entries)}, nil
}
