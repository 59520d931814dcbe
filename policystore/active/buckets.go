package active

import (
	"cmp"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
)

// keepBuckets names the buckets of the draft's documents. Limits that move keep theirs, unless the change resets counts or
// a node of the previous release may still run.
func (cp *Compiler) keepBuckets(d *draft, was *Set, st *state.State, change *state.Change) {
	upgraded := cp.allSpeak(format.KeptBuckets)
	for _, doc := range d.changed {
		doc.KeepBuckets(documentIn(was.Docs, doc.Domain), restoredBy(st, change, doc), upgraded && change.Usage != bucket.Afresh)
	}
}

// allSpeak reports whether all nodes have spoken a peer protocol.
func (cp *Compiler) allSpeak(protocol uint32) bool {
	return cp.cfg.Protocol != nil && cp.cfg.Protocol() >= protocol
}

// restoredBy returns the stored document that a change brings back: the target of a rollback, or the one before the newest.
// It returns nil if doc has another text.
func restoredBy(st *state.State, change *state.Change, doc *document.Document) *document.Document {
	d := st.Domain(doc.Domain)
	if d == nil || d.Newest().Version == 0 {
		return nil
	}
	earlier, err := d.At(cmp.Or(change.RollbackTo, d.Newest().Version-1))
	if err != nil || earlier == nil {
		return nil
	}
	if text, err := earlier.Text.Unpack(); err != nil || text != string(doc.Text) {
		return nil
	}
	restored, _ := parseStored(earlier) // doc has the same text, so it parses
	return restored
}
