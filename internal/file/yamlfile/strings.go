package yamlfile

import (
	"fmt"

	"github.com/goccy/go-yaml/ast"
)

// Strings returns a node as maps, lists and strings. Every scalar keeps its text, so an id that looks like a
// number is not rounded. A missing value is nil.
func Strings(node ast.Node) (_ any, err error) {
	switch n := node.(type) {
	case nil, *ast.NullNode:
		return nil, nil
	case *ast.SequenceNode:
		list := make([]any, len(n.Values))
		for i, item := range n.Values {
			if list[i], err = Strings(item); err != nil {
				return nil, err
			}
		}
		return list, nil
	case ast.MapNode:
		fields := map[string]any{}
		for pairs := n.MapRange(); pairs.Next(); {
			if fields[pairs.Key().GetToken().Value], err = Strings(pairs.Value()); err != nil {
				return nil, err
			}
		}
		return fields, nil
	case *ast.StringNode, *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		return n.GetToken().Value, nil
	}
	at := node.GetToken()
	return nil, fmt.Errorf("line %d: %.32q is not a plain value: put it in quotes", at.Position.Line, at.Value)
}
