package files

import (
	"bytes"
	"regexp"
	"strings"

	"github.com/agnivade/levenshtein"

	"github.com/weir-io/weir/internal/policy/document"
)

// The patterns work on text, because neither a template nor a document with a slip can be parsed.
var (
	ignoreMark = regexp.MustCompile(`(?m)^#[ \t]*weir:[ \t]*ignore\s*$`)
	// outerKey matches the first key of a line that is not indented, also in a list.
	outerKey = regexp.MustCompile(`^(- +\{? *)?["']?([A-Za-z_.][\w.-]*)["']?[ \t]*:(?:\s|$)`)
	// policyKey matches keys that hardly occur outside policies.
	policyKey = regexp.MustCompile(`(?i)\balgorithm["']?\s*:\s*["']?(token|leaky|fixed|sliding|concurrency)|\brate["']?\s*:\s*["']?\d+\s*/`)
	testKey   = regexp.MustCompile(`\b(want|attributes|reason)["']?\s*:`)
)

// Foreign reports whether a YAML file in a folder of policies is clearly something else, such as a CI configuration, a
// Kubernetes manifest or test cases. In doubt it reports false, so that a document with a slip gets its error. The
// comment "# weir: ignore" settles the doubt.
func Foreign(text []byte) bool {
	if bytes.Contains(text, []byte("weir:")) && ignoreMark.Match(text) {
		return true
	}
	keys, items := false, false
	for line := range bytes.Lines(text) {
		switch m := outerKey.FindSubmatch(line); {
		case m == nil:
		case len(m[1]) > 0:
			items = true
		case resembles(m[2], "domain"), resembles(m[2], "policies"):
			return false
		default:
			keys = true
		}
	}
	if items && !keys { // a test case may give its client a limit
		return !bytes.Contains(text, []byte("policies:")) && (testKey.Match(text) || !policyKey.Match(text))
	}
	return keys && !policyKey.Match(text)
}

// WithoutForeign returns the files of one path that are not [Foreign], and calls skipped with the others' names. If
// all are foreign, it returns all of them, so that a wrong path ends in errors and not in an empty set of policies.
func WithoutForeign(texts []document.Source, skipped func(name string)) (kept []document.Source) {
	var others []string
	for _, t := range texts {
		if len(texts) > 1 && Foreign(t.Text) {
			others = append(others, t.Name)
		} else {
			kept = append(kept, t)
		}
	}
	if len(kept) == 0 {
		return texts
	}
	for _, name := range others {
		skipped(name)
	}
	return kept
}

// resembles reports whether a key is a name, or a misspelling of it.
func resembles(key []byte, name string) bool {
	const slips = 2
	return len(key) >= len(name)-1 && len(key) <= len(name)+slips &&
		levenshtein.ComputeDistance(strings.ToLower(string(key)), name) <= slips
}
