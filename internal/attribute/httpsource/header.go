package httpsource

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"regexp/syntax"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// Bounds of the expression of a source: the bytes of its text, and the instructions of its program. The time of a search
// grows with the latter.
const (
	maxPattern = 256
	maxProgram = 1000
)

// ParseHeader returns the source for a text FIELD or FIELD:REGEXP.
func ParseHeader(name, text string) (Source, error) {
	field, expr, hasPattern := strings.Cut(text, ":")
	s := Source{Name: name, Header: http.CanonicalHeaderKey(strings.TrimSpace(field))}
	if !hasPattern {
		return s, nil
	}
	if s.Header == "" {
		return s, errors.New("the header field is missing: write one as X-Api-Key, or as Authorization:Credential=([^/]+)/")
	}
	if len(expr) > maxPattern {
		return s, fmt.Errorf("the regular expression has %d bytes: give at most %d", len(expr), maxPattern)
	}
	parsed, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return s, fmt.Errorf("%w: use the syntax of RE2", err)
	}
	if parsed.MaxCap() == 0 {
		return s, errors.New("the regular expression has no group: put the value in parentheses, as in Credential=([^/]+)/")
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil || len(program.Inst) > maxProgram {
		return s, errors.New("the regular expression is too large: write + in place of a long repetition")
	}
	s.Pattern, err = regexp.Compile(expr)
	return s, err
}

// BasicIn returns the source for the user of HTTP Basic in a field, which is Authorization by default.
func BasicIn(name, field string) Source {
	return Source{Name: name, Header: http.CanonicalHeaderKey(cmp.Or(strings.TrimSpace(field), "Authorization")), Basic: true}
}

// selects reports whether s finds a value only in some forms of its field.
func (s Source) selects() bool { return s.Basic || s.Pattern != nil }

// readsOtherForm reports whether two sources may be alternatives although they read one field.
func (s Source) readsOtherForm(other Source) bool {
	if s.Pattern != nil && other.Pattern != nil {
		return s.Pattern.String() != other.Pattern.String()
	}
	return s.selects() && other.selects() && s.Basic != other.Basic
}

// extract returns the part of a value that s counts, or "". fault completes a sentence about the field, and is set if
// servers could find different values in it.
func (s Source) extract(value string) (text, fault string) {
	text, ok := value, true
	switch {
	case s.Bearer:
		text, ok = bearerKey(value)
		fault = "is not one key, alone or after a scheme such as Bearer"
	case s.Basic:
		text, ok = httpattr.BasicUser(value)
		fault = "has the scheme Basic, but not one word of base64 after it"
	case s.Pattern != nil:
		text, ok = httpattr.Captured(s.Pattern, s.Header, value)
		fault = "has several values for " + s.Name
	}
	if !ok {
		return "", fault
	}
	return text, ""
}
