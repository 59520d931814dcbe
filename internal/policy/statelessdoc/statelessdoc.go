// Package statelessdoc finds the parts of a policy document that a stateless cluster cannot honour. Such a cluster may lose
// all counts at any time, and each side of a long network partition admits the whole limit.
//
// The package is pure.
package statelessdoc

import (
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/document"
)

// Check returns a problem for each policy that needs nodes with disks, or nil.
func Check(docs ...*document.Document) error {
	var problems document.Problems
	for _, doc := range docs {
		for i := range doc.Policies {
			p := &doc.Policies[i]
			if why := needsDisk(p); why != "" {
				problems = append(problems, document.Problem{
					File: doc.File, Line: p.Line, Column: p.Column, Path: "policies[" + p.Name + "]",
					Message: "a stateless cluster " + why + ": remove that, or run nodes with a data directory",
				})
			}
		}
	}
	return problems.Err()
}

func needsDisk(p *document.Policy) string {
	switch {
	case slices.ContainsFunc(p.Limits, func(l document.Limit) bool { return l.Numbers.Calendar == bucket.Prepaid }):
		return "cannot keep a prepaid balance, since it may lose its counts"
	case p.Meter != nil:
		return "cannot keep the ledger of meter, since it may lose its counts"
	case p.PartitionMode == bucket.PartitionStrict:
		return "cannot keep partition_mode: strict, since each side of a long partition admits the whole limit"
	case p.Global:
		return "cannot keep a global limit, since it has no regions"
	}
	return ""
}
