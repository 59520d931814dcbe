package subsystem

import (
	"fmt"
	"slices"
	"strings"
)

// SortedText returns a text that is equal for two lists with the same items in any order. The items hold no pointers.
func SortedText[T any](items []T) string {
	lines := make([]string, len(items))
	for i, item := range items {
		lines[i] = fmt.Sprintf("%#v", item)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
