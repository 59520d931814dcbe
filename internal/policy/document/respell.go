package document

import (
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// respell replaces a text by its usual spelling. It leaves other values alone.
func (r *reader) respell(n *strictyaml.Node, path string, usual func(string) string) {
	text := n
	if !text.Is(strictyaml.String) {
		return
	}
	if s := usual(text.Text); s != text.Text {
		text.Text = s
		if r.respelled == nil {
			r.respelled = Problems{r.Problem(text, path, "write %s", strictyaml.Clip(s))}
		}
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
