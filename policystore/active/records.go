package active

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// dryRunRecords checks a change of records at the leader, and fills in what only the leader
// knows.
func (cp *Compiler) dryRunRecords(was *Set, st *state.State, change *state.Change) state.Result {
	if _, isList := targetOf(change.Records[0]); isList { // the log compares the ends of entries with the change's time
		change.Time, change.Lead = change.Time-int64(change.Lead), 0
	}
	w := clientWriter{policies: was.Snapshot, known: st.Records, hasher: cp.hasher(was.Snapshot, st.Records)}
	w.now, w.nanos, w.lead = time.Unix(0, change.Time).UTC(), change.Time, change.Lead
	err := checkPreconditions(st.Records, change.Records, w.nanos-int64(w.lead))
	if err != nil {
		return st.Refuse(state.ErrStale, "%v", err)
	}
	if change.Records, err = w.hasher.changes(change.Records); err == nil {
		change.Records, err = w.resolve(change.Records)
	}
	if err != nil {
		return st.Refuse(state.ErrInvalid, "%v", err)
	}
	if len(change.Records) == 0 {
		return st.Check(change)
	}
	if err := tryRecords(was, st, change); err != nil {
		return st.Refuse(state.ErrInvalid, "%v", err)
	}
	if len(w.written) > 0 {
		domains := map[string]bool{}
		for at := range w.written {
			domains[at.Domain] = true
		}
		change.History = historyFor(was.Snapshot, st, slices.Sorted(maps.Keys(domains)), w.nanos)
		change.History.KnownStarts, change.History.Aliases = w.knownStarts, w.aliases
		change.History.Ends = true
	}
	change.Plan = recordPlan(change.Records)
	return st.Check(change)
}

// tryRecords returns why a change of records cannot be made. A clientWriter has resolved it, and so has parsed the clients.
func tryRecords(was *Set, st *state.State, change *state.Change) error {
	onlyPutsClients := !slices.ContainsFunc(change.Records, func(r *weirv1.RecordChange) bool { return r.GetClient() == nil })
	if onlyPutsClients && st.HasRoomFor(len(change.Records)) {
		return nil
	}
	after, err := st.EditRecords(change.Records, st.Version+1, change.Time)
	if err != nil {
		return err
	}
	for _, r := range change.Records {
		if gone := r.GetRemoveList(); gone != nil {
			if user := was.userOf(gone.GetDomain(), gone.GetName(), after); user != "" {
				const message = "list %s of domain %s is in use by the policies of domain %s: change these first"
				return fmt.Errorf(message, gone.GetName(), gone.GetDomain(), user)
			}
		}
	}
	return nil
}

// userOf returns a domain whose policies name a list that the domain does not see any more,
// empty if there is none.
func (set *Set) userOf(domain, list string, after *records.Table) string {
	for _, doc := range set.allDocuments() {
		if (domain == doc.Domain || domain == document.Global) && slices.Contains(doc.Lists(), list) && !after.HasList(doc.Domain, list) {
			return doc.Domain
		}
	}
	return ""
}

// allDocuments returns the documents in force with emergencies on top, and the candidates of
// rollouts, whether or not this node has loaded them. Texts that cannot be parsed are left out.
func (set *Set) allDocuments() []*document.Document {
	docs, err := overlay(set.Docs, set.Emergencies)
	if err != nil {
		docs = set.Docs
	}
	docs = slices.Clone(docs)
	for _, r := range set.State.Running() {
		if text, err := state.TextOf(r.GetCandidate()).Unpack(); err == nil {
			if doc, err := parse("", []byte(text)); err == nil {
				docs = append(docs, doc)
			}
		}
	}
	return docs
}

// missingLists returns a problem for each list that a document names and that does not exist.
func missingLists(docs []*document.Document, known *records.Table) error {
	var missing document.Problems
	for _, doc := range docs {
		for _, list := range doc.Lists() {
			if !known.HasList(doc.Domain, list) {
				p := &doc.Policies[slices.IndexFunc(doc.Policies, func(p document.Policy) bool { return slices.Contains(p.Lists(), list) })]
				missing = append(missing, document.Problem{File: doc.File, Line: p.Line, Column: p.Column, Path: "policies[" + p.Name + "]",
					Message: fmt.Sprintf("domain %s sees no list %q: make it first, as `weir lists put %s %s --of ATTRIBUTE`", doc.Domain, list, doc.Domain, list)})
				if len(missing) == maxProblems {
					return missing
				}
			}
		}
	}
	return missing.Err()
}

// maxOrphans is how many clients with limits a warning looks at.
const maxOrphans = 100_000

// orphans warns of clients whose limits change nothing with the policies of a snapshot.
func (cp *Compiler) orphans(snapshot *policy.Snapshot, known *records.Table, domain string) []string {
	looked, found, first := 0, 0, ""
	firstHasRecord := false // a removed client keeps its grants, but the user cannot look it up
	for c := range known.ClientsWithLimits(domain) {
		if looked++; looked > maxOrphans {
			break
		}
		err := snapshot.CheckLimits(domain, c.Limits)
		for _, g := range c.Grants {
			if err == nil && (g.OfPeriod || g.Until.IsZero()) {
				_, _, err = snapshot.Quota(domain, g.Limit, nil, 0)
			}
		}
		if err != nil {
			found++
			if !firstHasRecord {
				first, firstHasRecord = c.ID, known.GetClient(domain, c.ID) != nil
				if cp.cfg.ClientLabel != nil {
					first = cp.cfg.ClientLabel(domain, c.ID)
				}
				first += ": " + err.Error()
			}
		}
	}
	if found == 0 {
		return nil
	}
	return []string{fmt.Sprintf("limits or grants of %d clients of domain %s will have no effect then, for example %s", found, domain, first)}
}

// recordPlan returns a change of records in a few lines.
func recordPlan(changes []*weirv1.RecordChange) []string {
	var lines []string
	for i, r := range changes {
		if i == history.PlanLines {
			return append(lines, fmt.Sprintf("%d more records change", len(changes)-i))
		}
		line := ""
		switch what := r.GetWhat().(type) {
		case *weirv1.RecordChange_Client:
			if c, err := records.ParseClient(what.Client); err == nil {
				line = "~ client " + c.Domain + "/" + c.ID
			}
		case *weirv1.RecordChange_List:
			if l, err := records.ParseList(what.List); err == nil {
				line = fmt.Sprintf("~ list %s/%s: %d entries", l.Domain, l.Name, len(l.Entries))
			}
		case *weirv1.RecordChange_RemoveClient:
			line = "- client " + what.RemoveClient.GetDomain() + "/" + what.RemoveClient.GetName()
		case *weirv1.RecordChange_ForgetLabels:
			line = "~ a client of domain " + what.ForgetLabels.GetDomain() + ": earlier labels erased"
		case *weirv1.RecordChange_RemoveList:
			line = "- list " + what.RemoveList.GetDomain() + "/" + what.RemoveList.GetName()
		case *weirv1.RecordChange_Entries:
			line = fmt.Sprintf("~ list %s/%s: %d entries put, %d removed", what.Entries.GetList().GetDomain(), what.Entries.GetList().GetName(), len(what.Entries.GetAdd()), len(what.Entries.GetRemove()))
		}
		if len(line) > history.PlanWidth {
			line = strings.ToValidUTF8(line[:history.PlanWidth], "") + "…"
		}
		lines = append(lines, line)
	}
	return lines
}
