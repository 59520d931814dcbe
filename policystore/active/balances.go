package active

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/policystore/state"
)

// maxBalancesNamed is how many balances the refusal of a change names.
const maxBalancesNamed = 10

// changedBalances returns a line for each prepaid balance of which the draft changes what clients have left, with the
// amounts. It leaves out balances without grants and spending. now is in nanoseconds since the Unix epoch.
func (d *draft) changedBalances(was *Set, st *state.State, now int64) (lines []string) {
	for _, doc := range d.changed {
		old := documentIn(was.Docs, doc.Domain)
		if old == nil {
			continue
		}
		edits := balanceEdits(old, doc)
		if len(edits) == 0 {
			continue
		}
		grants := grantsIn(st, doc.Domain, time.Unix(0, now))
		for _, e := range edits {
			granted, spent := grants[e.policyID+"/"+e.limit], spentOf(was.Snapshot, st, doc.Domain, &e)
			if granted.amount == 0 && spent == 0 {
				continue
			}
			if len(lines) == maxBalancesNamed {
				return append(lines, "further balances change too")
			}
			line := fmt.Sprintf("balance %s/%s/%s: %s: its clients (%d) were granted %d %s",
				doc.Domain, e.policyID, e.limit, e.effect, granted.clients, granted.amount, e.unit)
			if e.wasBalance {
				line += fmt.Sprintf(", and had spent %d at the last checkpoint", spent)
			}
			lines = append(lines, line)
		}
	}
	return lines
}

// A balanceEdit is an edit of a limit that is a prepaid balance, or becomes one.
type balanceEdit struct {
	policyID, limit, unit string
	wasBalance            bool
	// effect says what the edit does to the clients' balances.
	effect string
}

// A policyLimit is a limit with its policy.
type policyLimit struct {
	policy *document.Policy
	limit  *document.Limit
}

// balanceEdits returns the edits between two documents of a domain that change what clients have left.
func balanceEdits(old, doc *document.Document) (edits []balanceEdit) {
	isBalance := func(l document.Limit) bool { return l.Numbers.IsBalance() }
	hasBalance := func(p document.Policy) bool { return slices.ContainsFunc(p.Limits, isBalance) }
	if !slices.ContainsFunc(old.Policies, hasBalance) && !slices.ContainsFunc(doc.Policies, hasBalance) {
		return nil
	}
	after := map[[2]string]policyLimit{}
	for i := range doc.Policies {
		p := &doc.Policies[i]
		for j := range p.Limits {
			after[[2]string{p.ID, p.Limits[j].Name}] = policyLimit{p, &p.Limits[j]}
		}
	}
	sameClients := clientAttribute(old) == clientAttribute(doc)
	seen := map[[2]string]bool{} // policies may share an id
	for i := range old.Policies {
		p := &old.Policies[i]
		for j := range p.Limits {
			l := &p.Limits[j]
			name := [2]string{p.ID, l.Name}
			effect := effectOnBalance(policyLimit{p, l}, after[name], sameClients)
			if effect != "" && !seen[name] {
				edits = append(edits, balanceEdit{p.ID, l.Name, cmp.Or(l.Cost.Attribute, "hits"), l.Numbers.IsBalance(), effect})
			}
			seen[name] = true
		}
	}
	return edits
}

func clientAttribute(doc *document.Document) string {
	return cmp.Or(doc.ClientAttribute, document.DefaultClientAttribute)
}

// effectOnBalance says what it does to clients if a limit turns into another one, which is zero if the limit is gone. It
// returns "" if they keep what they have left.
func effectOnBalance(was, is policyLimit, sameClients bool) string {
	switch {
	case !was.limit.Numbers.IsBalance() && is.limit != nil && is.limit.Numbers.IsBalance():
		return "the limit becomes prepaid, which makes all its grants available, whatever was used of them"
	case !was.limit.Numbers.IsBalance():
		return ""
	case is.limit == nil:
		return fmt.Sprintf("it is removed, so nobody can use what is left (to rename its policy, write \"id: %s\")", was.policy.ID)
	case !is.limit.Numbers.IsBalance():
		return "it is no longer prepaid, so what was spent is forgotten, and its grants raise every period"
	case was.policy.Global != is.policy.Global:
		return "global changes, which gives back all that was spent"
	case !slices.EqualFunc(was.policy.Key, is.policy.Key, sameKeyPart):
		return "the key changes, which gives back all that was spent"
	case !sameClients:
		return "clients.attribute changes, which gives its grants to other keys"
	case was.limit.Cost.Attribute != is.limit.Cost.Attribute:
		return "its unit changes, and what is left is not converted"
	}
	return ""
}

func sameKeyPart(a, b document.KeyPart) bool {
	was, is := a.Canon.Templates(), b.Canon.Templates()
	return a.String() == b.String() && (was == nil || is == nil || slices.Equal(was.Texts(), is.Texts()))
}

// A grantSum adds up the grants of one limit.
type grantSum struct{ clients, amount int64 }

// grantsIn returns the grants of a domain that have not ended at a time, by POLICY/LIMIT. A sum stops growing at 2^62.
func grantsIn(st *state.State, domain string, now time.Time) map[string]grantSum {
	sums, counted := map[string]grantSum{}, map[string]bool{}
	for c := range st.Records.ClientsWithLimits(domain) {
		clear(counted)
		for _, g := range c.Grants {
			if g.Ended(now, 0) {
				continue
			}
			sum := sums[g.Limit]
			if !counted[g.Limit] {
				sum.clients++
			}
			sum.amount = min(sum.amount+g.Amount, 1<<62)
			sums[g.Limit], counted[g.Limit] = sum, true
		}
	}
	return sums
}

// spentOf returns what all regions had spent of an edited balance at its last checkpoint.
func spentOf(snapshot *policy.Snapshot, st *state.State, domain string, e *balanceEdit) int64 {
	for _, p := range snapshot.Policies {
		at := slices.IndexFunc(p.Limits, func(l policy.CompiledLimit) bool { return l.Name == e.limit })
		if e.wasBalance && p.Domain == domain && p.Spec().ID == e.policyID && at >= 0 {
			return st.Spending.Sum(spending.LimitOf(p.Limits[at].Rule.Hash.Hi), func(uint64) bool { return true })
		}
	}
	return 0
}

// repeatedGrants warns of the balances of a document whose grants can be spent more than once.
func repeatedGrants(st *state.State, doc *document.Document) (warnings []string) {
	for _, p := range doc.Policies {
		for _, l := range p.Limits {
			if !l.Numbers.IsBalance() {
				continue
			}
			name := fmt.Sprintf("balance %s/%s/%s", doc.Domain, p.Name, l.Name)
			if len(p.Key) > 1 {
				warnings = append(warnings, fmt.Sprintf("%s has further attributes in its key, so each of a client's keys gets "+
					"the whole of every grant: for one balance, write key: [%s]", name, clientAttribute(doc)))
			}
			if !p.Global && len(st.Regions.GetPeers()) > 0 {
				warnings = append(warnings, name+" is not global, so each region that is given a grant has the whole of it: "+
					"for one balance, write global: true")
			}
		}
	}
	return warnings
}
