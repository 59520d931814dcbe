package active

import (
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/policy/document"
)

// checkNFKC returns [document.Problems] if a key has the step nfkc, which nodes of v0.6.0 would refuse.
func checkNFKC(doc *document.Document) error {
	hasStep := func(part document.KeyPart) bool { return strings.Contains(part.Canon.String(), "nfkc") }
	for i := range doc.Policies {
		if p := &doc.Policies[i]; slices.ContainsFunc(p.Key, hasStep) {
			return document.Problems{{
				File: doc.File, Path: "policies[" + p.Name + "].key",
				Message: "a member may be of release v0.6.0 or earlier, which does not know nfkc: finish the upgrade first",
			}}
		}
	}
	return nil
}
