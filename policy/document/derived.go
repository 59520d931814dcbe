package document

import (
	"strings"

	"github.com/goccy/go-yaml/token"

	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/policy/strictyaml"
)

// maxNotedNames bounds the notes of adviseName in one document.
const maxNotedNames = 10

// adviseName notes an ordinary attribute under client. or geo., once for each name. Its policy never
// applies if the writer took it for a derived one. It also notes those that come from user_agent, which proxies
// send only if they are told to.
func (r *reader) adviseName(at *token.Token, path, name string) {
	var note string
	switch {
	case reserved.OfAgent(name):
		note = "requests must send user_agent, from which weir derives %s"
	case reserved.Name(name):
		return
	case strings.HasPrefix(name, "client."):
		note = "requests must send %s: weir derives only client.tier and client.label.NAME"
	case strings.HasPrefix(name, "geo."):
		note = "requests must send %s: weir derives only geo.country, geo.continent and geo.asn"
	default:
		return
	}
	r.notForOldNodes(r.Problem(at, path, "name the attribute %s only once all nodes are upgraded", strictyaml.Clip(name)))
	if _, noted := r.nameNotes[name]; !noted && len(r.nameNotes) < maxNotedNames {
		if r.nameNotes == nil {
			r.nameNotes = map[string]Problem{}
		}
		r.nameNotes[name] = r.Problem(at, path, note, strictyaml.Clip(name))
	}
}
