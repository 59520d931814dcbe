// Package sources is the subsystem that feeds a node's policies from outside the cluster: seed documents, followed
// files, feeds of lists and geographic databases. A Sources is safe for concurrent use once it is attached.
package sources

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/weir-io/weir/internal/attribute/geo"
	"github.com/weir-io/weir/internal/file/filepoll"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/internal/source/reputation"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/node/internal/subsystem"
	"github.com/weir-io/weir/node/internal/subsystem/member"
	"github.com/weir-io/weir/policystore"
)

// Config holds the settings of the sources. Its fields mean what those of node.Config do.
type Config struct {
	subsystem.Env
	SeedDocument, Policies string
	PoliciesFollow         bool
	Feeds                  string
	GeoDB                  []string
	// Isolated says that the node has neither a data directory nor a cluster to get policies from.
	Isolated bool
	// Single says that the settings name no other node.
	Single  bool
	RootCAs *x509.CertPool // verify the servers of feeds; nil = those of the system
	// Stateless is set for a stateless node. StatelessPolicies then replaces Policies, and is nil if the node has none.
	Stateless         bool
	StatelessPolicies *follow.Stateless
	Proxy             follow.Proxy
	// Fail stops the node.
	Fail func(error)
}

// A Sources is the sources of one node.
type Sources struct {
	cfg    Config
	member *member.Member
	files  *follow.Follower     // a node without files has one too, because it may lead
	feeds  *reputation.Follower // nil if there are no feeds
	places *geo.Database        // nil without GeoDB

	firstFeeds   []reputation.Feed      // as Open has read them
	feedsText    atomic.Pointer[string] // see Feeds
	seedDocs     []policystore.Document
	seedWarnings []string
	seeded       atomic.Bool // the log has taken or refused seedDocs
	settled      atomic.Bool // the cluster's policies have been in force once
	edits        edits
}

// Open reads and validates the files that the settings name.
func Open(cfg Config) (s *Sources, err error) {
	s = &Sources{cfg: cfg}
	if s.seedDocs, s.seedWarnings, err = seedDocuments(&cfg); err != nil {
		return nil, err
	}
	s.seeded.Store(len(s.seedDocs) == 0)
	if s.firstFeeds, err = s.readFeeds(); err != nil {
		return nil, err
	}
	if len(cfg.GeoDB) > 0 {
		if s.places, err = geo.Open(cfg.GeoDB, cfg.Log); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// readFeeds reads the file of Config.Feeds.
func (s *Sources) readFeeds() ([]reputation.Feed, error) {
	if s.cfg.Feeds == "" {
		return nil, nil
	}
	feeds, err := reputation.ReadFeeds(s.cfg.Feeds)
	if err != nil {
		return nil, fmt.Errorf("--feeds: %w", err)
	}
	s.feedsText.Store(new(subsystem.SortedText(feeds)))
	return feeds, nil
}

// Feeds returns a text that is equal at nodes with the same feeds. It may hold secrets.
func (s *Sources) Feeds() string {
	if text := s.feedsText.Load(); text != nil {
		return *text
	}
	return ""
}

// Reload reads the file of feeds again, unless it is a pipe. After an error the feeds stay as they were.
func (s *Sources) Reload() error {
	if s.feeds == nil || filepoll.Irregular(s.cfg.Feeds) {
		return nil
	}
	feeds, err := s.readFeeds()
	if err == nil {
		s.feeds.SetFeeds(feeds)
	}
	return err
}

// Attach connects the sources to the member's log, and answers the other members' questions.
func (s *Sources) Attach(m *member.Member, dir statefile.Dir) error {
	s.member = m
	s.openEdits(dir)
	if s.cfg.Feeds != "" {
		s.feeds = reputation.New(reputation.Config{
			RootCAs: s.cfg.RootCAs,
			Feeds:   s.firstFeeds, Members: m.Cluster, Dir: dir, Seeded: s.seeded.Load, Clock: s.cfg.Clock, Logger: s.cfg.Log,
		})
		if err := s.cfg.Metrics.Register(s.feeds); err != nil {
			return err
		}
	}
	s.files = follow.New(follow.Config{
		NodeID: m.Self.ID, Path: s.cfg.Policies, Follow: s.cfg.PoliciesFollow, Proxy: s.cfg.Proxy,
		Store: m.Store, Members: m.Cluster, Logger: s.cfg.Log, Stateless: s.cfg.StatelessPolicies,
		AtOnce: s.isAlone() && !s.cfg.Stateless && s.cfg.PoliciesFollow, Fail: s.cfg.Fail,
	})
	m.Cluster.Handle(follow.Topic, s.files.Answer)
	m.Cluster.Handle(geoTopic, s.answerGeo)
	if !s.cfg.PoliciesFollow && s.cfg.StatelessPolicies == nil {
		return nil
	}
	return s.cfg.Metrics.Register(s.files)
}

// isAlone reports whether the node has no seeds, and had no peers at its last stop.
func (s *Sources) isAlone() bool {
	return s.cfg.Single && len(s.member.Store.State().Table.Members) <= 1
}

// Run seeds an empty cluster, and follows files and feeds until ctx ends.
func (s *Sources) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { s.files.Run(ctx) })
	docs := s.seedDocs
	s.seedDocs = nil // they may be large, and are needed only once
	wg.Go(func() {
		if len(docs) > 0 {
			s.seed(ctx, docs, s.seedWarnings)
		}
		if ctx.Err() == nil {
			s.applyEdits(ctx, docs)
		}
	})
	if s.feeds != nil {
		wg.Go(func() { s.feeds.Run(ctx, s.member.Store) })
	}
	if s.places == nil {
		wg.Go(func() { s.warnOfPlaces(ctx) })
	}
	wg.Wait()
}

// Followed returns an error if one of the domains follows files, and so cannot be changed by hand.
func (s *Sources) Followed(ctx context.Context, domains []string) error {
	return s.files.Check(ctx, domains)
}

// InForce returns nil once the node decides by the cluster's policies. Before that a check
// would find no policy and be allowed.
func (s *Sources) InForce() error {
	if s.settled.Load() { // later changes find the earlier ones in force
		return nil
	}
	if err := s.files.Awaited(); err != nil { // first, so that Settled sees the documents that ended the wait
		return err
	}
	if s.edits.pending.Load() {
		return errEditsPending
	}
	if !s.member.Store.Settled() {
		return errors.New("the policies of the log are being compiled")
	}
	if s.member.Store.Policies().Version == 0 { // there is nothing to seed in a cluster that had policies
		if err := s.Seeded(); err != nil {
			return err
		}
	}
	s.settled.Store(true)
	return nil
}

// Close closes the geographic databases. It is called once no check is made any more.
func (s *Sources) Close() error {
	if s.places == nil {
		return nil
	}
	return s.places.Close()
}
