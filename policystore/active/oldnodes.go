package active

import (
	"errors"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attribute/httpattr"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/pattern"
)

// CheckOldNodes returns [document.Problems] if nodes of release 6bfe06e would refuse, misread or quarantine a document.
func CheckOldNodes(doc *document.Document) error {
	if err := doc.CheckOldNodes(); err != nil {
		return err
	}
	return checkOldTies(doc)
}

// checkOldTies refuses a document whose policies tie only at nodes of release 6bfe06e, where every star of
// a referer crosses slashes. Those nodes would quarantine it.
func checkOldTies(doc *document.Document) error {
	old, differs := *doc, false
	old.Policies = slices.Clone(doc.Policies)
	for i := range old.Policies {
		p := &old.Policies[i]
		at := slices.IndexFunc(p.Match, func(c document.Condition) bool {
			return c.Attribute == httpattr.NameReferer && slices.ContainsFunc(c.Values, hasScheme)
		})
		if at < 0 {
			continue
		}
		set, err := crossing(&p.Match[at].Set)
		if err != nil {
			return err
		}
		p.Match, differs = slices.Clone(p.Match), true
		p.Match[at].Set = set
	}
	if !differs {
		return nil
	}
	ties, _ := errors.AsType[document.Problems](compileAlone(&old))
	if len(ties) == 0 || compileAlone(doc) != nil { // the caller finds that error too
		return nil
	}
	for i := range ties {
		ties[i].Message = "a member may be of release v0.2.0, where a star in the host of a referer crosses slashes, " +
			"so that this " + ties[i].Message
	}
	return ties
}

func hasScheme(text string) bool { return strings.Contains(text, "://") }

// crossing returns a set of patterns with stars that all cross slashes.
func crossing(s *pattern.Set) (pattern.Set, error) {
	all := make([]pattern.Pattern, len(s.Values))
	for i, text := range s.Values {
		p, err := pattern.Parse(text, false)
		if err != nil {
			return pattern.Set{}, err
		}
		all[i] = p.CrossSlashes()
	}
	if s.Kind == pattern.List {
		return pattern.AnyOf(all), nil
	}
	return pattern.One(all[0]), nil
}

func compileAlone(doc *document.Document) error {
	_, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
	return err
}
