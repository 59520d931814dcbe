package document

import (
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// Respond says how attacks on a domain are answered. It is zero in a document that does not say.
type Respond uint8

// The values of the field respond.
const (
	RespondOff     Respond = iota + 1 // incidents get no proposal
	RespondPropose                    // an operator may apply a proposal
	RespondApply                      // proposals are applied at once
)

var respondNames = [...]string{RespondOff: "off", RespondPropose: "propose", RespondApply: "apply"}

// String returns the word that documents use, "" for zero.
func (r Respond) String() string { return respondNames[r] }

// WholeDocument stands for the policy in the [PlanEntry] of a field that belongs to no policy. It is not a name.
const WholeDocument = "(document)"

// respond reads the field respond, which may be absent. empty says that the document lists no policy.
func (r *reader) respond(f *strictyaml.Field, empty bool) Respond {
	if f == nil || strictyaml.Blank(f.Value) {
		return 0
	}
	if f.Value.Is(strictyaml.Bool) { // tools of YAML 1.1 turn off into false
		r.Report(f.Value, f.Path, `want a word, not %s: write "off" in quotes, propose or apply`, f.Value.Text)
		return 0
	}
	r.needsPolicy(f, empty)
	return Respond(r.word(f, respondNames[:], 0))
}

// needsPolicy reports a field of a document that lists no policy.
func (r *reader) needsPolicy(f *strictyaml.Field, empty bool) {
	if empty {
		r.Report(f.Key, f.Path, "a document without policies is not kept, so this would have no effect: "+
			"remove it, or add a policy, as {name: none, key: [], limits: unlimited, mode: off}")
	}
}

// diffRespond returns the entry for a change of respond or detect, if there is one. Either document may be nil.
func diffRespond(domain string, old, new *Document) []PlanEntry {
	text := func(d *Document) string {
		if d == nil || d.Respond == 0 {
			return none
		}
		return d.Respond.String()
	}
	var c changes
	c.add("respond", text(old), text(new))
	c.add("detect", detectText(old), detectText(new))
	if c == nil {
		return nil
	}
	return []PlanEntry{{Domain: domain, Policy: WholeDocument, Action: Change, Changes: c}}
}

func emptyList(n *strictyaml.Node) bool {
	list := n
	return list.Is(strictyaml.List) && len(list.Items) == 0
}
