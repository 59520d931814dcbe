package fromenvoy

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// Bounds of a file once its aliases are written out.
const (
	maxValues = 1_000_000
	maxDepth  = 600 // a level of descriptors takes two
)

// A value is a part of a YAML file without anchors, aliases and merge keys.
type value struct {
	at     document.Problem // file, line and column
	text   string           // of a scalar, as it is written
	fields []field          // of a mapping
	list   []*value         // of a list
	kind   kind
	plain  bool // a scalar without quotes, which may be a number or a truth value
}

type kind uint8

const (
	scalar kind = iota + 1
	mapping
	sequence
	null
)

var kindNames = [...]string{scalar: "a value", mapping: "a mapping", sequence: "a list", null: "nothing"}

// A field is one name and value of a mapping.
type field struct {
	name  string
	at    document.Problem
	value *value
}

// field returns a field of a mapping, nil for none.
func (v *value) field(name string) *value {
	for i := range v.fields {
		if v.fields[i].name == name {
			return v.fields[i].value
		}
	}
	return nil
}

// string returns the text of a scalar, "" for nil.
func (v *value) string() string {
	if v == nil {
		return ""
	}
	return v.text
}

// A reader writes out the aliases of a file.
type reader struct {
	config  *config
	file    string
	line    int // of the file, with which the present document begins
	anchors map[string]*yaml.Node
	left    int // values that may still be read
}

// read returns the documents of a file that are not empty.
func (c *config) read(file string, text []byte) (documents []*value, bad *document.Problem) {
	r := &reader{config: c, file: file, line: 1, anchors: map[string]*yaml.Node{}, left: maxValues}
	if text = decoded(text); !utf8.Valid(text) {
		return nil, r.refuse(nil, "the file is not UTF-8: save it as UTF-8")
	}
	for line, piece := range strictyaml.SplitSeq(text) {
		r.line = line
		parsed, p := yamlfile.Compose(piece, maxDepth)
		if p != nil {
			p.File, p.Line = file, line-1+p.Line
			return nil, p
		}
		for _, body := range parsed {
			v, bad := r.value(body, 0)
			if bad != nil {
				return nil, bad
			}
			if v.kind != null {
				documents = append(documents, v)
			}
		}
	}
	return documents, nil
}

// directive is a line that the parser takes only together with the document behind it.
var directive = regexp.MustCompile(`(?m)^%(YAML|TAG) .*$`)

// decoded returns a text as UTF-8 with plain line ends, without a byte order mark and directives.
func decoded(text []byte) []byte {
	text = bytes.ReplaceAll(filetext.Decode(text), []byte("\r\n"), []byte("\n"))
	return directive.ReplaceAll(text, nil)
}

func (r *reader) at(n *yaml.Node) document.Problem {
	p := document.Problem{File: r.file, Line: r.line, Column: 1}
	if n != nil {
		p.Line, p.Column = r.line-1+n.Line, n.Column
	}
	return p
}

func (r *reader) refuse(n *yaml.Node, format string, args ...any) *document.Problem {
	p := r.at(n)
	p.Message = fmt.Sprintf(format, args...)
	return &p
}

func (r *reader) value(n *yaml.Node, depth int) (*value, *document.Problem) {
	if r.left--; r.left < 0 || depth > maxDepth {
		return nil, r.refuse(n, "too large once its aliases are written out: a file has at most %d values, %d deep", maxValues, maxDepth)
	}
	if n.Anchor != "" {
		r.anchors[n.Anchor] = n
	}
	v := &value{at: r.at(n), kind: scalar}
	switch {
	case n.Kind == yaml.AliasNode:
		of, ok := r.anchors[n.Value]
		if !ok {
			return nil, r.refuse(n, "no anchor %q comes before", n.Value)
		}
		return r.value(of, depth+1)
	case n.Kind == yaml.SequenceNode:
		v.kind = sequence
		for _, item := range n.Content {
			one, bad := r.value(item, depth+1)
			if bad != nil {
				return nil, bad
			}
			v.list = append(v.list, one)
		}
	case n.Kind == yaml.MappingNode:
		return r.mapping(v, n, depth)
	case n.Tag == "!!null":
		v.kind = null
	default:
		v.text, v.plain = n.Value, n.Style == 0 || (n.Style == yaml.TaggedStyle && n.Tag != "!!str")
	}
	return v, nil
}

// mapping reads the fields of a mapping as the service's YAML library does: in the order of the file,
// each over those before it, also if a merge key brings it. In a list of merges the first is read last.
func (r *reader) mapping(v *value, n *yaml.Node, depth int) (*value, *document.Problem) {
	v.kind = mapping
	if n.Style&yaml.FlowStyle == 0 { // an anchor may stand before the first name
		v.at = r.at(n.Content[0])
	}
	own := map[string]bool{}
	for pair := range slices.Chunk(n.Content, 2) {
		key, merges := pair[0], pair[0].Tag == "!!merge"
		name, bad := r.key(key, depth+1)
		if bad != nil {
			return nil, bad
		}
		one, bad := r.value(pair[1], depth+1)
		if bad != nil {
			return nil, bad
		}
		fields := []field{{name, r.at(key), one}}
		if merges {
			fields = one.fields
			for _, m := range slices.Backward(one.list) {
				fields = append(fields, m.fields...)
			}
		}
		for _, f := range fields {
			if own[f.name] {
				r.config.note(r.at(key), "", "%s is given again: the later value counts, as in the service", f.name)
			}
			own[f.name] = own[f.name] || !merges
			v.set(f)
		}
	}
	return v, nil
}

// key returns the name of a field, which may be explicit or have a tag, an anchor or an alias.
func (r *reader) key(n *yaml.Node, depth int) (string, *document.Problem) {
	if n.Kind == yaml.ScalarNode && n.Anchor == "" {
		return n.Value, nil
	}
	v, bad := r.value(n, depth)
	if bad == nil && v.kind != scalar {
		bad = r.refuse(n, "want the name of a field, not %s", kindNames[v.kind])
	}
	return v.string(), bad
}

// set adds a field to a mapping or replaces it. A mapping is laid over a mapping field by field.
func (v *value) set(f field) {
	i := slices.IndexFunc(v.fields, func(o field) bool { return o.name == f.name })
	switch {
	case i < 0:
		v.fields = append(v.fields, f)
	case v.fields[i].value.kind == mapping && f.value.kind == mapping:
		for _, inner := range f.value.fields {
			v.fields[i].value.set(inner)
		}
	default:
		v.fields[i] = f
	}
}
