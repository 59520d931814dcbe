package sources

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/source/follow"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/history"
)

// digests has the digest of each domain's text.
type digests map[string]string

func digestOf(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// edits applies what was edited in the files of Config.Policies since the last start of a single node. A domain whose text
// is as it was keeps its manual changes.
type edits struct {
	file *statefile.File // nil unless the node is single, has a data directory, and does not follow its files
	// last is nil if the data directory has no record of an earlier start. Nothing counts as edited then.
	last, now digests
	pending   atomic.Bool // the log has not taken the edits yet
}

var errEditsPending = errors.New("the edits of --policies are not active yet")

// openEdits compares the files with those of the last start.
func (s *Sources) openEdits(dir statefile.Dir) {
	if !s.isAlone() || s.cfg.PoliciesFollow {
		return
	}
	e := &s.edits
	e.file, e.now = dir.File("policies", format.PolicyDigests), digests{}
	e.file.Load(func(content []byte) error { return json.Unmarshal(content, &e.last) })
	if s.cfg.Policies == "" || s.cfg.SeedDocument != "" { // a start without files removes nothing
		maps.Copy(e.now, e.last)
		return
	}
	for _, doc := range s.seedDocs {
		e.now[doc.Domain] = digestOf(doc.Text)
	}
	e.pending.Store(e.last != nil && !maps.Equal(e.last, e.now))
}

// applyEdits tries until the log has taken or refused the edits of docs. A refusal stops the node, which stays unready until then.
func (s *Sources) applyEdits(ctx context.Context, docs []policystore.Document) {
	e := &s.edits
	for e.pending.Load() {
		err := s.proposeEdits(ctx, docs)
		switch {
		case err == nil:
			e.pending.Store(false)
			continue
		case errors.Is(err, policystore.ErrInvalid), errors.Is(err, policystore.ErrRollout):
			s.cfg.Fail(follow.RefusedAtStart(s.cfg.Policies, err))
			return
		case !errors.Is(err, policystore.ErrNoLeader) && ctx.Err() == nil:
			s.cfg.Log.Warn("the edits of --policies are not applied yet", "err", err, condition.Repeats)
		}
		if await.Sleep(ctx, seedRetry) != nil {
			return
		}
	}
	content, _ := json.Marshal(e.now) // it has only strings
	e.file.Save(content)
}

func (s *Sources) proposeEdits(ctx context.Context, docs []policystore.Document) error {
	e, st := &s.edits, s.member.Store.State()
	activeDigest := func(domain string) string {
		doc, err := history.At(st, domain, 0)
		if err != nil {
			return ""
		}
		return digestOf(doc.Text)
	}
	edited := slices.DeleteFunc(slices.Clone(docs), func(doc policystore.Document) bool {
		return e.now[doc.Domain] == e.last[doc.Domain] || e.now[doc.Domain] == activeDigest(doc.Domain)
	})
	for _, domain := range slices.Sorted(maps.Keys(e.last)) {
		if e.now[domain] == "" && e.last[domain] == activeDigest(domain) { // it has left the files, and nobody has changed it by hand
			edited = append(edited, policystore.Document{Domain: domain, Text: history.Text(&policystore.Document{Domain: domain})})
		}
	}
	if len(edited) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, seedTimeout)
	defer cancel()
	res, err := s.member.Store.Apply(ctx, policystore.Change{
		Origin: policystore.Origin{Actor: s.member.Self.ID, Reason: "the files of --policies were edited"}, Documents: edited,
	})
	if err == nil {
		s.cfg.Log.Info("the edits of --policies are applied", "documents", len(edited), "policy_version", res.PolicyVersion)
	}
	return err
}
