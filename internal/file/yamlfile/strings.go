package yamlfile

import "github.com/weir-io/weir/internal/policy/strictyaml"

// Strings returns a node as maps, lists and strings. Every scalar keeps its text, so an id that looks like a
// number is not rounded. A missing value is nil.
func Strings(n *strictyaml.Node) any {
	switch {
	case n.Is(strictyaml.Null):
		return nil
	case n.Is(strictyaml.List):
		list := make([]any, len(n.Items))
		for i, item := range n.Items {
			list[i] = Strings(item)
		}
		return list
	case n.Is(strictyaml.Mapping):
		fields := map[string]any{}
		for _, e := range n.Entries {
			fields[e.Key.Text] = Strings(e.Value)
		}
		return fields
	}
	return n.Text
}
