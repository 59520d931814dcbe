package document

import (
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// CheckShortForms returns [Problems] if the document has an anchor, an alias, a merge key, block text, a limit without
// an algorithm, one of the units sec, min and hr, or the field consistency. Nodes of v0.9.0 refuse those.
func (d *Document) CheckShortForms() error {
	if d.shortForm == nil {
		return nil
	}
	p := *d.shortForm
	p.Message = "a member may be of release v0.9.0 or earlier, which would refuse this: finish the upgrade first, or " + p.Message
	return Problems{p}
}

// Size returns the bytes of the document's text with its aliases written out.
func (d *Document) Size() int { return max(d.size, len(d.Text)) }

// noteShortForm records the first short form of the document. The message says how to do without it.
func (r *reader) noteShortForm(n ast.Node, path, format string, args ...any) {
	if r.Extended == nil {
		r.Extended = new(r.Problem(strictyaml.TokenOf(n), path, format, args...))
	}
}

// respellUnits brings the units of a duration or rate to their usual spelling.
func (r *reader) respellUnits(f *strictyaml.Field) {
	if text, ok := f.Value.(*ast.StringNode); ok {
		lower := strings.ToLower(text.Value)
		if short := filetext.ShortUnits(lower); short != lower {
			r.noteShortForm(text, f.Path, "write %s", strictyaml.Clip(short))
		}
	}
	r.respell(f.Value, f.Path, filetext.Units)
}

// defaultAlgorithm returns the algorithm of a limit that has a rate and names none.
func defaultAlgorithm(fields map[string]*strictyaml.Field) bucket.Algorithm {
	if fields["burst"] != nil {
		return bucket.TokenBucket
	}
	if text, ok := fields["rate"].Value.(*ast.StringNode); ok {
		rate, err := parseRate(filetext.Units(text.Value))
		if err == nil && rate.Period == 0 && rate.Calendar != 0 {
			return bucket.FixedWindow
		}
	}
	return bucket.SlidingWindow
}

// algorithmWith returns the name of the first algorithm that has a field.
func algorithmWith(field string) string {
	for a := range algorithms {
		if a > 0 && slices.Contains(limitFields[bucket.Algorithm(a)], field) {
			return algorithms[a]
		}
	}
	return ""
}
