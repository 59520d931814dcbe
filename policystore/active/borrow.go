package active

import "github.com/weir-io/weir/internal/policy/document"

// checkBorrow returns [document.Problems] if a document has a limit that borrows, which nodes of v0.5.0 would refuse.
func checkBorrow(doc *document.Document) error {
	for i := range doc.Policies {
		if p := &doc.Policies[i]; p.Borrow != nil {
			return document.Problems{{
				File: doc.File, Path: "policies[" + p.Name + "].limits",
				Message: "a member may be of release v0.5.0 or earlier, which does not know borrow: finish the upgrade first",
			}}
		}
	}
	return nil
}
