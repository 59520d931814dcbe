package document

import (
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// maxNotedNames bounds the notes about attributes in one document.
const maxNotedNames = 10

// adviseName notes an ordinary attribute under client. or geo., once for each name. Its policy never
// applies if the writer took it for a derived one. It also notes those that come from user_agent, which proxies
// send only if they are told to.
func (r *reader) adviseName(at *strictyaml.Node, path, name string) {
	r.refuseSegment(at, path, name)
	var note string
	switch {
	case name == reserved.AgentClass:
		note = "weir derives %s from user_agent unless a request sends its own: " +
			"a request with neither has the class none"
	case reserved.OfAgent(name):
		note = "weir derives %s from user_agent unless a request sends its own: requests must send one of the two"
	case reserved.Name(name):
		return
	case strings.HasPrefix(name, "client."):
		note = "requests must send %s: weir derives only client.tier and client.label.NAME"
	case strings.HasPrefix(name, "geo."):
		note = "requests must send %s: weir derives only geo.country, geo.continent and geo.asn"
	default:
		return
	}
	r.noteOnce(name, r.Problem(at, path, note, strictyaml.Clip(name)))
}

// adviseMisfit says why weir does not produce a value for an attribute, unless why is empty. For the attributes
// of the agent that is a note and no refusal, since requests may send values of their own.
func (r *reader) adviseMisfit(at *strictyaml.Node, path, attribute, text, why string) {
	switch {
	case why == "":
	case reserved.OfAgent(attribute):
		r.noteOnce(why, r.Problem(at, path, "%s", why))
	case mayBeCallersOwn(attribute, text):
		r.warn(at, path, "%s", why)
		r.notOfHTTP = append(r.notOfHTTP, r.warnings[len(r.warnings)-1])
	default:
		r.refuseChange(at, path, "%s", why)
	}
}

// mayBeCallersOwn reports whether a text is a relative path, or a host with a port. A caller may send those as
// attributes of its own, as Envoy's descriptors do.
func mayBeCallersOwn(attribute, text string) bool {
	switch attribute {
	case httpattr.NamePath:
		isRegexp := strings.HasPrefix(text, "^") || strings.HasPrefix(text, ".*")
		return !strings.HasPrefix(text, "/") && !isRegexp && !strings.Contains(text, "?") && !strings.Contains(text, "://")
	case httpattr.NameHost:
		return strings.Contains(text, ":") && !strings.Contains(text, "/")
	}
	return false
}

// noteOnce keeps the first note on a subject.
func (r *reader) noteOnce(subject string, note Problem) {
	if _, noted := r.nameNotes[subject]; !noted && len(r.nameNotes) < maxNotedNames {
		if r.nameNotes == nil {
			r.nameNotes = map[string]Problem{}
		}
		r.nameNotes[subject] = note
	}
}
