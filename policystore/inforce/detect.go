package inforce

import (
	"maps"
	"slices"

	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/policy/document"
)

// checkDetect returns [document.Problems] if nodes of release v0.4.0 would refuse a document's field detect.
func checkDetect(doc *document.Document) error {
	for _, key := range slices.Sorted(maps.Keys(doc.Detect)) {
		if field := rules.Newer(key); field != "" {
			return document.Problems{{
				File: doc.File, Path: "detect." + field,
				Message: "a member may be of release v0.4.0 or earlier, which does not know this field: finish the upgrade first",
			}}
		}
	}
	return nil
}
