// Package yamlforms reduces the forms of YAML that need more than a parser to plain mappings, lists and scalars:
// anchors, aliases, merge keys and block text.
//
// Time and memory grow with the size of the text once its aliases are written out, and the caller bounds that
// size. The package is pure. An [Anchors] belongs to one goroutine.
package yamlforms

import (
	"fmt"
	"maps"
	"slices"

	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/token"
)

// An Error is a form that cannot be written out. Its message quotes no text of the file, which may hold secrets.
type Error struct {
	At      *token.Token
	Message string
}

// Anchors holds the anchors of one document, which may be parsed in several pieces.
type Anchors struct {
	Depth    int    // most lists and mappings in each other
	Left     int    // bytes that aliases may still add
	TooLarge string // the message for an alias that needs more than Left

	// Origin returns the place in the file at which a token is written. If it is nil, that is the token's position.
	Origin func(*token.Token) token.Position
	// Repeat returns the position of a token that an alias repeats from origin. If it is nil, that is origin.
	Repeat func(alias *token.Token, origin token.Position) token.Position

	byName map[string]*value   // nil while the anchor's own value is read
	known  map[ast.Node]*value // nodes of the current piece that are stored already
}

// Clone returns a copy whose later anchors do not affect a.
func (a *Anchors) Clone() *Anchors {
	c := *a
	c.byName = maps.Clone(a.byName)
	return &c
}

// Expand returns a node without anchors, aliases, merge keys and block text. It changes n. Nodes must be given in
// the order of the file.
func (a *Anchors) Expand(n ast.Node) (ast.Node, *Error) {
	if a.byName == nil {
		a.byName = map[string]*value{}
	}
	a.known = map[ast.Node]*value{}
	defer func() { a.known = nil }()
	return a.expand(n, 0)
}

// expand is Expand for a node inside depth lists and mappings.
func (a *Anchors) expand(node ast.Node, depth int) (_ ast.Node, err *Error) {
	switch n := node.(type) {
	case *ast.AnchorNode:
		name := n.Name.GetToken().Value
		a.byName[name] = nil
		if node, err = a.expand(n.Value, depth); err != nil {
			return nil, err
		}
		if a.byName[name] == nil { // otherwise the value has a later anchor of that name
			a.byName[name] = a.store(node)
		}
	case *ast.AliasNode:
		return a.alias(n, depth)
	case *ast.LiteralNode:
		return ast.String(token.DoubleQuote(n.Value.Value, "", n.Start.Position)), nil
	case *ast.TagNode:
		return nil, &Error{n.Start, "YAML tags are not supported: quote the value instead"}
	case *ast.MappingValueNode:
		return a.expand(ast.Mapping(n.Start, false, n), depth)
	case *ast.MappingNode:
		return n, a.mapping(n, depth+1)
	case *ast.SequenceNode:
		if depth >= a.Depth {
			return nil, a.tooDeep(n.Start)
		}
		for i := range n.Values {
			if n.Values[i], err = a.expand(n.Values[i], depth+1); err != nil {
				return nil, err
			}
		}
	}
	return node, nil
}

func (a *Anchors) tooDeep(at *token.Token) *Error {
	return &Error{at, fmt.Sprintf("more than %d lists and mappings in each other, with aliases written out: nest them less deep", a.Depth)}
}

// alias returns a copy of the value that an alias names.
func (a *Anchors) alias(n *ast.AliasNode, depth int) (ast.Node, *Error) {
	v, defined := a.byName[n.Value.GetToken().Value]
	switch {
	case !defined:
		return nil, &Error{n.Start, `this alias has no anchor before it: mark the first value with &NAME, or quote a value that begins with a star`}
	case v == nil:
		return nil, &Error{n.Start, "this alias is inside the value that it names: write the value out"}
	case depth+v.depth > a.Depth:
		return nil, a.tooDeep(n.Start)
	case v.size > a.Left:
		return nil, &Error{n.Start, a.TooLarge}
	}
	a.Left -= v.size
	node := a.build(v, n.Start)
	a.known[node] = v
	return node, nil
}

// mapping expands the entries of a mapping, and replaces its merge key by the entries that it brings.
func (a *Anchors) mapping(n *ast.MappingNode, depth int) (err *Error) {
	if depth > a.Depth {
		return a.tooDeep(n.Start)
	}
	merge := -1
	for i, e := range n.Values {
		if e.Key.IsMergeKey() {
			if merge >= 0 {
				return &Error{e.Key.GetToken(), "a mapping has one merge key: write <<: [*first, *second]"}
			}
			merge = i
		} else if e.Key, err = a.key(e.Key, depth); err != nil {
			return err
		}
		if e.Value, err = a.expand(e.Value, depth); err != nil {
			return err
		}
	}
	if merge < 0 {
		return nil
	}
	brought, err := merged(n.Values, n.Values[merge])
	n.Values = slices.Replace(n.Values, merge, merge+1, brought...)
	return err
}

func (a *Anchors) key(key ast.MapKeyNode, depth int) (ast.MapKeyNode, *Error) {
	node, err := a.expand(key, depth)
	if err != nil {
		return nil, err
	}
	name, ok := node.(ast.MapKeyNode)
	if !ok {
		return nil, &Error{key.GetToken(), "a list or mapping cannot be a name: write a string"}
	}
	return name, nil
}

// merged returns the entries that the merge key of a mapping brings. The mapping's own entries win, and then the
// first mapping of a list.
func merged(own []*ast.MappingValueNode, merge *ast.MappingValueNode) (brought []*ast.MappingValueNode, _ *Error) {
	sources := []ast.Node{merge.Value}
	if list, ok := merge.Value.(*ast.SequenceNode); ok {
		sources = list.Values
	}
	taken := map[string]bool{}
	take := func(entries []*ast.MappingValueNode) {
		for _, e := range entries {
			taken[e.Key.GetToken().Value] = true
		}
	}
	take(own)
	for _, source := range sources {
		m, ok := source.(*ast.MappingNode)
		if !ok {
			return nil, &Error{merge.Key.GetToken(), "a merge key needs a mapping or a list of mappings: write <<: *NAME for the anchor of a mapping"}
		}
		for _, e := range m.Values {
			if !taken[e.Key.GetToken().Value] {
				brought = append(brought, e)
			}
		}
		take(m.Values)
	}
	return brought, nil
}
