package yamlfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// Items returns the list that a field holds, if the file has nothing else.
func Items(docs []*strictyaml.Node, field string) ([]*strictyaml.Node, bool) {
	if len(docs) != 1 || len(docs[0].Entries) != 1 {
		return nil, false
	}
	only := docs[0].Entries[0]
	if only.Key.Text != field || !only.Value.Is(strictyaml.List) {
		return nil, false
	}
	return only.Value.Items, true
}

// Fields returns the fields of an item as they were written. Each must be one of names, and hold a text. The errors
// call the item what, and quote no value.
func Fields(item *strictyaml.Node, what string, names []string) (map[string]string, error) {
	if !item.Is(strictyaml.Mapping) {
		return nil, errors.New(what + " is a mapping of " + strings.Join(names, ", "))
	}
	fields := map[string]string{}
	for _, e := range item.Entries {
		name := e.Key.Text
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("unknown field %.16q: there are %s", name, strings.Join(names, ", "))
		}
		if !e.Value.IsScalar() {
			return nil, fmt.Errorf("%s needs a string on one line: give one, or leave the field out", name)
		}
		fields[name] = strings.TrimSpace(e.Value.Text)
	}
	return fields, nil
}
