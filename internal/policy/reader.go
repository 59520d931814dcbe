package policy

import (
	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/attribute/urlpath"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// A Reader reads a request's attributes as policies see them, the derived ones included. The zero
// Reader is ready, and does not allocate once it is warm.
type Reader struct {
	sc     choiceScratch
	client string // the attribute that names the client; "" once its record was looked up
	ip     pattern.Address
	of     *Snapshot
	// path is the reading that SelectReading has found, or "" for the attribute path.
	path string
}

// Load makes r read a request. It keeps the arguments until [Reader.Drop].
func (r *Reader) Load(s *Snapshot, f Facts, domain string, attributes []Attribute) {
	r.sc.ask(f, domain, attributes)
	r.client, r.of, r.path = "", s, ""
	if f.Records != nil {
		r.client = s.domains[domain].clientAttribute()
	}
}

// Drop lets go of the request.
func (r *Reader) Drop() {
	r.sc.answered()
	r.sc.facts, r.of = Facts{}, nil
}

// Value returns the value of an attribute, "" if it is absent.
func (r *Reader) Value(attribute string) string {
	if r.client != "" && reserved.OfClient(attribute) {
		r.sc.findClient(r.of, r.client)
		r.client = ""
	}
	return r.sc.Value(attribute)
}

// Impostor reports whether user_agent names a well-known bot, and client_ip is not among that bot's addresses.
// The request's own agent.verified has no effect on it.
func (r *Reader) Impostor() bool { return r.sc.ofAgent(reserved.AgentVerified) == "false" }

// AppendPart appends the value of one part of a policy's key, spelt as it is counted.
func (r *Reader) AppendPart(b []byte, part *document.KeyPart) []byte {
	value, ofPath := r.Value(part.Source()), part.Source() == httpattr.NamePath
	if ofPath && r.path != "" {
		return append(b, part.SpellSource(r.path)...)
	}
	if part.Segment > 0 && value == "" { // as in [Snapshot.ByName]
		return append(b, part.Spell(r.Value(part.Attribute))...)
	}
	if ofPath && urlpath.HasParameters(value) {
		r.sc.stripPath(value)
		value = r.sc.path.value
	}
	if part.Folded {
		r.sc.folded.buffer = r.sc.folded.buffer[:0]
		value = r.sc.folded.fold(value)
	}
	if part.Segment > 0 {
		value = urlpath.Segment(value, part.Segment)
	}
	if part.Canon.None() {
		return append(b, value...)
	}
	r.ip.Reset()
	return append(b, part.Canon.Apply(value, &r.ip, &r.sc.spelled)...)
}

// Client returns the tier and the labels in the record of the request's client, or nil if it has none.
func (r *Reader) Client() (record []Attribute) {
	tier := r.Value("client.tier") // which looks the record up
	if r.sc.client == nil || r.sc.client.former {
		return nil
	}
	if tier != "" {
		record = append(record, Attribute{"tier", tier})
	}
	return append(record, r.sc.client.labels...)
}
