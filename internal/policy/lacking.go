package policy

import "github.com/weir-io/weir/internal/policy/document"

// maxLacking is how many of a domain's policies are searched for one that a request misses only by its key.
const maxLacking = 64

// findLacking sets c.Missed, unless a policy that has a key or is unlimited has matched. It is called while the request
// is loaded, after the matches have been found.
func (d *domainPolicies) findLacking(c *Choice) {
	sc, entries := &c.scratch, d.entries
	for _, at := range sc.matched {
		if e := &entries[at]; len(e.keyer.parts) > 0 || e.rank.policy.Unlimited {
			return
		}
	}
	for i := range entries[:min(len(entries), maxLacking)] {
		e := &entries[i]
		if e.shadow || e.guard != nil || e.rank.policy.Mode == document.Off || sc.matchedIn(entries, e.group) {
			continue
		}
		if attribute := e.lacks(sc); attribute >= 0 {
			c.Missed, c.MissedAttribute = &d.policies[e.doc], d.names[attribute]
			return
		}
	}
}

// matchedIn reports whether an entry of a group has matched.
func (sc *choiceScratch) matchedIn(entries []entry, group int32) bool {
	for _, at := range sc.matched {
		if entries[at].group == group {
			return true
		}
	}
	return false
}

// lacks returns an attribute of the entry's key that the request lacks although it meets all conditions, or -1.
func (e *entry) lacks(sc *choiceScratch) int32 {
	for i := range e.keyer.parts {
		if attribute := e.keyer.parts[i].attribute; sc.values[attribute] == "" {
			if keyless := (entry{conditions: e.conditions, route: e.route, sure: -1}); keyless.fits(sc) {
				return attribute
			}
			break
		}
	}
	return -1
}
