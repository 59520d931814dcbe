package follow

import (
	"context"
	"slices"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
)

// compare is one round of a node that does not follow its files: it warns if they differ from the log.
func (f *Follower) compare(context.Context) {
	settled, fresh := f.read()
	if fresh && f.now.invalid != nil {
		f.log.Warn("policy files cannot be compared with the active policies", "err", f.now.invalid,
			condition.Until(&f.now.invalid))
	}
	if f.now.invalid == nil {
		condition.End(f.log, &f.now.invalid)
	}
	st := f.cfg.Store.State()
	if !settled || f.now.invalid != nil || st.Version == 0 { // the seed is on its way
		return
	}
	if f.diff != nil && f.diffAt == st.Version {
		return
	}
	f.diff, f.diffAt = new(f.now.good.differenceTo(st, nil, f.withoutFiles)), st.Version
	var domains []string
	unapplied := false
	for _, doc := range f.diff.docs {
		if _, listed := f.now.good.docs[doc.Domain]; listed && changes(st, &doc) {
			domains = append(domains, doc.Domain)
			unapplied = unapplied || !wasInForce(st, &doc)
		}
	}
	if !unapplied {
		condition.End(f.log, &f.diff)
	}
	const differ = "policy files differ from the active policies, and only seed an empty cluster: " +
		"run weir policy apply, or set policies_follow"
	switch first := f.firstTime(f.now.good.digest + some(domains)); {
	case first && unapplied:
		f.log.Warn(differ, "domains", some(domains), condition.Until(&f.diff))
	case first && len(domains) > 0: // later changes have replaced the seed, which is its ordinary use
		f.log.Warn(differ, "domains", some(domains), condition.Event)
	}
}

// wasInForce reports whether the history of a domain has the text of a document.
func wasInForce(st *state.State, doc *state.Document) bool {
	d := st.Domain(doc.Domain)
	return d != nil && slices.ContainsFunc(d.Texts, func(v *state.Version) bool {
		text, err := v.Text.Unpack()
		return err == nil && text == doc.Text
	})
}

// changes reports whether weir policy diff would show a change for a document. Comments and layout are none.
func changes(st *state.State, doc *state.Document) bool {
	now, err := history.At(st, doc.Domain, 0)
	if err != nil {
		return true
	}
	var both []*document.Document
	for _, text := range []string{history.Text(now), doc.Text} {
		d, err := document.Parse(doc.File, []byte(text))
		if err != nil {
			return true
		}
		both = append(both, d)
	}
	return len(document.Diff(both[0], both[1])) > 0
}
