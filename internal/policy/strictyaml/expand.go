package strictyaml

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Expand returns the value of a node of [Loader.Compose], with its aliases and merge keys written out. Nodes must be
// given in the order of the file. The caller may change the result.
func (l *Loader) Expand(n *yaml.Node) (*Node, *Problem) {
	value, bad := l.expand(n, 0)
	if bad != nil || l.anchors == nil {
		return value, bad
	}
	return value.clone(0, func(*Node, int) {}), nil // the anchors keep the original
}

func problemAt(n *yaml.Node, message string) *Problem {
	return &Problem{Line: n.Line, Column: n.Column, Message: message}
}

// isValue reports whether the name of an anchor or alias is more likely the rest of a value, as in *.example.com.
func isValue(name string) bool { return name != "" && oneOf(name[0], "./*&") }

// expand is Expand for a node inside depth lists and mappings.
func (l *Loader) expand(n *yaml.Node, depth int) (value *Node, bad *Problem) {
	tagged := n.Style&yaml.TaggedStyle != 0 || n.Tag == "!"
	switch {
	case n.Kind == yaml.AliasNode:
		return l.alias(n, depth)
	case isValue(n.Anchor):
		return nil, problemAt(n, notAnAnchor)
	case tagged && (!l.Tags || !strings.HasPrefix(n.Tag, "!!")):
		return nil, problemAt(n, noTags)
	case n.Kind != yaml.ScalarNode && depth >= l.Depth:
		return nil, problemAt(n, l.tooDeep())
	}
	if n.Anchor != "" {
		if l.anchors == nil {
			l.anchors = map[string]*Node{}
		}
		l.anchors[n.Anchor] = nil
	}
	value = &Node{Line: n.Line, Column: n.Column}
	switch n.Kind {
	case yaml.SequenceNode:
		bad = l.list(value, n, depth+1)
	case yaml.MappingNode:
		bad = l.mapping(value, n, depth+1)
	default:
		bad = l.scalar(value, n)
	}
	if bad != nil {
		return nil, bad
	}
	if n.Anchor != "" && l.anchors[n.Anchor] == nil { // otherwise the value holds a later anchor of that name
		l.anchors[n.Anchor] = value
	}
	return value, nil
}

func (l *Loader) scalar(value *Node, n *yaml.Node) *Problem {
	value.Kind, value.Text, value.Quoted = String, n.Value, n.Style&^yaml.TaggedStyle != 0
	if value.Quoted || (n.Style == yaml.TaggedStyle && n.Tag == "!!str") {
		return nil
	}
	if l.Legacy {
		value.Text = strings.ReplaceAll(value.Text, "\t", "")
	}
	kind, inOtherBase := plainKind(value.Text)
	if inOtherBase && l.DecimalOnly {
		if strings.ContainsAny(value.Text, "xb") {
			return problemAt(n, "write the number in decimals, or quote it")
		}
		return problemAt(n, "write the number without leading zeros, or quote it")
	}
	value.Kind = kind
	return nil
}

func (l *Loader) list(value *Node, n *yaml.Node, depth int) (bad *Problem) {
	value.Kind, value.Items = List, make([]*Node, len(n.Content))
	for i, item := range n.Content {
		if value.Items[i], bad = l.expand(item, depth); bad != nil {
			return bad
		}
	}
	return nil
}

// alias returns a copy of the value that an alias names.
func (l *Loader) alias(n *yaml.Node, depth int) (*Node, *Problem) {
	original, defined := l.anchors[n.Value]
	switch {
	case isValue(n.Value):
		return nil, problemAt(n, notAnAlias)
	case !defined:
		return nil, problemAt(n, noAnchor)
	case original == nil:
		return nil, problemAt(n, "this alias is inside the value that it names: write the value out")
	}
	tooDeep := false
	value := original.clone(depth, func(c *Node, depth int) {
		c.Line, c.Column, c.From = n.Line, n.Column, cmp.Or(c.From, c.Line)
		if c.Is(List) || c.Is(Mapping) {
			l.Left -= len("[]")
			tooDeep = tooDeep || depth >= l.Depth
		} else {
			l.Left -= len(c.Text) + len(",")
		}
	})
	switch {
	case tooDeep:
		return nil, problemAt(n, l.tooDeep())
	case l.Left < 0:
		return nil, problemAt(n, l.TooLarge)
	}
	return value, nil
}

// mapping reads the entries of a mapping, and replaces its merge key by the entries that it brings.
func (l *Loader) mapping(value *Node, n *yaml.Node, depth int) (bad *Problem) {
	value.Kind, value.Entries = Mapping, make([]Entry, 0, len(n.Content)/2)
	if n.Style&yaml.FlowStyle == 0 && len(n.Content) > 0 { // an anchor may stand before the first name
		value.Line, value.Column = n.Content[0].Line, n.Content[0].Column
	}
	var mergeKey *yaml.Node
	var sources *Node
	mergeAt := 0
	for pair := range slices.Chunk(n.Content, 2) {
		if pair[0].Tag == "!!merge" && pair[0].Value == "<<" {
			if mergeKey != nil {
				return problemAt(pair[0], "a mapping has one merge key: write <<: [*first, *second]")
			}
			mergeKey, mergeAt = pair[0], len(value.Entries)
			sources, bad = l.expand(pair[1], depth)
		} else {
			bad = l.entry(value, pair[0], pair[1], depth)
		}
		if bad != nil {
			return bad
		}
	}
	if l.UniqueNames {
		if bad = repeatedName(value.Entries); bad != nil {
			return bad
		}
	}
	if mergeKey == nil {
		return nil
	}
	brought, ok := merged(value.Entries, sources)
	if !ok {
		return problemAt(mergeKey, "a merge key needs a mapping or a list of mappings: write <<: *NAME for the anchor of a mapping")
	}
	value.Entries = slices.Insert(value.Entries, mergeAt, brought...)
	return nil
}

// entry adds a name and its value to a mapping.
func (l *Loader) entry(mapping *Node, key, value *yaml.Node, depth int) (bad *Problem) {
	var e Entry
	if e.Key, bad = l.expand(key, depth); bad != nil {
		return bad
	}
	if e.Key.Is(List) || e.Key.Is(Mapping) {
		return problemAt(key, "a list or mapping cannot be a name: write a string, or quote a value that begins with a bracket")
	}
	e.Value, bad = l.expand(value, depth)
	mapping.Entries = append(mapping.Entries, e)
	return bad
}

func repeatedName(entries []Entry) *Problem {
	lines := make(map[string]int, len(entries))
	for _, e := range entries {
		if first, ok := lines[e.Key.Text]; ok {
			message := fmt.Sprintf("%.32q is already defined on line %d: keep one", e.Key.Text, first)
			return &Problem{Line: e.Key.Line, Column: e.Key.Column, Message: message}
		}
		lines[e.Key.Text] = e.Key.Line
	}
	return nil
}

// merged returns the entries that a merge key brings from a mapping or a list of mappings; ok is false for any other
// value. The mapping's own entries win, and then the first mapping of a list.
func merged(own []Entry, value *Node) (brought []Entry, ok bool) {
	sources := []*Node{value}
	if value.Is(List) {
		sources = value.Items
	}
	taken := map[string]bool{}
	take := func(entries []Entry) {
		for _, e := range entries {
			taken[e.Key.Text] = true
		}
	}
	take(own)
	for _, source := range sources {
		if !source.Is(Mapping) {
			return nil, false
		}
		for _, e := range source.Entries {
			if !taken[e.Key.Text] {
				brought = append(brought, e)
			}
		}
		take(source.Entries)
	}
	return brought, true
}
