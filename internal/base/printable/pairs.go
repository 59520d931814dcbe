package printable

import (
	"maps"
	"slices"
	"strings"
)

// Pairs writes attributes in the order of their names, as client=acme region=eu. It escapes nothing.
func Pairs(labels map[string]string) string {
	var pairs []string
	for _, attribute := range slices.Sorted(maps.Keys(labels)) {
		pairs = append(pairs, attribute+"="+labels[attribute])
	}
	return strings.Join(pairs, " ")
}
