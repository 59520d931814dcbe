package reputation

import (
	"bytes"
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

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/base/retryafter"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/source/listedit"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	lookEvery    = time.Second      // for the lead, and for feeds that are due
	firstRetry   = time.Minute      // doubles with each failure, up to a feed's every
	refusedRetry = time.Hour        // replaces firstRetry if the server has refused the request, or weir the list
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
	Feeds   []Feed
	Members Members
	Dir     statefile.Dir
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
	asker  *fanout.Asker
	file   *statefile.File
	slots  chan struct{} // bounds the large downloads
	tries  sync.WaitGroup
	shared time.Time // when this leader last exchanged polls with the members; only Run uses it

	writing sync.Mutex // is held to parse a source and write its list, which bounds the memory
	saving  sync.Mutex // keeps an older copy of the polls from replacing a newer one

	mu      sync.Mutex        // guards the rest, and the states
	states  map[string]*state // by the key of the feed
	leading bool
}

// state is what a node knows of a feed.
type state struct {
	feed     Feed             // only every changes
	poll     *weirv1.FeedPoll // nil before the first try; it is replaced and never modified
	busy     bool
	failures int
}

// New returns a Follower, and has it answer other members. It reads no feed before [Follower.Run].
func New(cfg Config) *Follower {
	f := &Follower{cfg: cfg, client: newClient(), slots: make(chan struct{}, maxLarge)}
	f.client.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: cfg.RootCAs, MinVersion: tls.VersionTLS12}
	f.asker, f.file = fanout.NewAsker(cfg.Members, cfg.Logger), cfg.Dir.File("feeds", format.Feeds)
	f.SetFeeds(cfg.Feeds)
	f.file.Load(f.restore)
	pollsTopic.Handle(cfg.Members, f.answer)
	return f
}

// SetFeeds replaces the feeds. Those with unchanged settings keep their schedule.
func (f *Follower) SetFeeds(feeds []Feed) {
	f.mu.Lock()
	defer f.mu.Unlock()
	condition.End(f.cfg.Logger, f)
	states := map[string]*state{}
	for _, feed := range feeds {
		s := cmp.Or(f.states[feed.key()], &state{})
		s.feed, states[feed.key()] = feed, s
		if problem := listedit.UnknownBot(feed.list); problem != "" {
			f.cfg.Logger.Warn("a feed is named after an unknown bot", "list", feed.list, "problem", problem, condition.Until(f))
		}
	}
	f.states = states
}

// Run follows the feeds until ctx ends. Each read has its own goroutine, so a slow server delays no other feed.
func (f *Follower) Run(ctx context.Context, store Store) {
	defer f.tries.Wait()
	await.Loop(ctx, clock.Beat, lookEvery, func() { f.round(ctx, store) })
}

func (f *Follower) now() time.Time { return time.Unix(0, f.cfg.Clock.Now()) }

// round starts to read the feeds that are due.
func (f *Follower) round(ctx context.Context, store Store) {
	leading := store.Leading() && f.cfg.Seeded()
	if !leading {
		f.shared = time.Time{}
	} else if f.now().Sub(f.shared) >= shareEvery {
		f.share(ctx)
		f.shared = f.now()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leading = leading
	for _, s := range f.states {
		if !leading && s.feed.file != "" {
			s.poll = nil // the next leader has a file of its own
		}
		if leading && !s.busy && s.due(f.now(), store) {
			s.busy = true
			feed, last := s.feed, s.poll
			f.tries.Go(func() {
				f.finish(s, f.try(ctx, store, &feed, last))
				if feed.url != "" {
					f.share(ctx)
				}
			})
		}
	}
}

// due reports whether the feed is to be read.
func (s *state) due(now time.Time, store Store) bool {
	if s.poll == nil {
		return true
	}
	wait := min(cmp.Or(time.Duration(s.poll.GetBackOff()), s.feed.every), s.feed.every)
	if s.poll.GetBackOff() == 0 && !store.Records().HasList(s.feed.domain, s.feed.list) {
		wait = min(wait, firstRetry) // the list was removed or lost
	}
	return now.Sub(time.Unix(0, s.poll.GetTried())) >= max(wait, time.Duration(s.poll.GetRetryAfter()))
}

// finish records the result of a try.
func (f *Follower) finish(s *state, poll *weirv1.FeedPoll) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s.busy, s.poll = false, cmp.Or(poll, s.poll)
	if poll.GetBackOff() > 0 {
		s.failures++
	}
}

// try updates the list of a feed, and logs the outcome. It returns nil if it was interrupted.
func (f *Follower) try(ctx context.Context, store Store, feed *Feed, last *weirv1.FeedPoll) *weirv1.FeedPoll {
	source := &download{client: f.client, slots: f.slots}
	defer source.release()
	var err error
	if feed.url != "" {
		err = source.get(ctx, feed.url, f.ifIntact(store, feed, last))
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	var d delta
	if err == nil {
		d, err = f.update(ctx, store, feed, source)
	}
	if err != nil && ctx.Err() != nil || errors.Is(err, errInterrupted) {
		return nil
	}
	now, list := f.now(), listOf(store, feed)
	h := feed.holdingOf(list, now)
	poll := proto.CloneOf(cmp.Or(last, &weirv1.FeedPoll{Confirmed: cmp.Or(h.renewed, now).UnixNano()}))
	poll.Tried, poll.Entries = now.UnixNano(), int64(h.inForce)
	log := f.cfg.Logger.With("domain", feed.domain, "list", feed.list, "entries", h.inForce)
	if err == nil {
		if len(d.changes) > 0 || last.GetBackOff() > 0 {
			log.Info("list updated from its feed", "written", d.written, "removed", d.removed)
		}
		poll.Confirmed, poll.BackOff, poll.RetryAfter = now.UnixNano(), 0, 0
		if source.status == http.StatusOK {
			poll.Etag, poll.LastModified = source.validator("ETag"), source.validator("Last-Modified")
			poll.ListDigest = h.digest(list)
		}
		return poll
	}
	least := firstRetry
	if source.status != 0 && source.status < http.StatusInternalServerError && len(d.changes) == 0 {
		least = refusedRetry
	}
	backOff := min(max(2*time.Duration(last.GetBackOff()), least), feed.every)
	asked := retryafter.Of(source.header, now, maxRetryAfter)
	poll.BackOff, poll.RetryAfter = int64(backOff), int64(asked)
	if len(h.own) > 0 && h.inForce == 0 {
		log.Error("feed failed, and its entries have passed max_age", "err", err, "retry", max(backOff, asked),
			condition.While(func() bool { return f.fails(feed) }), condition.Alert("FeedFails"))
	} else {
		log.Warn("feed failed; its list keeps its entries", "err", err, "retry", max(backOff, asked),
			condition.While(func() bool { return f.fails(feed) }), condition.Alert("FeedFails"))
	}
	return poll
}

// fails reports whether this node still reads a feed, and its last try has failed.
func (f *Follower) fails(feed *Feed) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.states[feed.key()]
	return f.leading && s != nil && s.poll.GetBackOff() > 0
}

// ifIntact returns last if the list is as the last good read left it, and nil otherwise. Only then can the list stand
// in for a source that has not changed.
func (f *Follower) ifIntact(store Store, feed *Feed, last *weirv1.FeedPoll) *weirv1.FeedPoll {
	f.writing.Lock()
	defer f.writing.Unlock()
	list := listOf(store, feed)
	if !bytes.Equal(last.GetListDigest(), feed.holdingOf(list, f.now()).digest(list)) {
		return nil
	}
	return last
}

var errInterrupted = errors.New("the node does not lead any more, or the feed was removed")

// follows reports whether a feed is still configured.
func (f *Follower) follows(feed *Feed) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.states[feed.key()] != nil
}

// networksOf returns the networks of the feed's file or download, or nil if the server says that they are unchanged.
func (f *Feed) networksOf(source *download) (networks, error) {
	switch {
	case source.status == http.StatusNotModified:
		return nil, nil
	case f.file == "":
		return parse(source.body, f.selection)
	}
	text, err := readFile(f.file)
	if err != nil {
		return nil, err
	}
	return parse(text, f.selection)
}

// update reads a source, and writes what has changed.
func (f *Follower) update(ctx context.Context, store Store, feed *Feed, source *download) (d delta, _ error) {
	read, err := feed.networksOf(source)
	if err != nil {
		return d, err
	}
	if d, err = feed.deltaOf(listOf(store, feed), read, f.now()); err != nil {
		return d, err
	}
	origin := policystore.Origin{Actor: feed.mark(), Reason: fmt.Sprintf("the source has %d entries", len(read))}
	if read == nil {
		origin.Reason = "the source has not changed"
	}
	for i := range d.changes {
		if !store.Leading() || !f.follows(feed) { // Apply would pass the change on to a leader that reads for itself
			return d, errInterrupted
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
