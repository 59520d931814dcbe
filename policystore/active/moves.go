package active

import (
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/history"
	"github.com/weir-io/weir/policystore/state"
)

// maxMovesNamed is how many moved limits the refusal of a change names.
const maxMovesNamed = 10

// needsForce returns a line for each effect of the draft that a change has only with force.
func (d *draft) needsForce(was *Set, st *state.State, change *state.Change) []string {
	lines := append(d.changedBalances(was, st, change.Time), d.movedLimits(was, st, change)...)
	for _, doc := range d.changed {
		old := documentIn(was.Docs, doc.Domain)
		if old == nil {
			continue
		}
		if split := document.SplitGroups(old, doc); len(split) > 0 && !undoesLastChange(st, change, old, doc) {
			lines = append(lines, split[:min(len(split), maxMovesNamed)]...)
		}
	}
	return lines
}

// forceRefusal returns the message that refuses a change for the lines of needsForce.
func forceRefusal(lines []string) string {
	return strings.Join(lines, "; ") + ": if that is meant, repeat the change with force, as weir policy apply --force"
}

// movedLimits returns a line for each limit that would get the counts of another one, lose its clients' own numbers, or
// refill although it is a quota. A quota that cannot keep its buckets under any name may refill, unless bills or other
// regions depend on it.
func (d *draft) movedLimits(was *Set, st *state.State, change *state.Change) (lines []string) {
	resets := change.Usage == bucket.Afresh
	for _, doc := range d.changed {
		old := documentIn(was.Docs, doc.Domain)
		if old == nil {
			continue
		}
		moves := document.Moves(old, doc)
		if len(moves) == 0 {
			continue
		}
		undoes := undoesLastChange(st, change, old, doc)
		numbers, grants := clientsWithOwnNumbers(st, doc.Domain), grantsIn(st, doc.Domain, time.Unix(0, change.Time))
		for _, m := range moves {
			own, granted := numbers[m.Policy.Name+"/"+m.Limit.Name], grants[m.Policy.ID+"/"+m.Limit.Name].clients
			clients := max(own, granted, numbers[m.Policy.ID+"/"+m.Limit.Name])
			losesCounts := !resets && (m.Crosses || m.IsQuota())
			if state.ByFiles(change.Actor) { // they have no flags, and a refusal would hold back a whole deployment
				losesCounts = m.IsQuota() && (m.Crosses || !m.Named)
			}
			if undoes && !m.Crosses { // the limit gets back the counts that it had
				losesCounts = false
			}
			if m.KeepsCounts || (m.NeedsNewBuckets && m.Policy.Meter == nil && !m.Policy.Global) {
				losesCounts = false
			}
			if m.KeepsID {
				clients = own
			}
			if m.KeepsName {
				clients = 0
			}
			if !losesCounts && clients == 0 {
				continue
			}
			if len(lines) == maxMovesNamed {
				return append(lines, "further limits move too")
			}
			line := fmt.Sprintf("limit %s/%s", doc.Domain, &m)
			if clients > 0 {
				line += fmt.Sprintf(" (clients with their own numbers or grants for it: %d)", clients)
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// undoesLastChange reports whether a rollback, or a followed file, brings back the document that old has replaced.
func undoesLastChange(st *state.State, change *state.Change, old, doc *document.Document) bool {
	if old.Version <= 1 || (change.RollbackTo == 0 && !state.ByFiles(change.Actor)) {
		return false
	}
	earlier, err := history.At(st, doc.Domain, old.Version-1)
	return err == nil && earlier.Text == string(doc.Text)
}

// clientsWithOwnNumbers counts the clients of a domain that have numbers or overrides for a limit, by POLICY/LIMIT.
func clientsWithOwnNumbers(st *state.State, domain string) map[string]int64 {
	clients, limits := map[string]int64{}, map[string]bool{}
	for c := range st.Records.ClientsWithLimits(domain) {
		clear(limits)
		for _, own := range []policy.ClientLimits{c.Limits, c.Overrides} {
			for name, ofPolicy := range own {
				for limit := range ofPolicy {
					limits[name+"/"+limit] = true
				}
			}
		}
		for limit := range limits {
			clients[limit]++
		}
	}
	return clients
}
