// Package violations follows episodes of denials.
//
// An episode is a key that a policy denies, or would deny as a shadow, from its first denial until a minute
// passes without one. Each node keeps its own part of an episode: the denials that its clients got. A list
// joins the parts of all members when it is asked for. For streams, one goroutine asks the members for
// changes while there are readers, and writes events to a buffer that the readers share.
package violations

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
)

// quiet is the time without a denial that ends an episode, in nanoseconds.
const quiet = int64(time.Minute)

// The shares of the memory, in hundredths.
const (
	storeShare  = 56
	viewShare   = 22
	eventsShare = 22
)

// A Tracker is safe for concurrent use.
type Tracker struct {
	cfg   watch.Config
	asker *fanout.Asker
	owner func(bucket.Hash) string
	store *store
	feed  *feed

	second atomic.Int64 // that exact counts, since the Unix epoch
	exact  atomic.Int64 // denials in it that were noted although checks were sampled
}

// New returns a Tracker. owner returns the node that owns a key.
func New(cfg watch.Config, owner func(bucket.Hash) string) *Tracker {
	dropped := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "weir_violations_dropped_total", Help: "Violations and events that were evicted to stay within watch_memory.",
	}, []string{"where"})
	if err := cfg.Metrics.Register(dropped); err != nil {
		cfg.Logger.Warn("dropped violations are missing from the metrics", "err", err, condition.UntilRestart)
	}
	t := &Tracker{cfg: cfg, owner: owner}
	t.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	t.store = newStore(cfg.Memory/100*storeShare, dropped.WithLabelValues("open"), dropped.WithLabelValues("ended"))
	t.feed = newFeed(cfg.Memory, dropped.WithLabelValues("stream"), dropped.WithLabelValues("reader"))
	cfg.Members.Handle(topicNewest, t.answerNewest)
	cfg.Members.Handle(topicParts, t.answerParts)
	cfg.Members.Handle(topicChanges, t.answerChanges)
	return t
}

// Run feeds the streams and frees old episodes until ctx ends. Then the streams end too.
func (t *Tracker) Run(ctx context.Context) {
	defer t.feed.stop()
	tidy := time.NewTicker(time.Minute)
	defer tidy.Stop()
	var again <-chan time.Time // nil while nobody reads
	for {
		select {
		case <-ctx.Done():
			return
		case <-tidy.C:
			t.store.expire(t.cfg.Clock.Now())
			continue
		case <-t.feed.wake:
		case <-again:
		}
		if again = time.After(pollEvery); !t.poll(ctx) {
			again = nil
		}
	}
}

// Bytes returns the memory that is held.
func (t *Tracker) Bytes() int64 { return t.store.bytes() + t.feed.bytes() }

// Forget erases the entries of this node that have a label, in some domains or with nil in all.
// Events that wait for readers are erased too, but not counted.
func (t *Tracker) Forget(domains []string, attribute, label string) (erased int) {
	f := &filter{Domains: domains, Labels: []pair{{Name: attribute, Label: label}}}
	erased = t.store.erase(func(p *part) bool { return f.matches(p.text) })
	t.feed.forget(f)
	return erased
}
