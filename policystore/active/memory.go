package active

import (
	"fmt"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/when"
)

// maxMemory is how many bytes the documents of one change may take, parsed and compiled.
const maxMemory = 256 << 20

// Bytes that the parts of a document take, parsed and compiled. Go does not account memory by
// goroutine, and the size of the heap would blame a document for a burst of checks. An estimate also
// gives the same answer on every node. TestFootprint compares it with the heap.
const (
	policyBytes    = 750
	limitBytes     = 350
	attributeBytes = 200 // of match
	valueBytes     = 190
	globBytes      = 270 // in addition to valueBytes
	routeBytes     = 2200
	conditionBytes = 64  // of match, for each route
	partBytes      = 100 // of a key, a schedule or a label
)

// footprint estimates how many bytes a document takes, parsed and compiled.
func footprint(doc *document.Document) int {
	size := doc.Size()
	conditions := map[*when.Condition]bool{}
	for i := range doc.Policies {
		p := &doc.Policies[i]
		size += policyBytes + len(p.Limits)*limitBytes + (len(p.Key)+len(p.Schedules)+len(p.Labels))*partBytes
		size += len(p.Routes) * (routeBytes + len(p.Match)*conditionBytes)
		for j := range p.Match {
			size += attributeBytes + len(p.Match[j].Values)*valueBytes + len(p.Match[j].Globs)*globBytes
		}
		if p.When != nil && !conditions[p.When] {
			conditions[p.When] = true
			size += p.When.Size()
		}
	}
	return size
}

// A budget is the bytes that the documents of one change take so far.
type budget int

// spend adds a document before it is compiled. The error is of type document.Problems.
func (b *budget) spend(doc *document.Document) error {
	if *b += budget(footprint(doc)); *b > maxMemory {
		return document.Problems{{File: doc.File, Message: fmt.Sprintf("with domain %s the change needs about %d MiB of memory, at most %d are allowed: apply fewer policies at a time", doc.Domain, *b>>20, maxMemory>>20)}}
	}
	return nil
}
