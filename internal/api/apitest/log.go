package apitest

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// A Log keeps policies in memory, for tests that need no cluster. Its errors are those of
// package policystore.
type Log struct {
	snapshot atomic.Pointer[policy.Snapshot]
	docs     atomic.Pointer[[]*document.Document]
	state    atomic.Pointer[state.State]
	Refuse   atomic.Pointer[error] // if set, Apply fails with it
	Delay    time.Duration         // that Apply takes; set it before the node serves
}

var (
	_ admin.Policies = (*Log)(nil)
	_ admin.Log      = (*Log)(nil)
)

// newLog returns a Log of documents at version 7.
func newLog(t testing.TB, documents []string) *Log {
	t.Helper()
	l := &Log{}
	founded := state.New()
	founded.Identity, founded.Version = state.Identity{Cluster: l.ClusterID(), Secret: policy.Secret{1}}, 6
	l.state.Store(founded)
	first := policystore.Change{Origin: policystore.Origin{Actor: "ann", Reason: "test", Time: startTime}}
	var docs []*document.Document
	for _, text := range documents {
		doc, err := document.Parse("test.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		doc.Version = 7
		docs = append(docs, doc)
		first.Documents = append(first.Documents, policystore.Document{Domain: doc.Domain, Text: text, File: doc.File})
	}
	l.record(first)
	snapshot, _, err := policy.Compile(nil, docs, 7, policy.Secret{1})
	if err != nil {
		t.Fatal(err)
	}
	l.snapshot.Store(snapshot)
	l.SetDocuments(docs)
	return l
}

// SetDocuments replaces what Documents returns, and nothing else.
func (l *Log) SetDocuments(docs []*document.Document) { l.docs.Store(&docs) }

// Policies returns the policies in force.
func (l *Log) Policies() *policy.Snapshot { return l.snapshot.Load() }

// Documents returns the documents in force and the policies compiled from them.
func (l *Log) Documents() ([]*policystore.Document, *policy.Snapshot) {
	var docs []*policystore.Document
	for _, d := range *l.docs.Load() {
		docs = append(docs, &policystore.Document{Domain: d.Domain, Text: string(d.Text), File: d.File, Version: d.Version, Actor: "ann", Reason: "test", Time: startTime})
	}
	return docs, l.Policies()
}

// ClusterID returns c1.
func (l *Log) ClusterID() string { return "c1" }

// Leader returns n1.
func (l *Log) Leader() (id, addr string) { return "n1", "127.0.0.1:1" }

// Servers returns a voter and a non-voter.
func (l *Log) Servers() ([]ring.Server, error) {
	return []ring.Server{{ID: "n1", Voter: true}, {ID: "n2"}}, nil
}

// Plan says what a change would do.
func (l *Log) Plan(c policystore.Change) ([]document.PlanEntry, []string, error) {
	if c.IfVersion != nil && *c.IfVersion != l.Policies().Version {
		return nil, nil, policystore.ErrStale
	}
	var plan []document.PlanEntry
	for _, in := range c.Documents {
		d, err := document.Parse(in.File, []byte(in.Text))
		if err != nil {
			return nil, nil, err
		}
		if in.Domain != "" && in.Domain != d.Domain {
			return nil, nil, document.Problems{{Path: "domain", Message: "is of another domain"}}
		}
		var old *document.Document
		for _, o := range *l.docs.Load() {
			if o.Domain == d.Domain {
				old = o
			}
		}
		plan = append(plan, document.Diff(old, d)...)
	}
	return plan, []string{"mind the gap"}, nil
}

// State returns what the log has made.
func (l *Log) State() *state.State { return l.state.Load() }

// Records returns the clients and lists.
func (l *Log) Records() *records.Table { return l.State().Records }

// Quarantined returns nothing: all documents compile.
func (l *Log) Quarantined() []policystore.Quarantined { return nil }

// record puts a change into the history, as the log does.
func (l *Log) record(c policystore.Change) {
	entry, err := c.Entry()
	if err != nil {
		panic(err) // a test's change can be encoded
	}
	before := l.state.Load()
	after, _ := before.Apply(state.Position{Index: before.Index + 1}, entry)
	l.state.Store(after)
}

// Apply makes a change.
func (l *Log) Apply(ctx context.Context, c policystore.Change) (policystore.Result, error) {
	time.Sleep(l.Delay)
	if err := l.Refuse.Load(); err != nil {
		return policystore.Result{}, *err
	}
	if err := ctx.Err(); err != nil {
		return policystore.Result{}, err
	}
	version := l.Policies().Version + 1
	if c.Emergency != nil {
		before := l.State().Version
		c.Time = startTime
		l.record(c)
		if l.State().Version == before {
			return policystore.Result{}, fmt.Errorf("%w: %w", policystore.ErrInvalid, policystore.ErrNoRecord)
		}
		return policystore.Result{PolicyVersion: l.State().Version}, nil
	}
	if len(c.Records) > 0 {
		if _, err := l.State().EditRecords(c.Records, version, startTime); err != nil {
			return policystore.Result{}, fmt.Errorf("%w: %w", policystore.ErrInvalid, err)
		}
		c.Time = startTime
		l.record(c)
		next := *l.Policies()
		next.Version = version
		l.snapshot.Store(&next)
		return policystore.Result{PolicyVersion: version}, nil
	}
	docs := slices.Clone(*l.docs.Load())
	for i, in := range c.Documents {
		d, err := document.Parse(in.File, []byte(in.Text))
		if err != nil {
			return policystore.Result{}, err
		}
		d.Version, c.Documents[i].Domain = version, d.Domain
		docs = slices.DeleteFunc(docs, func(o *document.Document) bool { return o.Domain == d.Domain })
		if len(d.Policies) > 0 {
			docs = append(docs, d)
		}
	}
	snapshot, _, err := policy.Compile(nil, docs, version, policy.Secret{1})
	if err != nil {
		return policystore.Result{}, fmt.Errorf("%w: %w", policystore.ErrInvalid, err)
	}
	l.docs.Store(&docs)
	l.snapshot.Store(snapshot)
	c.Time = startTime
	l.record(c)
	return policystore.Result{PolicyVersion: version}, nil
}
