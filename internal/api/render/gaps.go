package render

import (
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Counts is a response with counts of checks or denials. It says which of them it lacks.
type Counts interface {
	GetMissing() []string
	GetGaps() []*weirv1.StatsGap
	GetSince() *timestamppb.Timestamp
}

// Complete reports whether a response has the counts of all nodes for its whole window.
func Complete(c Counts) bool {
	return len(c.GetMissing()) == 0 && len(c.GetGaps()) == 0 && c.GetSince() == nil
}

// maxNamedNodes is how many nodes a line of [Gaps] names.
const maxNamedNodes = 5

// Gaps describes the gaps of a response: a line for each crash, and one for all nodes that have left.
func Gaps(c Counts) (lines []string) {
	var gone []string
	var until time.Time
	for _, gap := range c.GetGaps() {
		to := gap.GetTo().AsTime()
		if gap.GetFrom() != nil {
			lines = append(lines, fmt.Sprintf("node %s has crashed: the checks received there from %s to %s are not counted",
				gap.GetNodeId(), gap.GetFrom().AsTime().Format(time.RFC3339), to.Format(time.RFC3339)))
			continue
		}
		gone = append(gone, gap.GetNodeId())
		if to.After(until) {
			until = to
		}
	}
	if len(gone) == 0 {
		return lines
	}
	names := strings.Join(gone[:min(len(gone), maxNamedNodes)], ", ")
	if more := len(gone) - maxNamedNodes; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	what := "node " + names + " has left the cluster or lost its data"
	if len(gone) > 1 {
		what = "nodes " + names + " have left the cluster or lost their data"
	}
	return append(lines, what+": the checks received there until "+until.Format(time.RFC3339)+" are not counted")
}
