package document

import (
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// CheckOldNodes returns [Problems] if nodes of release 6bfe06e would refuse or misread the document.
func (d *Document) CheckOldNodes() error { return d.unreadable.Err() }

// notForOldNodes notes that nodes of release 6bfe06e would refuse or misread what stands at p. The
// message of p is the remedy.
func (r *reader) notForOldNodes(p Problem) {
	if len(r.unreadable) <= strictyaml.MaxProblems {
		p.Message = "a member may be of release v0.2.0, which would refuse or misread this: " + p.Message
		r.unreadable = append(r.unreadable, p)
	}
}

// respell replaces a text by its usual spelling, which alone old nodes read. It leaves other values alone.
func (r *reader) respell(n ast.Node, path string, usual func(string) string) {
	text, ok := n.(*ast.StringNode)
	if !ok {
		return
	}
	if s := usual(text.Value); s != text.Value {
		text.Value = s
		r.notForOldNodes(r.Problem(text.Token, path, "write %s", strictyaml.Clip(s)))
	}
}

// foldWord respells a field that is one of the words in another letter case. The field may be absent.
func (r *reader) foldWord(f *strictyaml.Field, words ...string) {
	if f == nil {
		return
	}
	r.respell(f.Value, f.Path, func(s string) string {
		if lower := strings.ToLower(s); slices.Contains(words, lower) {
			return lower
		}
		return s
	})
}

// word is [strictyaml.Reader.OneOf] in any letter case.
func (r *reader) word(f *strictyaml.Field, words []string, def int) int {
	r.foldWord(f, words...)
	return r.OneOf(f, words, def)
}

// maskedNetworks notes networks in the attribute in which Envoy sends networks. Old nodes fit only
// addresses to them, so the policy would not apply there.
func (r *reader) maskedNetworks(at *token.Token, path string, match []Condition) {
	for i := range match {
		if c := &match[i]; len(c.Nets) > 0 && strings.HasPrefix(c.Attribute, "masked_remote_address") {
			r.notForOldNodes(r.Problem(at, strictyaml.Join(path, c.Attribute),
				"compare the network as a string in when, or finish the upgrade first"))
		}
	}
}
