package state

import (
	"slices"
	"strings"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	maxEmergencies    = 16       // at a time
	maxEmergencyBytes = 64 << 10 // of its documents as they are in the log
)

// changeEmergency starts or ends an emergency. Expiry is not written to the log: every node
// compares the end with its own clock. Expired emergencies are removed with the next change.
func (st *State) changeEmergency(o Origin, c *weirv1.ChangeEmergency) Result {
	if made, again := st.Made(o.ID); again {
		return made
	}
	if refused := st.check(&o, false, nil); refused.Err() != nil {
		return refused
	}
	if refused := st.checkEmergency(o.Time, c); refused.Err() != nil {
		return refused
	}
	r := &Revision{Kind: weirv1.ChangeKind_CHANGE_KIND_EMERGENCY}
	for _, e := range st.Emergencies {
		if c.GetForNanos() == 0 && e.GetEmergency().GetName() == c.GetName() {
			r.Domains = slices.Clone(e.GetEmergency().GetDomains())
		}
	}
	st.Emergencies = slices.DeleteFunc(slices.Clone(st.Emergencies), func(e *weirv1.StoredEmergency) bool {
		return e.GetEmergency().GetUntilNanos() <= o.Time || e.GetEmergency().GetName() == c.GetName()
	})
	for _, d := range c.GetDocuments() {
		d.TimeNanos = o.Time
		r.Domains = append(r.Domains, d.GetDomain())
	}
	for _, b := range c.GetBypass() {
		if domain, _, _ := strings.Cut(b, "/"); !slices.Contains(r.Domains, domain) {
			r.Domains = append(r.Domains, domain)
		}
	}
	st.record(&o, r)
	if c.GetForNanos() > 0 {
		started := &weirv1.StoredEmergency{Documents: c.GetDocuments(), Emergency: &weirv1.Emergency{
			Name: c.GetName(), UntilNanos: o.Time + c.GetForNanos(), Domains: r.Domains, Bypass: c.GetBypass(), Version: uint64(st.Version), Actor: o.Actor, ChangeReason: o.Reason,
		}}
		i, _ := slices.BinarySearchFunc(st.Emergencies, c.GetName(), func(e *weirv1.StoredEmergency, name string) int {
			return strings.Compare(e.GetEmergency().GetName(), name)
		})
		st.Emergencies = slices.Insert(st.Emergencies, i, started)
	}
	return st.result()
}

// checkEmergency returns the refusal of an emergency that cannot start or end at a time.
func (st *State) checkEmergency(now int64, c *weirv1.ChangeEmergency) Result {
	running, there, size := 0, false, 0
	for _, e := range st.Emergencies {
		if e.GetEmergency().GetUntilNanos() > now {
			running++
			there = there || e.GetEmergency().GetName() == c.GetName()
		}
	}
	for _, d := range c.GetDocuments() {
		size += len(d.GetPacked())
	}
	switch {
	case c.GetForNanos() <= 0 && !there:
		return st.Refuse(ErrInvalid, "%v: emergency %q does not run", ErrNoRecord, c.GetName())
	case c.GetForNanos() <= 0:
	case there:
		return st.Refuse(ErrInvalid, "emergency %q runs already: end it first, or take another name", c.GetName())
	case running >= maxEmergencies:
		return st.Refuse(ErrInvalid, "%d emergencies run already: end one first", running)
	case size > maxEmergencyBytes || now > now+c.GetForNanos():
		return st.Refuse(ErrInvalid, "emergency %q is too large", c.GetName())
	}
	return st.result()
}
