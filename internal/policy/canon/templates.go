package canon

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/weir-io/weir/internal/attribute/urlpath"
)

// maxTemplates bounds the templates of one attribute.
const maxTemplates = 10_000

// Templates stand for the values of an attribute, as "/v1/orders/{id}" stands for
// /v1/orders/7. The first that fits a value is its spelling.
type Templates struct {
	texts []string
	root  segment
}

// A segment is a node of the tree of templates: what may follow a beginning.
type segment struct {
	named map[string]*segment
	any   *segment // {name}
	ends  int32    // the template that ends here, plus 1; 0 = none
	rest  int32    // the template that goes on with **, plus 1
}

// Add adds a template after those that are there. Its segments are texts or {name}, which is
// one segment of any text; a last ** is anything, and nothing too.
func (t *Templates) Add(text string) error { return t.add(text, text) }

// Folded returns the same templates for paths in lower case and without a final slash.
func (t *Templates) Folded() *Templates {
	folded := &Templates{}
	for _, text := range t.texts {
		if folded.add(text, urlpath.Fold(text)) != nil { // an earlier one differs only in spelling, and takes its values
			folded.texts = append(folded.texts, text)
		}
	}
	return folded
}

// add adds a template that stands for the values that match segments.
func (t *Templates) add(text, segments string) error {
	if len(t.texts) >= maxTemplates {
		return fmt.Errorf("an attribute has at most %d templates", maxTemplates)
	}
	at := &t.root
	number := int32(len(t.texts)) + 1
	rest, more := segments, true
	for more {
		var s string
		s, rest, more = strings.Cut(rest, "/")
		switch {
		case s == "**":
			if more {
				return errors.New("** is allowed only at the end: write {name} for one segment")
			}
			if at.rest != 0 {
				return fmt.Errorf("it never matches: %q comes first", t.texts[at.rest-1])
			}
			at.rest = number
			t.texts = append(t.texts, text)
			return nil
		case strings.HasPrefix(s, "{") && strings.HasSuffix(s, "}") && len(s) > 2 && !strings.ContainsAny(s[1:len(s)-1], "{}*"):
			if at.any == nil {
				at.any = &segment{}
			}
			at = at.any
		case strings.ContainsAny(s, "{}*"):
			return fmt.Errorf("%.64q is not a segment: write a literal segment, {name} for any one segment, or a last **", s)
		default:
			if at.named == nil {
				at.named = map[string]*segment{}
			}
			next := at.named[s]
			if next == nil {
				next = &segment{}
				at.named[s] = next
			}
			at = next
		}
	}
	if at.ends != 0 {
		return fmt.Errorf("it never matches: %q comes first", t.texts[at.ends-1])
	}
	at.ends = number
	t.texts = append(t.texts, text)
	return nil
}

// Texts returns the templates in order.
func (t *Templates) Texts() []string { return t.texts }

// maxRegexp bounds the bytes of the expression that [Templates.Regexp] returns.
const maxRegexp = 16 << 10

// Regexp returns a regular expression with one group for each template, in their order. With folded, it is for paths in lower
// case, which may have a final slash. ok is false if it would be too long.
func (t *Templates) Regexp(folded bool) (expr string, ok bool) {
	groups := make([]string, len(t.texts))
	for i, text := range t.texts {
		end := ""
		if folded {
			text, end = urlpath.Fold(text), "/?"
		}
		if parent, hasRest := strings.CutSuffix(text, "/**"); hasRest {
			text, end = parent, "(?:/.*)?"
		} else if text == "**" {
			text, end = "", ".*"
		}
		segments := strings.Split(text, "/")
		for j, s := range segments {
			if segments[j] = regexp.QuoteMeta(s); strings.HasPrefix(s, "{") {
				segments[j] = "[^/]+"
			}
		}
		groups[i] = "(" + strings.Join(segments, "/") + end + ")"
	}
	expr = strings.Join(groups, "|")
	return expr, len(expr) <= maxRegexp && utf8.ValidString(expr)
}

// Find returns the first template that fits a value, "" for none.
func (t *Templates) Find(value []byte) string {
	if best := t.root.find(value, true); best > 0 {
		return t.texts[best-1]
	}
	return ""
}

// find returns the least number of a template that fits what is left of a value; more says
// whether anything is left, which may be an empty segment.
func (s *segment) find(rest []byte, more bool) int32 {
	best := s.rest
	if !more {
		return least(best, s.ends)
	}
	end := 0
	for end < len(rest) && rest[end] != '/' {
		end++
	}
	more = end < len(rest)
	next := rest[end:]
	if more {
		next = next[1:]
	}
	if n := s.named[string(rest[:end])]; n != nil {
		best = least(best, n.find(next, more))
	}
	if s.any != nil && end > 0 {
		best = least(best, s.any.find(next, more))
	}
	return best
}

// least returns the lesser of two numbers of which 0 is none.
func least(a, b int32) int32 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}
