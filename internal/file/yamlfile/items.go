package yamlfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// Items returns the list that a field holds, if the file has nothing else.
func Items(file *ast.File, field string) ([]ast.Node, bool) {
	docs := slices.DeleteFunc(file.Docs, func(d *ast.DocumentNode) bool {
		return d.Body == nil || d.Body.Type() == ast.CommentType || d.Body.Type() == ast.DirectiveType
	})
	if len(docs) != 1 {
		return nil, false
	}
	fields, _ := strictyaml.EntriesOf(docs[0].Body)
	if len(fields) != 1 || fields[0].Key.GetToken().Value != field {
		return nil, false
	}
	list, ok := fields[0].Value.(*ast.SequenceNode)
	if !ok {
		return nil, false
	}
	return list.Values, true
}

// Fields returns the fields of an item as they were written. Each must be one of names, and hold a text. The errors
// call the item what, and quote no value.
func Fields(item ast.Node, what string, names []string) (map[string]string, error) {
	entries, ok := strictyaml.EntriesOf(item)
	if !ok {
		return nil, errors.New(what + " is a mapping of " + strings.Join(names, ", "))
	}
	fields := map[string]string{}
	for _, e := range entries {
		name := e.Key.GetToken().Value
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("unknown field %.16q: there are %s", name, strings.Join(names, ", "))
		}
		switch e.Value.(type) {
		case *ast.StringNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
			fields[name] = strings.TrimSpace(e.Value.GetToken().Value)
		default:
			return nil, fmt.Errorf("%s needs a string on one line: give one, or leave the field out", name)
		}
	}
	return fields, nil
}
