// Package history reads earlier versions of policies out of the state of the log: what a domain's
// document was, what changed between two versions, and the change that goes back.
//
// Its functions are safe for concurrent use: states are immutable.
package history

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
)

// ErrNoVersion is returned for a version or a domain that there never was. A text that is not
// kept any more is [state.ErrNotKept].
var ErrNoVersion = errors.New("no such version")

// The plan that the log keeps of a change.
const (
	PlanLines = 24
	PlanWidth = 160 // bytes of a line
)

// Summary returns a plan in a few lines: "~ shop/gold: limits[pace].rate: 100/s -> 200/s".
func Summary(plan []document.PlanEntry) []string {
	signs := map[document.Action]string{document.Add: "+", document.Change: "~", document.Remove: "-"}
	var lines []string
	for i, p := range plan {
		if i == PlanLines {
			return append(lines, fmt.Sprintf("%d more policies change", len(plan)-i))
		}
		line := fmt.Sprintf("%s %s/%s", signs[p.Action], p.Domain, p.Policy)
		if len(p.Changes) > 0 {
			line += ": " + strings.Join(p.Changes, ", ")
		}
		if len(line) > PlanWidth {
			line = strings.ToValidUTF8(line[:PlanWidth], "") + "…"
		}
		lines = append(lines, line)
	}
	return lines
}

// At returns the document that a domain had at a policy version of a state; 0 is the
// newest. A domain that was empty then has no text.
func At(st *state.State, domain string, version bucket.PolicyVersion) (*state.Document, error) {
	d := st.Domain(domain)
	switch {
	case d == nil:
		return nil, fmt.Errorf("%w: domain %q never had policies", ErrNoVersion, domain)
	case version > st.Version:
		return nil, fmt.Errorf("%w: the newest is %d, not %d", ErrNoVersion, st.Version, version)
	case version == 0:
		version = st.Version
	}
	at, err := d.At(version)
	if err != nil {
		return nil, err
	}
	if at == nil {
		return &state.Document{Domain: domain}, nil
	}
	return at.Document(domain)
}

// Named returns the document that a verdict of a policy version stands for: the candidate, if the
// version started the domain's newest rollout, else what At returns.
func Named(st *state.State, domain string, version bucket.PolicyVersion) (*state.Document, error) {
	if candidate := st.Candidate(domain, version); candidate != nil {
		return candidate.Document(domain)
	}
	return At(st, domain, version)
}

// Diff returns what changed in a domain between two policy versions of a state. From 0 is the empty
// domain, to 0 the newest version.
func Diff(st *state.State, domain string, from, to bucket.PolicyVersion) ([]document.PlanEntry, error) {
	var docs [2]*document.Document
	for i, version := range []bucket.PolicyVersion{from, to} {
		if i == 0 && from == 0 { // before the first change
			continue
		}
		var err error
		if docs[i], err = parsedAt(st, domain, version); err != nil {
			return nil, err
		}
	}
	return document.Diff(docs[0], docs[1]), nil
}

// parsedAt returns the document that a domain had at a version, nil if it was empty.
func parsedAt(st *state.State, domain string, version bucket.PolicyVersion) (*document.Document, error) {
	d, err := At(st, domain, version)
	if err != nil || d.Text == "" {
		return nil, err
	}
	doc, err := document.Parse(d.File, []byte(d.Text))
	if err != nil {
		return nil, fmt.Errorf("version %d of domain %s: %w", d.Version, domain, err)
	}
	doc.RestoreBuckets([]byte(d.LimitBirths))
	return doc, nil
}

// Conflict says what others changed in the domains of a change after the version that it was
// made for, and what the change was to change. Texts that are not kept any more are left out.
func Conflict(st *state.State, change *state.Change) (theirs, yours []document.PlanEntry) {
	if change.IfVersion == nil {
		return nil, nil
	}
	for _, d := range change.Documents {
		wanted, err := document.Parse(d.File, []byte(d.Text))
		if err != nil {
			continue
		}
		var before *document.Document
		if st.Domain(wanted.Domain) != nil && *change.IfVersion > 0 {
			if before, err = parsedAt(st, wanted.Domain, *change.IfVersion); err != nil {
				continue
			}
		}
		if now, err := parsedAt(st, wanted.Domain, 0); err == nil {
			theirs = append(theirs, document.Diff(before, now)...)
		}
		wanted.KeepBuckets(before, nil, true)
		yours = append(yours, document.Diff(before, wanted)...)
	}
	return theirs, yours
}

// Rollback returns the change that gives a domain the document which it had at a policy version
// of a state.
func Rollback(st *state.State, domain string, to bucket.PolicyVersion) (state.Change, error) {
	if to == 0 {
		return state.Change{}, fmt.Errorf("%w: versions begin at 1", ErrNoVersion)
	}
	d, err := At(st, domain, to)
	if err != nil {
		return state.Change{}, err
	}
	return state.Change{Documents: []state.Document{{Domain: domain, Text: Text(d), File: d.File}}, RollbackTo: to}, nil
}

// Text returns the text of a document, and for an empty domain a text without policies.
func Text(d *state.Document) string {
	if d.Text == "" {
		return fmt.Sprintf("domain: %q\npolicies: []\n", d.Domain)
	}
	return d.Text
}
