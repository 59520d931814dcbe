package document

import (
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// Bounds of a policy's labels.
const (
	maxLabels     = 16
	maxLabelBytes = 256
)

// A Label is something that people want to know of a policy. It changes nothing.
type Label struct{ Name, Value string }

// labels reads the labels of a policy, in the order in which they are written.
func (r *reader) labels(f *strictyaml.Field) []Label {
	if f == nil || strictyaml.Blank(f.Value) {
		return nil
	}
	var labels []Label
	fields := r.Fields(f.Value, f.Path, "want names and strings, as {owner: growth}")
	if len(fields) > maxLabels {
		r.Report(f.Key, f.Path, "%d labels: a policy has at most %d", len(fields), maxLabels)
		return nil
	}
	for i := range fields {
		l := &fields[i]
		if !bounds.IsName(l.Name) {
			r.Report(l.Key, l.Path, "%s is not a name: names are %s", strictyaml.Clip(l.Name), bounds.NameRule)
			continue
		}
		if strictyaml.Blank(l.Value) {
			r.Report(l.Key, l.Path, "blank: give it a value or remove it")
			continue
		}
		s, ok := r.Text(l.Value, l.Path)
		if !ok {
			continue
		}
		if len(s) > maxLabelBytes || !utf8.ValidString(s) {
			r.Report(l.Value, l.Path, "%d bytes: a label is a string of at most %d", len(s), maxLabelBytes)
			continue
		}
		labels = append(labels, Label{l.Name, s})
	}
	return labels
}
