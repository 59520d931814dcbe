package patch

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/policy/records"
)

// Changes returns a line for each field in which two records differ. was is nil for a new client.
func Changes(was, c *records.Client) (lines []string) {
	before, after := valuesOf(was), valuesOf(c)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, path := range slices.Sorted(maps.Keys(all)) {
		switch old, now := before[path], after[path]; {
		case old == "":
			lines = append(lines, fmt.Sprintf("+ %s: %s", path, now))
		case now == "":
			lines = append(lines, fmt.Sprintf("- %s: %s", path, old))
		case old != now:
			lines = append(lines, fmt.Sprintf("~ %s: %s -> %s", path, old, now))
		}
	}
	return lines
}

// valuesOf returns the values that people set in a record, by their paths. c may be nil.
func valuesOf(c *records.Client) map[string]string {
	fields := map[string]string{}
	if c == nil {
		return fields
	}
	var add func(path string, value any)
	add = func(path string, value any) {
		object, isObject := value.(map[string]any)
		for name, inner := range object {
			add(strings.TrimPrefix(path+"."+name, "."), inner)
		}
		if !isObject {
			fields[path] = fmt.Sprint(value)
		}
	}
	all, _ := fieldsOf(Encode(c)) // Encode wrote it
	for _, name := range []string{"domain", "id", "version", "updated", "moves", "grants"} {
		delete(all, name)
	}
	add("", all)
	for id, g := range c.Grants {
		fields["grants."+id] = g.String()
	}
	maps.DeleteFunc(fields, func(path, value string) bool { return path == "access" && value == "none" })
	return fields
}
