package securitycmd

import (
	"hash/crc32"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attack/respond"
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/simulate/accesslog"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A scan runs a detector over records in their own time.
type scan struct {
	domain   string
	detector *detect.Detector
	recent   respond.Recent
	next     time.Time // the end of the present round; zero before the first record
	open     map[string]*finding
	all      []*finding // in the order of their detection

	table      *records.Table
	noPolicies *policy.Snapshot // finds what the records decide by themselves
	choice     policy.Choice
	reader     policy.Reader
	attributes []policy.Attribute
}

// A finding is the latest version of an incident, and its proposal.
type finding struct {
	incident detect.Incident
	proposal *weirv1.Proposal
	proposed time.Time
	subjects int    // how many it had then
	target   string // and which target
}

func newScan(domain string, table *records.Table) (*scan, error) {
	none, _, err := policy.Compile(nil, nil, 1, policy.Secret{})
	return &scan{
		domain: domain, detector: detect.New(detect.Config{Domain: domain}), open: map[string]*finding{},
		table: table, noPolicies: none,
	}, err
}

// add ends the rounds before a record, and notes it.
func (s *scan) add(rec *accesslog.Record) {
	for !s.next.IsZero() && !rec.Time.Before(s.next) {
		if s.step(); len(s.open) == 0 {
			break
		}
	}
	if !rec.Time.Before(s.next) {
		s.next = rec.Time.Truncate(detect.Round).Add(detect.Round).UTC()
	}
	e := s.event(rec)
	facts := policy.Facts{Now: e.At, Records: s.table}
	s.noPolicies.Choose(facts, s.domain, s.attributes, &s.choice)
	if s.choice.Access == policy.Allow {
		return
	}
	e.Denied = e.Denied || s.choice.Access == policy.Block
	s.reader.Load(s.noPolicies, facts, s.domain, s.attributes)
	e.Impostor = s.reader.Impostor()
	s.detector.Add(&e)
	s.recent.Add(&e)
}

// event returns the event of a record, and leaves its attributes in s.
func (s *scan) event(rec *accesslog.Record) detect.Event {
	e := detect.Event{At: rec.Time.UnixNano(), Addr: rec.Request.Client}
	s.attributes = s.attributes[:0]
	for name, value := range rec.Attributes() {
		s.attributes = append(s.attributes, policy.Attribute{Key: name, Value: value})
		switch name {
		case detect.UserAgent:
			e.Agent = value
		case detect.Path:
			e.Path = value
		case httpattr.NameMethod:
			e.Method = value
		case "status":
			e.Status, _ = strconv.Atoi(value) // three digits
			e.Denied = value == "429"
		}
	}
	e.UserAttribute, e.User = userOf(s.attributes)
	if _, query, _ := strings.Cut(rec.Request.Target, "?"); query != "" {
		e.Query = max(crc32.ChecksumIEEE([]byte(query)), 1)
	}
	return e
}

// userOf returns the attribute that names a request's user at a node, and its value.
func userOf(attributes []policy.Attribute) (name, value string) {
	for _, name := range detect.UserAttributes {
		for _, a := range attributes {
			if a.Key == name && a.Value != "" {
				return name, a.Value
			}
		}
	}
	return "", ""
}

// step ends the present round. After a pause, which is longer for remarks, an incident gets a new proposal if it
// has grown, or if the last simulation had none of its requests.
func (s *scan) step() {
	now := s.next
	s.next = now.Add(detect.Round)
	found := s.detector.Step(now)
	s.recent.Follow(found)
	for _, in := range found {
		f := s.open[in.ID]
		if f == nil {
			f = &finding{}
			s.open[in.ID], s.all = f, append(s.all, f)
		}
		if in.Rule != f.incident.Rule || in.Severity != f.incident.Severity {
			f.proposal = nil
		}
		f.incident = in
		stale := len(in.Subjects) > f.subjects || in.Target != f.target || f.proposal.GetAttackChecks() == 0
		pause := time.Minute
		if in.Severity == detect.Info {
			pause = respond.Window
		}
		if f.proposal == nil || stale && now.Sub(f.proposed) >= pause {
			f.proposal = s.recent.Propose(s.domain, &in, now)
			f.proposed, f.subjects, f.target = now, len(in.Subjects), in.Target
		}
		if !in.Open {
			delete(s.open, in.ID)
		}
	}
}

func (s *scan) incidents() []*weirv1.Incident {
	all := make([]*weirv1.Incident, len(s.all))
	for i, f := range s.all {
		all[i] = respond.Incident(s.domain, &f.incident)
		all[i].Proposal = f.proposal
	}
	return all
}
