package document

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/adapt/loop"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/canon"
	"github.com/weir-io/weir/internal/policy/strictyaml"
	"github.com/weir-io/weir/internal/policy/when"
)

// maxLimits bounds the limits of one policy: a verdict carries them all.
const maxLimits = 64

var (
	documentFields = []string{"domain", "clients", "respond", "detect", "templates", "policies"}
	policyFields   = []string{
		"name", "id", "labels", "match", "routes", "when", "schedule", "key", "limits", "adapt", "group", "priority", "mode",
		"partition_mode", "fail_mode", "cold_start", "response", "meter", "leave_free", "global", "consistency",
	}
)

// Fields that belong to later versions, and what to do without them. They are refused by
// name, so that an author does not believe that one works.
var (
	laterInDocument = map[string]string{
		"lists": "lists are records: weir lists put DOMAIN NAME VALUE…, and {list: NAME} in match",
		"documents": "this looks like JSON of weir policy get: run that without -o json, or take the documents out " +
			`with jq -r '.documents[] | "---", .text'`,
	}
	laterInPolicy = map[string]string{
		"overrides":  "give the client a record with limits of its own: weir clients set DOMAIN ID --limit POLICY/LIMIT:FIELD=VALUE",
		"durability": "remove it, counts live in memory",
	}
)

// A reader walks the YAML of one document and collects what is wrong with it.
type reader struct {
	strictyaml.Reader

	change    bool     // see ParseChange
	respelled Problems // see Document.respelled
	widenings int      // values and routes that match more requests than in v0.10.0

	nameNotes map[string]Problem // by subject: see noteOnce

	zones      zones
	whens      map[string]*when.Condition // compiled, by their texts
	whenBytes  int                        // of all that were compiled
	whenMemory int                        // bytes that whens take, compiled
	manyWhens  bool                       // whether it was said that they are too many

	templates map[string]*canon.Templates // by attribute
	signals   map[string]*loop.Settings   // by name

	foldedTemplates *canon.Templates // those of path for policies with routes; nil until one needs them

	warnings      Problems
	notOfHTTP     Problems // see Document.NotOfHTTP
	defaultBursts int      // token buckets without a burst
	firstBurst    Problem  // the note of the first of them
}

// Parse reads one document strictly. The error lists every problem with file, line and
// remedy; it is of type [Problems]. The document keeps text.
func Parse(file string, text []byte) (*Document, error) {
	d, problems := parse(file, text, 1)
	if err := problems.Err(); err != nil {
		return nil, err
	}
	return d, nil
}

// parse reads the document of a text that begins on a line of its file. A document that is valid only
// in the legacy reading (see [strictyaml.Loader]) is read so, with a warning.
func parse(file string, text []byte, firstLine int) (*Document, Problems) {
	return parseAs(file, text, firstLine, false)
}

// parseAs is parse, with the bounds of [ParseChange] if change is set.
func parseAs(file string, text []byte, firstLine int, change bool) (*Document, Problems) {
	r := newReader(file)
	r.change = change
	d, problems := r.document(text, firstLine)
	if len(problems) == 0 || d == nil || (change && r.Ambiguous() == nil) { // without d, no text has reached the parser
		return d, problems
	}
	warning := r.Ambiguous()
	if warning == nil {
		warning = new(problems[0])
		warning.Message += "; the text is read as v0.10.0 did, and nodes refuse a change that has this"
	}
	again := newReader(file)
	again.Legacy, again.warnings, again.change = true, Problems{*warning}, change
	if cut, others := again.document(text, firstLine); len(others) == 0 {
		return cut, nil
	}
	return d, problems
}

func newReader(file string) *reader {
	return &reader{
		Reader: strictyaml.Reader{File: file},
		zones:  zones{}, whens: map[string]*when.Condition{}, signals: map[string]*loop.Settings{},
	}
}

// document reads a whole document. A reader reads one.
func (r *reader) document(text []byte, firstLine int) (*Document, Problems) {
	if len(text) > MaxDocument {
		r.ReportAt(firstLine, 1, fmt.Sprintf("%d bytes: a document has at most %d MiB; divide it by domains", len(text), MaxDocument>>20))
		return nil, r.Problems
	}
	if strictyaml.Empty(text) {
		r.ReportAt(0, 0, "the document is empty: it needs a domain and policies")
		return nil, r.Problems
	}
	rest, policies, ok := r.Divide(text, firstLine)
	if !ok {
		return nil, r.Problems.Sorted()
	}
	d := &Document{File: r.File, Text: text}
	r.root(d, rest, len(policies) > 0)
	for i, p := range policies {
		if len(r.Problems) > strictyaml.MaxProblems {
			break // further ones would not be shown
		}
		if n := r.Parse(p); n != nil {
			r.policy(d, n, fmt.Sprintf("policies[%d]", i))
		} else if len(r.Problems) == 0 {
			r.Report(nil, fmt.Sprintf("policies[%d]", i), "blank: write a policy or remove the dash")
		}
	}
	r.unique(d)
	if len(r.Problems) == 0 { // a cap with a mistake of its own may be incomplete
		r.linkBorrowers(d)
		r.checkEventual(d)
		implyNetworks(d)
	}
	d.Warnings, d.Notes, d.respelled, d.size = r.warnings.Sorted(), r.notes(), r.respelled, r.Size()
	d.NotOfHTTP = r.notOfHTTP
	return d, r.Problems.Sorted()
}

// root reads all of a document that is not in its list of policies.
func (r *reader) root(d *Document, rest *strictyaml.Piece, listed bool) {
	before := len(r.Problems)
	n := r.Parse(rest)
	if n == nil {
		if len(r.Problems) == before {
			r.Report(nil, "", "a document needs a domain and policies")
		}
		return
	}
	fields := r.listedFields(n, listed)
	if f := fields["domain"]; f == nil {
		r.Report(nil, "domain", "missing: a document begins with \"domain: NAME\"")
	} else if s, ok := r.domain(f); ok {
		d.Domain = s
	}
	d.ClientAttribute = r.clients(fields["clients"])
	r.readTemplates(fields["templates"])
	f := fields["policies"]
	empty := !listed && f != nil && emptyList(f.Value)
	d.Respond, d.Detect = r.respond(fields["respond"], empty), r.detect(fields["detect"], empty)
	switch {
	case listed && f != nil && !strictyaml.Blank(f.Value):
		r.refuseChange(f.Value, f.Path, "this is indented less than the first policy, so it is ignored: align the dashes of all policies")
	case listed:
	case f == nil:
		r.Report(nil, "policies", "missing: write the policies of the domain, or \"policies: []\" for none")
	case !strictyaml.Blank(f.Value):
		list := f.Value
		if !list.Is(strictyaml.List) {
			r.Report(f.Value, f.Path, "want a list of policies, not %s: begin each with a dash", strictyaml.KindOf(f.Value))
			return
		}
		for i, v := range list.Items {
			r.policy(d, v, fmt.Sprintf("policies[%d]", i))
		}
	}
}

// listedFields reads the document's own fields. If listed is set, the policies were cut
// out of the text, and their blank field is no problem.
func (r *reader) listedFields(n *strictyaml.Node, listed bool) map[string]*strictyaml.Field {
	before := len(r.Problems)
	fields := r.Known(n, "", "want the fields of a document, as \"domain: NAME\"", documentFields, laterInDocument)
	if listed {
		r.Problems = slices.DeleteFunc(r.Problems, func(p Problem) bool {
			return len(r.Problems) > before && p.Path == "policies" && strings.HasPrefix(p.Message, "blank")
		})
	}
	return fields
}

// domain reads a domain. A star must be quoted in YAML, but who writes one gets told by
// the YAML parser.
func (r *reader) domain(f *strictyaml.Field) (string, bool) {
	s, ok := r.TextOf(f)
	if !ok {
		return "", false
	}
	if s != Global && !bounds.IsName(s) {
		r.Report(f.Value, f.Path, "%s is not a domain: %s, or \"*\" for all", strictyaml.Clip(s), bounds.NameRule)
		return "", false
	}
	return s, true
}

// policy reads one policy into d.
func (r *reader) policy(d *Document, n *strictyaml.Node, path string) {
	if strictyaml.Blank(n) {
		r.Report(n, path, "blank: write a policy or remove the dash")
		return
	}
	fields := r.Known(n, path, "want the fields of a policy, as \"name: NAME\"", policyFields, laterInPolicy)
	if len(fields) == 0 {
		return
	}
	p := Policy{Line: n.Line, Column: n.Column}
	if fields["name"] == nil {
		r.Report(n, path+".name", "missing: every policy has a name")
	}
	p.Name = r.NameOf(fields["name"], "")
	p.ID = r.NameOf(fields["id"], p.Name)
	p.Group = r.NameOf(fields["group"], p.Name)
	p.Priority = int(r.Integer(fields["priority"], math.MinInt32, math.MaxInt32, 0))
	p.Mode = Mode(r.word(fields["mode"], modeNames[:], int(Enforce)))
	r.faultModes(&p, fields)
	if f := fields["match"]; f != nil && !strictyaml.Blank(f.Value) {
		before := r.widenings
		p.Match = r.match(f)
		p.Widened = r.widenings > before
		r.adviseDomain(f, d.Domain, p.Match)
	}
	r.routes(&p, fields["routes"])
	p.When = r.when(fields["when"])
	p.Schedules = r.schedules(fields["schedule"])
	p.Labels = r.labels(fields["labels"])
	p.Response = r.response(fields["response"])
	if f := fields["key"]; f == nil {
		r.Report(n, path+".key", "missing: name the attributes that get a bucket each, as [client], or [] for one bucket for all")
	} else if !strictyaml.Blank(f.Value) {
		p.Key = r.key(f, p.Routes)
	}
	if f := fields["limits"]; f == nil {
		r.Report(n, path+".limits", "missing: write at least one limit, or \"limits: unlimited\"")
	} else if !strictyaml.Blank(f.Value) {
		before := len(r.Problems)
		if r.limits(&p, f); len(r.Problems) == before {
			r.adviseForestalled(&p, f)
		}
	}
	if !p.namesPartitionMode {
		p.PartitionMode = p.defaultPartitionMode()
	}
	r.adviseAttributes(n, path, &p)
	p.Adapt = r.adapt(&p, fields["adapt"])
	p.LeaveFree = r.leaveFree(fields["leave_free"])
	p.Meter = r.meter(&p, fields["meter"])
	r.global(&p, fields["global"])
	r.consistency(&p, fields["consistency"])
	d.Policies = append(d.Policies, p)
}

// unique reports names that two policies have, and ids that they cannot share.
func (r *reader) unique(d *Document) {
	names, ids := make(map[string]*Policy, len(d.Policies)), make(map[string][]*Policy, len(d.Policies))
	for i := range d.Policies {
		p := &d.Policies[i]
		if p.Name == "" {
			continue
		}
		var message string
		if twin := names[p.Name]; twin != nil {
			message = fmt.Sprintf("repeated: policy %q begins on line %d already; names are unique in a domain", p.Name, twin.Line)
		} else {
			message = share(p, ids[p.ID])
		}
		if message != "" {
			r.Problems = append(r.Problems, Problem{File: r.File, Line: p.Line, Column: p.Column, Path: "policies[" + p.Name + "]", Message: message})
			continue
		}
		names[p.Name], ids[p.ID] = p, append(ids[p.ID], p)
	}
}

// faultModes reads what a policy does while the owners of its keys are missing. partition_mode strict
// changes the default of fail_mode, and refuses values that would admit more.
func (r *reader) faultModes(p *Policy, fields map[string]*strictyaml.Field) {
	p.PartitionMode = bucket.PartitionMode(r.word(fields["partition_mode"], partitionModeNames[:], int(bucket.PartitionBalanced)))
	p.namesPartitionMode = fields["partition_mode"] != nil && !strictyaml.Blank(fields["partition_mode"].Value)
	strict := p.PartitionMode == bucket.PartitionStrict
	fail := bucket.FailLocal
	if strict {
		fail = bucket.FailClosed
	}
	p.FailMode = bucket.FailMode(r.word(fields["fail_mode"], failModeNames[:], int(fail)))
	p.ColdStart = bucket.ColdStart(r.word(fields["cold_start"], coldStartNames[:], int(bucket.ColdFresh)))
	if f := fields["fail_mode"]; strict && p.FailMode != fail {
		r.Report(f.Value, f.Path, "partition_mode strict admits nothing without the owner: write fail_mode closed, or partition_mode balanced")
	}
	if f := fields["cold_start"]; strict && p.ColdStart == bucket.ColdHalf {
		r.Report(f.Value, f.Path, "partition_mode strict treats lost counts as used up: write cold_start empty, leave it out, or write partition_mode balanced")
	}
}
