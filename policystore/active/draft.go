package active

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/policy/statelessdoc"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
)

// A draft is a change tried out on the documents in force.
type draft struct {
	changed  []*document.Document // the documents of the change, parsed
	after    []*document.Document // all documents after it, sorted by domain
	snapshot *policy.Snapshot
	warnings []string
}

// maxProblems is the number of problems after which the remaining documents are not checked.
const maxProblems = 100

// try parses the documents of a change and compiles what they would make of was. Its
// error is of type document.Problems if the documents are invalid.
func (cp *Compiler) try(was *Set, known *records.Table, version bucket.PolicyVersion, secret policy.Secret, change *state.Change) (*draft, error) {
	d := &draft{after: slices.Clone(was.Docs)}
	var problems document.Problems
	var spent budget
	files := make(map[string]string, len(change.Documents))
	for i, parsed := range cp.tryDocuments(change.Documents) {
		if len(problems) >= maxProblems {
			problems = append(problems, document.Problem{Message: fmt.Sprintf("%d more documents, from number %d on, were not checked: correct these first", len(change.Documents)-i, i+1)})
			break
		}
		file, doc, err := parsed.file, parsed.doc, parsed.err
		var ps document.Problems
		switch {
		case errors.As(err, &ps):
			problems = append(problems, ps...)
			continue
		case err != nil:
			return nil, err
		}
		if other, twice := files[doc.Domain]; twice {
			problems = append(problems, document.Problem{File: file, Path: "domain", Message: fmt.Sprintf("%q is the domain of %s too: write one document a domain", doc.Domain, other)})
			continue
		}
		if err := spent.spend(doc); err != nil {
			return nil, err
		}
		files[doc.Domain] = file
		d.changed = append(d.changed, doc)
		d.replace(doc)
	}
	if len(problems) > 0 {
		return nil, problems
	}
	if change.Rollout != nil {
		if err := checkCandidates(was, d.changed); err != nil {
			return nil, err
		}
	}
	missing := missingLists(d.changed, known)
	if cp.cfg.Stateless {
		if err := statelessdoc.Check(d.changed...); err != nil {
			return nil, err
		}
	}
	if missing != nil && !cp.cfg.AcceptsMissingLists {
		return nil, missing
	} else if missing != nil {
		d.warnings = append(d.warnings, "a missing list counts as empty: "+missing.Error())
	}
	var err error
	if d.snapshot, _, err = cp.compile(cp.drafts.compiled(was.Snapshot), d.after, version, secret); err != nil {
		return nil, err
	}
	if err := d.snapshot.CheckChange(d.changed); err != nil {
		return nil, err
	}
	for _, doc := range d.changed { // the author may have no right to see other domains
		d.warnings = append(d.warnings, d.snapshot.Warnings(doc.Domain)...)
		d.warnings = append(d.warnings, cp.orphans(d.snapshot, known, doc.Domain)...)
		d.warnings = slices.Concat(d.warnings, changedUnits(was.Docs, doc), unmetered(known, doc))
	}
	return d, nil
}

// parsers is how many documents are parsed at a time. More would take processors from checks, and memory
// that the budget of a change has not seen yet.
const parsers = 2

// A tried is a document of a change, or why it cannot be parsed.
type tried struct {
	file string // for messages
	doc  *document.Document
	err  error
}

// tryDocuments parses documents as they are needed, and yields them in order.
func (cp *Compiler) tryDocuments(all []state.Document) iter.Seq2[int, tried] {
	return func(yield func(int, tried) bool) {
		for first := 0; first < len(all); first += parsers {
			some := make([]tried, min(parsers, len(all)-first))
			var wg sync.WaitGroup
			for i := range some {
				t, in := &some[i], &all[first+i]
				if t.file = in.File; t.file == "" && len(all) > 1 {
					t.file = fmt.Sprintf("documents[%d]", first+i)
				}
				wg.Go(func() { t.doc, t.err = cp.tryDocument(t.file, in) })
			}
			wg.Wait()
			for i, t := range some {
				if !yield(first+i, t) {
					return
				}
			}
		}
	}
}

func (cp *Compiler) tryDocument(file string, in *state.Document) (*document.Document, error) {
	if len(in.Text) > document.MaxDocument {
		return nil, document.Problems{{File: file, Message: fmt.Sprintf("the document has %d bytes: at most %d, split it by domain", len(in.Text), document.MaxDocument)}}
	}
	doc := cp.drafts.remove(func(doc *document.Document) bool { return doc.File == file && string(doc.Text) == in.Text })
	if doc == nil {
		var err error
		if doc, err = parseChange(file, []byte(in.Text)); err != nil {
			return nil, err
		}
	}
	if in.Domain != "" && in.Domain != doc.Domain {
		return nil, document.Problems{{File: file, Path: "domain", Message: fmt.Sprintf("the text says %q, the request %q: make them the same", doc.Domain, in.Domain)}}
	}
	return doc, nil
}

// replace puts doc in its domain's place among the documents after the change. One
// without policies empties its domain.
func (d *draft) replace(doc *document.Document) {
	i, there := slices.BinarySearchFunc(d.after, doc.Domain, func(o *document.Document, domain string) int { return strings.Compare(o.Domain, domain) })
	switch {
	case len(doc.Policies) == 0 && there:
		d.after = slices.Delete(d.after, i, i+1)
	case len(doc.Policies) == 0:
	case there:
		d.after[i] = doc
	default:
		d.after = slices.Insert(d.after, i, doc)
	}
}

// Plan says what a change would do to the set in force and the applied state. An error in the
// documents is of type document.Problems; ErrStale says that one of the domains changed after
// if_version.
func (cp *Compiler) Plan(was *Set, st *state.State, change state.Change) (plan []document.PlanEntry, warnings []string, err error) {
	d, err := cp.try(was, was.Newest(st).Records, was.Snapshot.Version+1, was.State.Identity.Secret, &change)
	if err != nil {
		return nil, nil, err
	}
	cp.keepBuckets(d, was, st, &change)
	change.Documents = slices.Clone(change.Documents)
	for i, doc := range d.changed {
		change.Documents[i].Domain = doc.Domain
		if len(doc.Policies) == 0 {
			warnings = append(warnings, fmt.Sprintf("domain %s has no policy then: its requests are not limited", doc.Domain))
		}
		warnings = append(warnings, repeatedGrants(was.Newest(st), doc)...)
		warnings = append(warnings, document.KeptFractions(documentIn(was.Docs, doc.Domain), doc, usageOf(st, doc.Domain, &change))...)
		replays := func(p document.Policy) bool { return p.ColdStart == bucket.ColdReplay }
		if i := slices.IndexFunc(doc.Policies, replays); i >= 0 && !cp.cfg.Snapshots {
			warnings = append(warnings, fmt.Sprintf("policy %s/%s: cold_start replay needs snapshots, which this node does not keep: set snapshot, or keys start as with half", doc.Domain, doc.Policies[i].Name))
		}
	}
	forced := d.needsForce(was, was.Newest(st), &change)
	if len(forced) > 0 && !change.Force {
		forced = []string{"the change will be refused: " + forceRefusal(forced)}
	}
	warnings = append(warnings, forced...)
	if change.IfVersion != nil || len(st.Running()) > 0 {
		if err := st.Check(&change).Err(); err != nil && !errors.Is(err, state.ErrIdentity) { // the log may not be read yet
			return nil, nil, fmt.Errorf("plan: %w", err)
		}
	}
	cp.drafts.put(d.changed, was.Snapshot, d.snapshot)
	return d.plan(was), append(warnings, d.warnings...), nil
}

// plan returns what the draft changes.
func (d *draft) plan(was *Set) (plan []document.PlanEntry) {
	for _, doc := range d.changed {
		plan = append(plan, document.Diff(documentIn(was.Docs, doc.Domain), doc)...)
	}
	return plan
}

// DryRun checks a change at the leader against all that was committed before and fills in
// what only the leader knows. Its result carries the refusal if the change must not be
// appended.
func (cp *Compiler) DryRun(was *Set, st *state.State, change *state.Change) state.Result {
	if change.Move != nil || change.Warm != nil || change.Principals != nil || change.Regions != nil {
		return st.Check(change)
	}
	if change.Emergency != nil {
		return cp.dryRunEmergency(was, st, change)
	}
	if len(change.Records) > 0 {
		return cp.dryRunRecords(was, st, change)
	}
	// If the newest version does not compile here, an older one is in force: a change must
	// stay possible, it may be the remedy.
	d, err := cp.try(was, st.Records, st.Version+1, st.Identity.Secret, change)
	if err != nil {
		return st.Refuse(state.ErrInvalid, "%v", err)
	}
	for _, doc := range d.changed {
		if d.snapshot.ExemptionsTie(doc.Domain) && !cp.allSpeak(format.TiedExemptions) {
			return st.Refuse(state.ErrInvalid, "two exemptions of domain %s tie, which %s refuses: give one another priority, or first upgrade all nodes",
				doc.Domain, format.OldestRelease)
		}
	}
	cp.keepBuckets(d, was, st, change)
	for i, doc := range d.changed {
		in := &change.Documents[i]
		in.Domain = doc.Domain
		in.LimitHistory = string(document.NextHistory(documentIn(was.Docs, doc.Domain), doc, usageOf(st, doc.Domain, change)))
		in.LimitBirths = string(document.NextBirths(documentIn(was.Docs, doc.Domain), doc, change.Usage, change.Time))
		in.Calendars = nextCalendars(st, documentIn(was.Docs, doc.Domain), doc, change.Time)
		if len(doc.Policies) == 0 {
			in.Text = "" // in the log, no text empties a domain: the state machine parses nothing
		}
	}
	if change.Rollout != nil {
		if change.Documents = d.candidates(was, st, change); len(change.Documents) == 0 {
			return st.Refuse(state.ErrInvalid, "the documents change nothing: there is nothing to roll out")
		}
		if change.Rollout = proto.CloneOf(change.Rollout); slices.Contains(change.Rollout.GetStages(), 0) {
			change.Rollout.Canary = cmp.Or(change.Rollout.GetCanary(), cp.cfg.NodeID)
		}
	}
	forced := d.needsForce(was, st, change)
	change.Plan = append(history.Summary(d.plan(was)), forced...)
	res := st.Check(change)
	if res.Err() == nil && len(forced) > 0 && !change.Force {
		return st.Refuse(state.ErrInvalid, "%s", forceRefusal(forced))
	}
	change.Force = len(forced) > 0 // only a change that needs force may pass followed files
	if res.Err() == nil {
		cp.drafts.put(d.changed, nil, nil)
	}
	return res
}
