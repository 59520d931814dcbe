package settings

import (
	"strings"

	"github.com/agnivade/levenshtein"
)

// Closest returns the candidate that a mistyped word was probably meant to be, or "".
func Closest(word string, candidates []string) string {
	best, distance := "", len(word)/4+2 // one letter in four may be wrong, and one more
	for _, c := range candidates {
		if d := levenshtein.ComputeDistance(strings.ToLower(word), strings.ToLower(c)); d < distance {
			best, distance = c, d
		}
	}
	return best
}

// didYouMean returns a question to append to a message about a mistyped word, or "".
func didYouMean(word string, candidates []string) string {
	if c := Closest(word, candidates); c != "" {
		return ": did you mean " + c + "?"
	}
	return ""
}
