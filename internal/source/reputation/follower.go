package reputation

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/weir-io/weir/clock"
	"github.com/weir-io/weir/policy/records"
	"github.com/weir-io/weir/policystore"
)

const (
	lookEvery    = time.Second      // for the lead, and for feeds that are due
	firstRetry   = time.Minute      // doubles with each failure, up to a feed's every
	writeTimeout = 30 * time.Second // for each part of a change
)

// A Store is the replicated log, as [policystore.Store] is.
type Store interface {
	Leading() bool
	Records() *records.Table
	Apply(context.Context, policystore.Change) (policystore.Result, error)
}

// Config configures a [Follower]. All fields but RootCAs are required.
type Config struct {
	Feeds []Feed
	// Seeded reports whether the cluster has taken or refused its seed. An earlier write would make it refuse.
	Seeded func() bool
	Clock  clock.Clock
	Logger *slog.Logger

	RootCAs *x509.CertPool // verify the servers of feeds; nil = those of the system
}

// A Follower keeps the lists of feeds up to date while its node leads.
type Follower struct {
	cfg    Config
	client *http.Client

	mu     sync.Mutex
	states []state // by feed; only Run writes them, and holds mu for it
}

// state is what a node knows of a feed. All but failures is forgotten when it stops leading.
type state struct {
	due       time.Time
	retry     time.Duration // the last wait after a failure; 0 after a good read
	confirmed time.Time     // the last good read, as far as is known; zero before the first try
	entries   int
	failures  int
}

// New returns a Follower, which does nothing before [Follower.Run].
func New(cfg Config) *Follower {
	client := newClient()
	client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: cfg.RootCAs, MinVersion: tls.VersionTLS12}
	return &Follower{cfg: cfg, client: client, states: make([]state, len(cfg.Feeds))}
}

// Run follows the feeds until ctx ends. It reads one at a time, which bounds the memory.
func (f *Follower) Run(ctx context.Context, store Store) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-clock.Beat(lookEvery):
			f.round(ctx, store)
		}
	}
}

func (f *Follower) now() time.Time { return time.Unix(0, f.cfg.Clock.Now()) }

// round tries the feeds that are due.
func (f *Follower) round(ctx context.Context, store Store) {
	for i, s := range f.states {
		switch {
		case ctx.Err() != nil:
			return
		case !store.Leading() || !f.cfg.Seeded():
			s = state{failures: s.failures}
		case !f.now().Before(s.due):
			f.try(ctx, store, &f.cfg.Feeds[i], &s)
		}
		f.mu.Lock()
		f.states[i] = s
		f.mu.Unlock()
	}
}

// try updates the list of a feed, and notes the outcome in s and in the log.
func (f *Follower) try(ctx context.Context, store Store, feed *Feed, s *state) {
	d, err := f.update(ctx, store, feed)
	if ctx.Err() != nil || errors.Is(err, errNotLeading) {
		return
	}
	now := f.now()
	h := feed.holdingOf(listOf(store, feed), now)
	s.entries = h.inForce
	log := f.cfg.Logger.With("domain", feed.domain, "list", feed.list, "entries", s.entries)
	if err == nil {
		if len(d.changes) > 0 || s.retry > 0 {
			log.Info("list updated from its feed", "written", d.written, "removed", d.removed)
		}
		s.confirmed, s.retry, s.due = now, 0, now.Add(feed.every)
		return
	}
	s.failures++
	s.retry = min(max(2*s.retry, firstRetry), feed.every)
	s.confirmed, s.due = cmp.Or(s.confirmed, h.renewed, now), now.Add(s.retry)
	if len(h.own) > 0 && h.inForce == 0 {
		log.Error("feed failed, and its entries have passed max_age", "err", err, "retry", s.retry)
	} else {
		log.Warn("feed failed; its list keeps its entries", "err", err, "retry", s.retry)
	}
}

var errNotLeading = errors.New("the node does not lead any more")

// update reads a feed, and writes what has changed.
func (f *Follower) update(ctx context.Context, store Store, feed *Feed) (d delta, _ error) {
	text, err := feed.fetch(ctx, f.client)
	if err != nil {
		return d, err
	}
	read, err := parse(text)
	if err != nil {
		return d, err
	}
	if d, err = feed.deltaOf(listOf(store, feed), read, f.now()); err != nil {
		return d, err
	}
	origin := policystore.Origin{Actor: feed.mark(), Reason: fmt.Sprintf("the source has %d entries", len(read))}
	for i := range d.changes {
		if !store.Leading() { // Apply would pass the change on to a leader that reads for itself
			return d, errNotLeading
		}
		part, cancel := context.WithTimeout(ctx, writeTimeout)
		_, err := store.Apply(part, policystore.Change{Origin: origin, Records: d.changes[i : i+1]})
		cancel()
		if err != nil {
			return d, fmt.Errorf("write part %d of %d: %w", i+1, len(d.changes), err)
		}
	}
	return d, nil
}

// listOf returns the list of a feed, or one without an attribute if there is none.
func listOf(store Store, feed *Feed) *records.List {
	return cmp.Or(store.Records().GetList(feed.domain, feed.list), &records.List{})
}
