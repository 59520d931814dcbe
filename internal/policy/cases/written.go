package cases

import (
	"github.com/goccy/go-yaml/ast"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// asWritten turns the numbers and truth values of rows into the texts that they are written as. The
// decoder would make 7 of 007, and 1.1 of 1.10. parent is the name under which n stands.
func asWritten(n ast.Node, parent string) ast.Node {
	switch n := n.(type) {
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		return ast.String(n.GetToken())
	case *ast.AnchorNode:
		n.Value = asWritten(n.Value, parent)
	case *ast.SequenceNode:
		for i := range n.Values {
			n.Values[i] = asWritten(n.Values[i], parent)
		}
	}
	entries, _ := strictyaml.EntriesOf(n)
	for _, e := range entries {
		name := e.Key.GetToken().Value
		if key, ok := asWritten(e.Key, "").(ast.MapKeyNode); ok {
			e.Key = key
		}
		if parent != "client" || name != "limits" && name != "version" { // these are numbers in a record
			e.Value = asWritten(e.Value, name)
		}
	}
	return n
}
