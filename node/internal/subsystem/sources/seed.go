package sources

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
	"github.com/weir-io/weir/internal/policy/statelessdoc"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/policystore"
)

// How often documents that are to seed the cluster are offered to it, and how long one
// try may take.
const (
	seedRetry   = 200 * time.Millisecond
	seedTimeout = 5 * time.Second
)

// seedDocuments reads what an empty cluster is to start with: the text that was set,
// or the file or every .yaml and .yml file of the folder that Policies names. Documents
// that no cluster would take are an error: the node would start without any policy, and
// allow everything.
func seedDocuments(cfg *Config) (docs []policystore.Document, warnings []string, err error) {
	if cfg.StatelessPolicies != nil {
		return nil, nil, nil
	}
	if cfg.PoliciesFollow { // the follower brings the first documents too
		return nil, nil, checkFirstFiles(cfg)
	}
	if cfg.SeedDocument != "" {
		return seedOfText(cfg.SeedDocument, cfg.Stateless)
	}
	if cfg.Policies == "" {
		return nil, nil, nil
	}
	texts, err := files.ReadReporting([]string{cfg.Policies}, nil, func(name string) {
		cfg.Log.Info("a file is skipped because it is not a policy document", "file", name)
	})
	if err != nil {
		return nil, nil, fmt.Errorf("--policies: %w", err)
	}
	parsed, err := document.LoadChange(texts)
	if err == nil {
		_, warnings, err = policy.CompileChange(parsed)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("--policies: %s cannot seed a cluster:\n%w", cfg.Policies, err)
	}
	docs = make([]policystore.Document, len(parsed))
	for i, d := range parsed {
		docs[i] = policystore.Document{Domain: d.Domain, File: d.File, Text: string(d.Text)}
	}
	return docs, warnings, nil
}

// seedOfText validates Config.SeedDocument as the leader will, and returns it as a document.
func seedOfText(text string, stateless bool) (docs []policystore.Document, warnings []string, err error) {
	parsed, err := document.ParseChange("SeedDocument", []byte(text))
	if err == nil && stateless {
		err = statelessdoc.Check(parsed)
	}
	if err == nil {
		_, warnings, err = policy.CompileChange([]*document.Document{parsed})
	}
	if err != nil {
		return nil, nil, fmt.Errorf("the text in Config.SeedDocument cannot seed a cluster:\n%w", err)
	}
	return []policystore.Document{{Text: text, File: "built-in sample"}}, warnings, nil
}

// checkFirstFiles refuses invalid files at a node that can get policies from nowhere else. Any other node starts:
// its cluster may have good ones.
func checkFirstFiles(cfg *Config) error {
	if !cfg.Isolated {
		return nil
	}
	if err := follow.Validate(cfg.Policies); err != nil {
		return fmt.Errorf("--policies: %s cannot seed a cluster:\n%w", cfg.Policies, err)
	}
	return nil
}

// seed gives an empty cluster its first documents. It tries until the log says whether it
// took them; each try waits for a leader by itself.
func (s *Sources) seed(ctx context.Context, docs []policystore.Document, warnings []string) {
	retry := time.NewTicker(seedRetry)
	defer retry.Stop()
	for {
		try, cancel := context.WithTimeout(ctx, seedTimeout)
		res, err := s.member.Store.Apply(try, policystore.Change{
			Origin: policystore.Origin{Actor: s.member.Self.ID, Reason: "seed of an empty cluster"}, Documents: docs, Seed: true,
		})
		cancel()
		switch {
		case err == nil:
			s.cfg.Log.Info("empty cluster seeded with policies", "documents", len(docs), "policy_version", res.PolicyVersion)
			for _, w := range warnings {
				s.cfg.Log.Warn("a seed policy may not do what is meant", "warning", w, condition.Event)
			}
			s.seeded.Store(true)
			return
		case errors.Is(err, policystore.ErrSeeded), errors.Is(err, policystore.ErrInvalid) && s.member.Store.State().Version > 0:
			if !s.edits.pending.Load() {
				s.cfg.Log.Info("seed policies ignored: the cluster already has policies")
			}
			s.seeded.Store(true)
			return
		case errors.Is(err, policystore.ErrInvalid):
			s.cfg.Log.Error("the cluster refuses the policies that were to seed it", "err", err,
				condition.While(func() bool { return s.member.Store.State().Version == 0 }))
			s.seeded.Store(true)
			return
		case !errors.Is(err, policystore.ErrNoLeader) && ctx.Err() == nil:
			s.cfg.Log.Warn("seeding policies", "err", err, condition.Repeats)
		}
		select {
		case <-ctx.Done():
			return
		case <-retry.C:
		}
	}
}

// errNotSeeded is returned by Seeded and InForce while the log has not answered.
var errNotSeeded = errors.New("the policies that seed an empty cluster are not active yet")

// PendingSeed returns an error while the cluster is empty, and has neither taken nor refused this node's seed.
func (s *Sources) PendingSeed() error {
	if !s.seeded.Load() && s.member.Store.State().Version == 0 {
		return errNotSeeded
	}
	return nil
}

// Seeded returns nil once the cluster has taken or refused the documents that were to
// seed it. With PoliciesFollow, a cluster that never had a document waits for those of the files.
func (s *Sources) Seeded() error {
	if !s.seeded.Load() {
		return errNotSeeded
	}
	return s.files.Awaited()
}
