package document

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/attribute/route"
	"github.com/weir-io/weir/internal/policy/pattern"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// tooManyParameters is the message for a path whose parameters exceed the wildcards of a glob. It takes that error.
const tooManyParameters = "the parameters count as plain text, since the path would have %v: end it with /**"

// withParameters returns a pattern of paths in which a whole segment {name} or :name matches any segment.
func (r *reader) withParameters(at *strictyaml.Node, path string, p pattern.Pattern) pattern.Pattern {
	glob := route.ExpandParameters(p.Text)
	if glob == p.Text || !p.FitsPath() {
		return p
	}
	expanded, err := pattern.Parse(glob, false)
	if err != nil {
		r.refuseChange(at, path, tooManyParameters, err)
		return p
	}
	r.widenings++
	return expanded.NoEmptySegments()
}

// IsPlainGlob reports whether match accepts a text for the attribute path, and finds no parameter in it.
func IsPlainGlob(text string) bool {
	isRefused := route.AdvisePath(text) != "" || misfit(httpattr.NamePath, text, strings.Contains(text, "*")) != ""
	if isRefused && !mayBeCallersOwn(httpattr.NamePath, text) {
		return false
	}
	return route.ExpandParameters(text) == text && !strings.HasSuffix(text, "\n")
}

// usualCase returns a method or a host in the letter case that HTTP requests have. It returns any other text as it is.
func usualCase(attribute, text string) string {
	switch {
	case attribute == httpattr.NameHost && !isNetwork(text):
		return strings.ToLower(text)
	case attribute == httpattr.NameMethod && strings.Contains(text, "*"):
		return methodGlob(text)
	case attribute == httpattr.NameMethod:
		return cmp.Or(UsualMethod(text), text)
	}
	return text
}

// knownMethods are those of HTTP, and common ones of caches and WebDAV. Words such as "search" and "copy" are left out,
// since RPC services have methods of those names.
var knownMethods = slices.Concat(methods, []string{"PURGE", "PROPFIND", "PROPPATCH", "MKCOL"})

// UsualMethod returns an HTTP method in capitals, and "" for any other text. It does not allocate.
func UsualMethod(text string) string {
	for _, known := range knownMethods {
		if len(text) == len(known) && strings.EqualFold(text, known) {
			return known
		}
	}
	return ""
}

// withUsualCase adds the [usualCase] of its patterns to a set. The written ones stay, since a caller may send those.
func withUsualCase(attribute string, set pattern.Set, written []pattern.Pattern) pattern.Set {
	var added []pattern.Pattern
	var seen map[string]bool // nil until a pattern has another case
	for i := range written {
		usual := usualCase(attribute, written[i].Text)
		if usual == written[i].Text {
			continue
		}
		if seen == nil {
			seen = make(map[string]bool, len(written))
			for _, text := range set.Values {
				seen[text] = true
			}
		}
		if p, err := pattern.Parse(usual, false); err == nil && !seen[usual] {
			added, seen[usual] = append(added, p), true
		}
	}
	if added == nil {
		return set
	}
	return set.Widened(slices.Concat(written, added))
}
