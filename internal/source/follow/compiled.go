package follow

import (
	"crypto/rand"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// Compiled compiles the last valid policies of a stateless node for use without a cluster. It is not safe for concurrent use.
type Compiled struct {
	source *Stateless
	secret policy.Secret
	// snapshot was compiled from the documents of from. Both are nil before the first call of Snapshot.
	snapshot *policy.Snapshot
	from     *set
}

// NewCompiled returns the Compiled of a node's policies. source is nil if the node has none.
func NewCompiled(source *Stateless) *Compiled {
	c := &Compiled{source: source}
	_, _ = rand.Read(c.secret[:]) // it never fails
	return c
}

// Snapshot returns the policies, which have the version 0. It compiles them if they have changed since the last call.
func (c *Compiled) Snapshot() *policy.Snapshot {
	var last *set
	if c.source != nil {
		last = c.source.last.Load()
	}
	if c.snapshot != nil && last == c.from {
		return c.snapshot
	}
	var docs []*document.Document
	if last != nil {
		docs = last.parsed
	}
	snapshot, _, err := policy.Compile(nil, docs, 1, c.secret)
	if err != nil {
		panic("follow: policies that have compiled before do not compile: " + err.Error())
	}
	snapshot.Version = 0 // no cluster has given them one
	c.snapshot, c.from = snapshot, last
	return snapshot
}
