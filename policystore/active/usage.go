package active

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
)

// usageOf returns what a change does to the counts of a domain.
func usageOf(st *state.State, domain string, change *state.Change) document.Usage {
	usage, d := document.Usage{Carry: change.Usage, Now: change.Time}, st.Domain(domain)
	if d == nil {
		return usage
	}
	usage.Replaced = func(version bucket.PolicyVersion) (*document.Document, int64) {
		// The text of a rollout has the version of its promotion, and its limits that of its start.
		i := slices.IndexFunc(d.Texts, func(v *state.Version) bool { return v.Version >= version })
		if i < 1 || d.Texts[i-1].Text.Empty() {
			return nil, 0
		}
		earlier, err := parseStored(d.Texts[i-1])
		if err != nil { // the change then undoes nothing
			return nil, 0
		}
		return earlier, d.Texts[i].Time
	}
	return usage
}

// parseStored returns a stored text as a document. Unlike [Compiler.parsed], it leaves the drafts alone.
func parseStored(v *state.Version) (*document.Document, error) {
	text, err := v.Text.Unpack()
	if err != nil {
		return nil, err
	}
	doc, err := parse(v.File, []byte(text))
	if err != nil {
		return nil, err
	}
	doc.RestoreBuckets([]byte(v.LimitBirths))
	return doc, nil
}
