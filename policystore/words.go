package policystore

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// maxDescribed is how many documents or records of one change an audit record describes.
const maxDescribed = 16

// A summary collects what an audit record says of the objects of a change.
type summary struct {
	terse                  bool                           // see Config.TerseAudit
	label                  func(domain, id string) string // see Config.ClientLabel
	objects, before, after []string
}

func (s *summary) add(object, before, after string) {
	s.objects = append(s.objects, object)
	s.before, s.after = append(s.before, object+": "+before), append(s.after, object+": "+after)
}

// more notes that the change has n objects, of which some may not be described.
func (s *summary) more(n int) {
	if n > len(s.objects) {
		s.objects = append(s.objects, fmt.Sprintf("and %d more", n-len(s.objects)))
	}
}

func (s *summary) words(action string) *weirv1.AuditWords {
	return &weirv1.AuditWords{
		Action: action, Object: strings.Join(s.objects, ", "), Before: strings.Join(s.before, "; "), After: strings.Join(s.after, "; "),
	}
}

// changeWords returns the audit record of a change that the leader has tried on st. The words may differ between
// releases, since the entry carries them.
func changeWords(st *state.State, c *Change, s summary) *weirv1.AuditWords {
	var action string
	switch {
	case c.Principals != nil:
		action = s.principal(st.Principals, c.Principals, c.Time)
	case c.Regions != nil:
		action = s.regions(st.Regions, c.Regions)
	case c.Emergency != nil:
		action = s.emergency(c)
	case c.Warm != nil:
		action, s.objects, s.after = "cluster.warm", []string{cmp.Or(c.Warm.GetDomain(), "*")}, []string{"warm"}
	case c.Move != nil:
		action = s.move(st, c.Move)
	case len(c.Records) > 0:
		action = s.records(st.Records, c.Records)
	case len(c.Documents) > 0:
		action = s.documents(st, c)
	default:
		_, action = c.Kind()
	}
	if !s.terse {
		s.after = append(s.after, c.Plan...)
	}
	w := s.words(action)
	w.ChangeId, w.TimeNanos, w.Reason = c.ID[:], c.Time, c.Reason
	w.Actor, w.Credential, w.Address = cmp.Or(c.Actor, Anonymous), c.Credential, c.Address
	return w
}

// Anonymous is the actor of an audit record whose caller has no name.
const Anonymous = "anonymous"

func (s *summary) documents(st *state.State, c *Change) (action string) {
	for _, d := range c.Documents[:min(len(c.Documents), maxDescribed)] {
		before, after := "none", "none"
		if d.Text != "" {
			after = fmt.Sprintf("version %d, sha256 %x", st.Version+1, sha256.Sum256([]byte(d.Text)))
		}
		if was := st.Domain(d.Domain); was != nil && !was.Newest().Text.Empty() {
			before = fmt.Sprintf("version %d", was.Newest().Version)
			if text, err := was.Newest().Text.Unpack(); err == nil {
				if before += fmt.Sprintf(", sha256 %x", sha256.Sum256([]byte(text))); text == d.Text {
					after = "unchanged"
				}
			}
		}
		s.add(d.Domain, before, after)
	}
	s.more(len(c.Documents))
	switch {
	case c.Seed:
		return "policies.seed"
	case c.Rollout != nil:
		return "rollout.start"
	case c.RollbackTo != 0:
		s.after = append(s.after, fmt.Sprintf("as at version %d", c.RollbackTo))
		return "policies.rollback"
	case !slices.ContainsFunc(c.Documents, func(d Document) bool { return d.Text != "" }):
		return "policies.delete"
	}
	return "policies.apply"
}

func (s *summary) emergency(c *Change) (action string) {
	e := c.Emergency
	if e.GetForNanos() <= 0 {
		s.add(e.GetName(), "running", "ended")
		return "emergency.end"
	}
	after := []string{"until " + date(c.Time+e.GetForNanos())}
	for _, d := range e.GetDocuments()[:min(len(e.GetDocuments()), maxDescribed)] {
		if text, err := state.TextOf(d).Unpack(); err == nil {
			after = append(after, fmt.Sprintf("on top of %s sha256 %x", d.GetDomain(), sha256.Sum256([]byte(text))))
		}
	}
	s.add(e.GetName(), "none", strings.Join(after, ", "))
	return "emergency.start"
}

func (s *summary) move(st *state.State, m *weirv1.MoveRollout) (action string) {
	r := st.Rollout(m.GetSeen().GetDomain()).GetRollout()
	stages, after := r.GetTerms().GetStages(), "promoted"
	switch next := slices.IndexFunc(stages, func(percent uint32) bool { return percent > r.GetPercent() }); {
	case m.GetMove() == weirv1.RolloutMove_ROLLOUT_MOVE_ABORT:
		after = "aborted"
	case m.GetMove() == weirv1.RolloutMove_ROLLOUT_MOVE_STEP && next >= 0:
		after = fmt.Sprintf("at stage %d", stages[next])
	}
	s.add(r.GetDomain(), fmt.Sprintf("rollout %d at stage %s", r.GetVersion(), r.GetStage()), after)
	return "rollout." + weirv1.Word(m.GetMove())
}

func (s *summary) records(was *records.Table, changes []*weirv1.RecordChange) (action string) {
	for _, change := range changes[:min(len(changes), maxDescribed)] {
		switch what := change.GetWhat().(type) {
		case *weirv1.RecordChange_Client:
			if c, err := records.ParseClient(what.Client); err == nil {
				s.client(c.Domain, c.ID, was.GetClient(c.Domain, c.ID), c)
			}
			action = "clients.change"
		case *weirv1.RecordChange_RemoveClient:
			domain, id := what.RemoveClient.GetDomain(), what.RemoveClient.GetName()
			s.client(domain, id, was.GetClient(domain, id), nil)
			action = "clients.change"
		case *weirv1.RecordChange_ForgetLabels:
			s.objects = append(s.objects, what.ForgetLabels.GetDomain()) // the client is to be forgotten
			action = "clients.change"
		case *weirv1.RecordChange_List:
			if l, err := records.ParseList(what.List); err == nil {
				s.add(l.Domain+"/"+l.Name, listWords(was.GetList(l.Domain, l.Name)), listWords(l))
			}
		case *weirv1.RecordChange_RemoveList:
			domain, name := what.RemoveList.GetDomain(), what.RemoveList.GetName()
			s.add(domain+"/"+name, listWords(was.GetList(domain, name)), "none")
		case *weirv1.RecordChange_Entries:
			domain, name := what.Entries.GetList().GetDomain(), what.Entries.GetList().GetName()
			s.objects = append(s.objects, domain+"/"+name) // the plan counts the entries; the list may have millions
		}
	}
	s.more(len(changes))
	return cmp.Or(action, "lists.change")
}

func (s *summary) client(domain, id string, before, after *records.Client) {
	if s.terse {
		id = fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(id)))
	} else {
		id = s.label(domain, id)
	}
	s.add(domain+"/"+id, s.clientWords(before, after), s.clientWords(after, before))
}

// clientWords returns what a client's record enforces. Its labels and its note are left out: they are free text.
// So are the grants that the other record of the change has too, which may be nil.
func (s *summary) clientWords(c, other *records.Client) string {
	if c == nil {
		return "none"
	}
	grants := maps.Clone(c.Grants)
	if other != nil {
		maps.DeleteFunc(grants, func(id string, g terms.Grant) bool { return other.Grants[id] == g })
	}
	if len(grants) == 0 {
		grants = nil
	}
	text, err := json.Marshal(&records.Client{
		Domain: c.Domain, ID: s.label(c.Domain, c.ID), Tier: c.Tier,
		Access: c.Access, AccessUntil: c.AccessUntil, Limits: c.Limits, Expires: c.Expires,
		Overrides: c.Overrides, Month: c.Month, Grants: grants,
		Start: c.Start, TierUntil: c.TierUntil, NextTier: c.NextTier, NextAccess: c.NextAccess,
	})
	if err != nil || s.terse {
		return "a record"
	}
	return string(text)
}

// listWords describes a list without its values, which may be secrets.
func listWords(l *records.List) string {
	if l == nil {
		return "none"
	}
	return fmt.Sprintf("%d entries of %s, action %s", len(l.Entries), l.Attribute, cmp.Or(l.Action, "none"))
}

var principalActions = map[auth.Action]string{
	auth.Bootstrap: "auth.bootstrap", auth.CreateKey: "auth.key.create", auth.RevokeKey: "auth.key.revoke", auth.RotateKey: "auth.key.rotate",
	auth.PutPrincipal: "auth.principal.put", auth.DeletePrincipal: "auth.principal.delete",
}

func (s *summary) principal(was *auth.Table, c *auth.Change, now int64) (action string) {
	before, name := was.Subject(c), cmp.Or(c.Name, "key "+c.KeyID)
	if before != nil {
		name = before.Name
	}
	after := before
	if t, err := was.Apply(c, now); err == nil {
		after = t.Principal(name)
	}
	s.add(name, principalWords(before), principalWords(after))
	return principalActions[c.Action]
}

// principalWords describes a principal. It names keys by their ids, and its domains come last, since they may be cut.
func principalWords(p *auth.Principal) string {
	if p == nil {
		return "none"
	}
	until := func(end int64) string {
		if end == 0 {
			return ""
		}
		return " until " + date(end)
	}
	var keys []string
	for _, k := range p.Keys {
		keys = append(keys, k.ID+until(k.Expires))
	}
	return fmt.Sprintf("roles %v%s, keys %v, domains %v", p.Roles.Names(), until(p.Expires), keys, []string(p.Scope))
}

func date(nanos int64) string { return time.Unix(0, nanos).UTC().Format(time.RFC3339) }

// memberWords returns the audit record of a change of the table, nil if no member changes.
func memberWords(was *ring.Table, c *ring.Change, leader string) *weirv1.AuditWords {
	if c.Members == nil {
		return nil
	}
	describe := func(m ring.Member) string {
		return fmt.Sprintf("%s at %s, boot %d", weirv1.Word(weirv1.Member_State(m.State)), m.PeerAddr, m.Boot)
	}
	var s summary
	for _, m := range c.Members {
		switch i := was.Find(m.ID); {
		case i < 0:
			s.add(m.ID, "none", describe(m))
		case was.Members[i] != m:
			s.add(m.ID, describe(was.Members[i]), describe(m))
		}
	}
	for _, m := range was.Members {
		if !slices.ContainsFunc(c.Members, func(stays ring.Member) bool { return stays.ID == m.ID }) {
			s.add(m.ID, describe(m), "none")
		}
	}
	if len(s.objects) == 0 {
		return nil
	}
	w := s.words("members.change")
	w.Actor = leader
	return w
}
