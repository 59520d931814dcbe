package httpattr

import (
	"iter"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/base/bounds"
)

// EndsPrefix begins the name of an attribute that [Ends] makes.
const EndsPrefix = "weir.ends:"

// Ends returns the attribute that a check carries beside one whose text counts by its hash. No glob fits a
// hash, so nodes compare globs with this attribute too. Keys and plain values go by the hash alone.
//
// The value is the text with "?" for bytes that are not UTF-8, and without its middle if it is too long.
// ok is false if the text is a value as it is.
func Ends(attribute, text string) (name, value string, ok bool) {
	if isValue(text) {
		return "", "", false
	}
	name = EndsPrefix + shortName(attribute)
	if text = strings.ToValidUTF8(text, "?"); len(text) <= MaxValue {
		return name, text, true
	}
	const half = (MaxValue - 1) / 2
	seam := "?"
	if strings.Contains(text[half:len(text)-half], "/") { // a single star must not cross it
		seam = "/"
	}
	return name, strings.ToValidUTF8(text[:half]+seam+text[len(text)-half:], ""), true
}

func isValue(text string) bool { return len(text) <= MaxValue && utf8.ValidString(text) }

// IsEndsOf reports whether [Ends] gives this name for an attribute.
func IsEndsOf(name, attribute string) bool {
	short, ok := strings.CutPrefix(name, EndsPrefix)
	return ok && short == shortName(attribute)
}

// shortName returns as much of a name as has room behind EndsPrefix.
func shortName(name string) string { return name[:min(len(name), bounds.MaxName-len(EndsPrefix))] }

// Ends yields what [Ends] returns for those of [Request.Attributes] that count by a hash.
func (r Request) Ends() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		more := func(attribute, text string) bool {
			name, value, ok := Ends(attribute, text)
			return !ok || yield(name, value)
		}
		if isValue(r.Method) && isValue(r.Target) && isValue(r.Host) && !strings.Contains(r.Target, "%") {
			return // the usual request is not read twice
		}
		path, _ := decodedPath(r.Target)
		_ = more(NameMethod, r.Method) && more(NamePath, withoutDots(path)) && more(NameHost, hostText(r.Host))
	}
}
