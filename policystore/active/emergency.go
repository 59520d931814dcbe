package active

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/statelessdoc"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The bounds of an emergency.
const (
	minEmergency     = time.Second
	maxEmergency     = 7 * 24 * time.Hour
	maxEmergencyName = 24
	maxEmergencyText = 64 << 10 // bytes of all its documents
)

var errLargeEmergency = fmt.Errorf("%w: the documents of an emergency have at most %d KiB: name only the policies to put on top",
	state.ErrInvalid, maxEmergencyText>>10)

// StartEmergency returns the change that starts an emergency: documents whose policies are put
// on top, or policies that count as off, each as DOMAIN/POLICY.
func StartEmergency(name string, lasts time.Duration, documents []state.Document, bypass []string) (state.Change, error) {
	switch {
	case !bounds.IsName(name) || len(name) > maxEmergencyName:
		return state.Change{}, fmt.Errorf("%w: %q is no name of an emergency: give it at most %d characters; %s", state.ErrInvalid, name, maxEmergencyName, bounds.NameRule)
	case lasts < minEmergency || lasts > maxEmergency:
		return state.Change{}, fmt.Errorf("%w: an emergency lasts 1 s to 7 days, not %v: apply policies that are to stay", state.ErrInvalid, lasts)
	case (len(documents) > 0) == (len(bypass) > 0):
		return state.Change{}, fmt.Errorf("%w: an emergency has either documents or policies to bypass", state.ErrInvalid)
	}
	c := &weirv1.ChangeEmergency{Name: name, ForNanos: int64(lasts), Bypass: bypass}
	size := 0
	for _, in := range documents {
		if size+len(in.Text) > maxEmergencyText {
			return state.Change{}, errLargeEmergency
		}
		doc, err := parseChange(in.File, []byte(in.Text))
		if err != nil {
			return state.Change{}, err
		}
		if size += doc.Size(); size > maxEmergencyText {
			return state.Change{}, errLargeEmergency
		}
		if doc.Detect != nil {
			return state.Change{}, fmt.Errorf("%w: an emergency cannot change detect: remove it, and use weir policy apply", state.ErrInvalid)
		}
		if doc.Respond != 0 {
			return state.Change{}, fmt.Errorf("%w: an emergency cannot change respond: remove it, and use weir policy apply", state.ErrInvalid)
		}
		for _, p := range doc.Policies {
			if full := emergencyPolicy(name, p.Name); len(full) > bounds.MaxName || p.Unlimited {
				return state.Change{}, fmt.Errorf("%w: policy %s: an emergency can only tighten, and %q has to have at most %d characters", state.ErrInvalid, p.Name, full, bounds.MaxName)
			}
		}
		c.Documents = append(c.Documents, &weirv1.StoredDocument{Domain: doc.Domain, Packed: state.Pack(in.Text).Bytes(), File: in.File})
	}
	return state.Change{Emergency: c}, nil
}

// EndEmergency returns the change that ends an emergency.
func EndEmergency(name string) state.Change {
	return state.Change{Emergency: &weirv1.ChangeEmergency{Name: name}}
}

func emergencyPolicy(emergency, policy string) string { return "emergency:" + emergency + ":" + policy }

// dryRunEmergency checks an emergency at the leader.
func (cp *Compiler) dryRunEmergency(was *Set, st *state.State, change *state.Change) state.Result {
	c := change.Emergency
	change.Time -= int64(change.Lead) // the log counts the emergency's end from it
	if refused := st.Check(&state.Change{Origin: change.Origin}); refused.Err() != nil {
		return refused
	}
	verb := "start"
	if c.GetForNanos() == 0 {
		verb = "end"
	}
	change.Plan = []string{fmt.Sprintf("%s emergency %s", verb, c.GetName())}
	for _, target := range c.GetBypass()[:min(len(c.GetBypass()), history.PlanLines-1)] {
		change.Plan = append(change.Plan, "~ "+target+": bypassed")
	}
	probe := &weirv1.StoredEmergency{Emergency: &weirv1.Emergency{Name: c.GetName(), Bypass: c.GetBypass()}, Documents: c.GetDocuments()}
	docs, err := overlay(was.Docs, []*weirv1.StoredEmergency{probe})
	if err == nil && cp.cfg.Stateless { // a missing list counts as empty there
		err = statelessdoc.Check(docs...)
	} else if err == nil && !cp.cfg.AcceptsMissingLists {
		err = missingLists(docs, st.Records)
	}
	if err == nil {
		_, _, err = cp.compile(was.Snapshot, docs, st.Version+1, st.Identity.Secret)
	}
	if err != nil {
		return st.Refuse(state.ErrInvalid, "emergency %s: %v", c.GetName(), err)
	}
	return st.Check(&state.Change{Origin: change.Origin})
}

// running returns the emergencies that have not ended at a time, and when the next one does, 0
// if none runs.
func running(st *state.State, now int64) (active []*weirv1.StoredEmergency, next int64) {
	for _, e := range st.Emergencies {
		if until := e.GetEmergency().GetUntilNanos(); until > now {
			active = append(active, e)
			if next == 0 || until < next {
				next = until
			}
		}
	}
	return active, next
}

// overlay returns documents with emergencies on top: their policies are added, in groups of
// their own, and those to be bypassed deny nothing. Documents that no emergency names are the same.
func overlay(docs []*document.Document, active []*weirv1.StoredEmergency) ([]*document.Document, error) {
	if len(active) == 0 {
		return docs, nil
	}
	docs = slices.Clone(docs)
	for _, e := range active {
		name, until := e.GetEmergency().GetName(), e.GetEmergency().GetUntilNanos()
		for _, stored := range e.GetDocuments() {
			text, err := state.TextOf(stored).Unpack()
			if err != nil {
				return nil, err
			}
			extra, err := parse(stored.GetFile(), []byte(text))
			if err != nil {
				return nil, err
			}
			for i := range extra.Policies {
				p := &extra.Policies[i]
				p.By, p.EndsAt = "emergency:"+name, until
				p.Name, p.Group, p.ID = emergencyPolicy(name, p.Name), emergencyPolicy(name, p.Group), emergencyPolicy(name, p.ID)
			}
			docs = replaced(docs, extra.Domain, e, func(d *document.Document) { d.Policies = append(d.Policies, extra.Policies...) })
		}
		for _, target := range e.GetEmergency().GetBypass() {
			domain, policy, _ := strings.Cut(target, "/")
			found := false
			docs = replaced(docs, domain, e, func(d *document.Document) {
				id := policy
				if at := slices.IndexFunc(d.Policies, func(p document.Policy) bool { return p.Name == policy }); at >= 0 {
					id = d.Policies[at].ID
				}
				for i := range d.Policies {
					// Another plan would deny by the same count.
					if p := &d.Policies[i]; p.Name == policy || p.Shares && p.ID == id {
						found = true
						if p.Mode == document.Enforce || p.ResumesAt != 0 {
							p.ResumesAt = max(p.ResumesAt, until)
						}
						if mode := bypassed(p); mode != document.Shadow || p.Mode != document.Shadow { // a metered shadow stays as it is
							p.Mode, p.By = mode, "emergency:"+name
						}
					}
				}
			})
			if !found && e.GetEmergency().GetVersion() == 0 { // once it runs, policies may go
				return nil, fmt.Errorf("bypass %s: there is no such policy: write DOMAIN/POLICY as weir policy get shows them", target)
			}
		}
	}
	return docs, nil
}

// bypassed returns the mode of a policy that an emergency bypasses. A metered one goes on counting what is served.
func bypassed(p *document.Policy) document.Mode {
	if p.Meter != nil && p.Mode != document.Off {
		return document.Shadow
	}
	return document.Off
}

// replaced returns docs with a changed copy of one domain's document. Its text says why it
// differs, so that it is compiled anew when the emergency ends.
func replaced(docs []*document.Document, domain string, e *weirv1.StoredEmergency, change func(*document.Document)) []*document.Document {
	i, there := slices.BinarySearchFunc(docs, domain, byDomain)
	was := &document.Document{Domain: domain, Version: bucket.PolicyVersion(max(1, e.GetEmergency().GetVersion()))}
	if there {
		was = docs[i]
	}
	next := *was
	next.Policies = slices.Clone(was.Policies)
	change(&next)
	next.Text = fmt.Appendf(slices.Clone(was.Text), "\n# emergency %s, version %d", e.GetEmergency().GetName(), e.GetEmergency().GetVersion())
	next.LimitHistory = document.NextHistory(was, &next, document.Usage{})
	if added := e.GetDocuments(); len(added) > 0 {
		next.LimitBirths = document.NextBirths(was, &next, bucket.Additive, added[0].GetTimeNanos())
	}
	if there {
		docs[i] = &next
		return docs
	}
	return slices.Insert(docs, i, &next)
}
