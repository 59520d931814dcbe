package urlpath

import (
	"cmp"
	"strings"
)

// NoSegment stands for a segment that a path lacks, as "/a/;v=1" lacks its second once it has lost its parameters.
// No such path has it as a segment.
const NoSegment = ";"

// Segment returns a segment of a reading that has no parameters. The first has the position 1. It allocates only if that
// segment has a [KeptSlash], which becomes a slash.
func Segment(reading string, position int) string {
	for range position {
		_, reading, _ = strings.Cut(reading, "/")
	}
	segment, _, _ := strings.Cut(reading, "/")
	return cmp.Or(withoutFinalSlashes(WithSlashes(segment)), NoSegment)
}
