package document

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// Size returns the bytes of the document's text with its aliases written out.
func (d *Document) Size() int { return max(d.size, len(d.Text)) }

// defaultAlgorithm returns the algorithm of a limit that has a rate and names none.
func defaultAlgorithm(fields map[string]*strictyaml.Field) bucket.Algorithm {
	if fields["burst"] != nil {
		return bucket.TokenBucket
	}
	if text := fields["rate"].Value; text.Is(strictyaml.String) {
		rate, err := parseRate(filetext.Units(text.Text))
		if err == nil && rate.Period == 0 && rate.Calendar != 0 {
			return bucket.FixedWindow
		}
	}
	return bucket.SlidingWindow
}

// algorithmWith returns the name of the first algorithm that has a field.
func algorithmWith(field string) string {
	for a := range algorithms {
		if a > 0 && slices.Contains(limitFields[bucket.Algorithm(a)], field) {
			return algorithms[a]
		}
	}
	return ""
}
