package body

import (
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Plan is what a change of policies does, or did if it was applied.
type Plan struct {
	PolicyVersion uint64      `json:"policy_version"`
	Applied       bool        `json:"applied"` // the change was made; false for a dry run and if nothing changes
	Plan          []PlanEntry `json:"plan"`
	Warnings      []string    `json:"warnings"`
}

// A PlanEntry is what happens to one policy.
type PlanEntry struct {
	Domain    string   `json:"domain"`
	Policy    string   `json:"policy"`
	Action    string   `json:"action"` // add, change or remove
	Changes   []string `json:"changes,omitempty"`
	FreshKeys string   `json:"fresh_keys,omitempty"`
}

// OfPlan returns the body of the answer to a change that was made, or only planned.
func OfPlan(r *weirv1.ApplyPoliciesResponse, dryRun bool) Plan {
	return Plan{
		PolicyVersion: r.GetPolicyVersion(), Applied: !dryRun && len(r.GetPlan()) > 0,
		Plan: planOf(r.GetPlan()), Warnings: append([]string{}, r.GetWarnings()...),
	}
}

func planOf(in []*weirv1.PlanEntry) []PlanEntry {
	plan := make([]PlanEntry, 0, len(in))
	for _, e := range in {
		plan = append(plan, PlanEntry{
			Domain: e.GetDomain(), Policy: e.GetPolicy(), Action: weirv1.Word(e.GetAction()), Changes: e.GetChanges(), FreshKeys: e.GetFreshKeys(),
		})
	}
	return plan
}

// Policies are the documents in force.
type Policies struct {
	Documents     []Document    `json:"documents"`
	PolicyVersion uint64        `json:"policy_version"`
	PolicyHash    string        `json:"policy_hash"`
	Quarantined   []Quarantined `json:"quarantined"` // documents that the node cannot put in force
	NextCursor    string        `json:"next_cursor,omitempty"`
}

// A Quarantined is a document that a node cannot put in force. An earlier one of its domain
// is.
type Quarantined struct {
	Domain  string `json:"domain"`
	Version uint64 `json:"version"`
	Reason  string `json:"reason"`
}

// A Document is one domain's document as it was written, and the change that made it what
// it is.
type Document struct {
	Domain       string    `json:"domain"`
	Version      uint64    `json:"version"` // policy version of the change
	Actor        string    `json:"actor"`
	ChangeReason string    `json:"change_reason"`
	Time         time.Time `json:"time,omitzero"`
	File         string    `json:"file,omitempty"`
	Text         string    `json:"text"`
}

// timeOf returns a time of the protocol, the zero time for 0.
func timeOf(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos).UTC()
}

// OfPolicies returns the body of the documents in force.
func OfPolicies(r *weirv1.GetPoliciesResponse) Policies {
	p := Policies{Documents: make([]Document, 0, len(r.GetDocuments())), PolicyVersion: r.GetPolicyVersion(), PolicyHash: r.GetPolicyHash(), Quarantined: []Quarantined{}}
	for _, q := range r.GetQuarantined() {
		p.Quarantined = append(p.Quarantined, Quarantined{Domain: q.GetDomain(), Version: q.GetVersion(), Reason: q.GetReason()})
	}
	for _, d := range r.GetDocuments() {
		p.Documents = append(p.Documents, Document{
			Domain: d.GetDomain(), Version: d.GetVersion(), Actor: d.GetActor(), ChangeReason: d.GetChangeReason(), Time: timeOf(d.GetTimeNanos()),
			File: d.GetFile(), Text: d.GetText(),
		})
	}
	return p
}
