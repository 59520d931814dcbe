package cases

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/file/yamlfile"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// A reader reads rows and keeps their first problem. Scalars keep their spelling, so 007 does not become 7.
type reader struct{ bad *strictyaml.Problem }

// readRows returns the rows of all documents of a text.
func readRows(text []byte) (rows []Case, _ *strictyaml.Problem) {
	docs, bad := yamlfile.Parse(text, yamlfile.Options{Depth: maxDepth, Tags: true, BareColons: true})
	r := reader{bad}
	for _, doc := range docs {
		r.expect(doc, doc.Is(strictyaml.List))
		for _, row := range doc.Items {
			rows = append(rows, r.row(row))
		}
	}
	return rows, r.bad
}

func (r *reader) report(at *strictyaml.Node, message string) {
	if r.bad == nil {
		r.bad = &strictyaml.Problem{Line: at.Line, Column: at.Column, Message: message}
	}
}

// expect reports a value that is neither blank nor of the right kind.
func (r *reader) expect(n *strictyaml.Node, right bool) {
	if !right && !n.Is(strictyaml.Null) {
		r.report(n, "this kind of value does not belong here")
	}
}

func (r *reader) row(n *strictyaml.Node) (c Case) {
	r.expect(n, n.Is(strictyaml.Mapping))
	for _, e := range n.Entries {
		switch e.Key.Text {
		case "domain":
			c.Domain = r.text(e.Value)
		case "attributes":
			c.Attributes = r.texts(e.Value)
		case "client":
			c.Client = r.client(e.Value)
		case "geo":
			c.Geo = r.texts(e.Value)
		case "at":
			c.At = r.text(e.Value)
		case "want":
			c.Want = r.texts(e.Value)
		case "reason":
			c.Reason = r.text(e.Value)
		default:
			r.report(e.Key, fmt.Sprintf("unknown field %.32q", e.Key.Text))
		}
	}
	return c
}

func (r *reader) text(n *strictyaml.Node) string {
	r.expect(n, n.IsScalar())
	text, _ := yamlfile.Strings(n).(string)
	return text
}

func (r *reader) texts(n *strictyaml.Node) map[string]string {
	r.expect(n, n.Is(strictyaml.Mapping))
	texts := make(map[string]string, len(n.Entries))
	for _, e := range n.Entries {
		texts[e.Key.Text] = r.text(e.Value)
	}
	return texts
}

// client returns a client's record. Only its limits and its version hold numbers.
func (r *reader) client(n *strictyaml.Node) map[string]any {
	r.expect(n, n.Is(strictyaml.Mapping))
	record, _ := yamlfile.Strings(n).(map[string]any)
	for _, e := range n.Entries {
		if name := e.Key.Text; name == "limits" || name == "version" {
			record[name] = typed(e.Value)
		}
	}
	return record
}

// typed is [yamlfile.Strings] with numbers and truth values as such.
func typed(n *strictyaml.Node) any {
	switch n.Kind {
	case strictyaml.Bool:
		return n.IsTrue()
	case strictyaml.Integer:
		if number, err := strconv.ParseInt(strings.ReplaceAll(n.Text, "_", ""), 0, 64); err == nil {
			return number
		}
	case strictyaml.Float:
		if number, err := strconv.ParseFloat(n.Text, 64); err == nil {
			return number
		}
	case strictyaml.List:
		list := make([]any, len(n.Items))
		for i, item := range n.Items {
			list[i] = typed(item)
		}
		return list
	case strictyaml.Mapping:
		fields := map[string]any{}
		for _, e := range n.Entries {
			fields[e.Key.Text] = typed(e.Value)
		}
		return fields
	}
	return yamlfile.Strings(n)
}
