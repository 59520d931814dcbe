package yamlforms

import (
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

// A value is what an anchor names. It refers to no node, because a node keeps all tokens of its piece in memory.
type value struct {
	kind         ast.NodeType
	text         string   // of a scalar
	items        []*value // of a list, or the names and values of a mapping in turn
	line, column int32
	size         int // bytes that it takes at least when it is written out
	depth        int // lists and mappings in each other
}

// store returns the value of an expanded node.
func (a *Anchors) store(node ast.Node) *value {
	if v := a.known[node]; v != nil {
		return v
	}
	at := *node.GetToken().Position
	if a.Origin != nil {
		at = a.Origin(node.GetToken())
	}
	v := &value{kind: node.Type(), line: int32(at.Line), column: int32(at.Column), size: len("[]"), depth: 1}
	add := func(n ast.Node) {
		item := a.store(n)
		v.items, v.size, v.depth = append(v.items, item), v.size+item.size, max(v.depth, item.depth+1)
	}
	switch n := node.(type) {
	case *ast.SequenceNode:
		for _, item := range n.Values {
			add(item)
		}
	case *ast.MappingNode:
		for _, e := range n.Values {
			add(e.Key)
			add(e.Value)
		}
	default:
		v.text = node.GetToken().Value
		v.size, v.depth = len(v.text)+len(","), 0
	}
	a.known[node] = v
	return v
}

// build returns new nodes for a value, since readers may change them.
func (a *Anchors) build(v *value, alias *token.Token) ast.Node {
	at := token.Position{Line: int(v.line), Column: int(v.column)}
	if a.Repeat != nil {
		at = a.Repeat(alias, at)
	}
	tk := token.String(v.text, v.text, &at)
	switch v.kind {
	case ast.SequenceType:
		list := ast.Sequence(tk, true)
		for _, item := range v.items {
			list.Values = append(list.Values, a.build(item, alias))
		}
		return list
	case ast.MappingType:
		mapping := ast.Mapping(tk, true)
		for i := 0; i < len(v.items); i += 2 {
			key, _ := a.build(v.items[i], alias).(ast.MapKeyNode) // only scalars are stored as names
			mapping.Values = append(mapping.Values, ast.MappingValue(key.GetToken(), key, a.build(v.items[i+1], alias)))
		}
		return mapping
	case ast.NullType:
		return ast.Null(tk)
	case ast.BoolType:
		return ast.Bool(tk)
	case ast.IntegerType:
		return ast.Integer(tk)
	case ast.FloatType:
		return ast.Float(tk)
	case ast.InfinityType:
		return ast.Infinity(tk)
	case ast.NanType:
		return ast.Nan(tk)
	}
	return ast.String(tk)
}
