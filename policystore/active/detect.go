package active

import (
	"maps"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/policy/document"
)

// checkDetect returns [document.Problems] if nodes of release v0.4.0 would refuse a document's field detect.
func checkDetect(doc *document.Document) error {
	for _, key := range slices.Sorted(maps.Keys(doc.Detect)) {
		if field := rules.Newer(key); field != "" {
			return newerThanMembers(doc, "detect."+field, "this field")
		}
	}
	return nil
}

// checkPlans returns [document.Problems] if a document has a shared id or a prepaid balance.
func checkPlans(doc *document.Document) error {
	for i := range doc.Policies {
		p := &doc.Policies[i]
		switch {
		case p.Shares:
			return newerThanMembers(doc, "policies["+p.Name+"].id", "ids that are shared")
		case slices.ContainsFunc(p.Limits, func(l document.Limit) bool { return l.Numbers.Calendar == bucket.Prepaid }):
			return newerThanMembers(doc, "policies["+p.Name+"].limits", "prepaid balances")
		}
	}
	return nil
}

func newerThanMembers(doc *document.Document, path, what string) error {
	message := "a member may be of release v0.4.0 or earlier, which does not know " + what + ": finish the upgrade first"
	return document.Problems{{File: doc.File, Path: path, Message: message}}
}
