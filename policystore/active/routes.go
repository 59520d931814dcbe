package active

import "github.com/weir-io/weir/internal/policy/document"

// CheckRoutes returns [document.Problems] if a policy has routes, which nodes of v0.8.0 would refuse.
func CheckRoutes(doc *document.Document) error {
	for i := range doc.Policies {
		if p := &doc.Policies[i]; p.Routes != nil {
			return document.Problems{{
				File: doc.File, Line: p.Line, Column: p.Column, Path: "policies[" + p.Name + "].routes",
				Message: "a member may be of release v0.8.0 or earlier, which does not know routes: finish the upgrade first",
			}}
		}
	}
	return nil
}
