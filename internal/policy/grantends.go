package policy

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/terms"
)

// grantEnd returns when a grant ends that was given for the rest of a period. The record has the end that was known when it
// was written. An edit of the policy's month changes no record, so the end is moved here. Times are nanoseconds since the
// Unix epoch, and numbers are those that the client has for the limit at a place.
func (p *CompiledPolicy) grantEnd(c *Client, place int, numbers *bucket.Limit, given, stored int64) int64 {
	if p.moved == nil || numbers.Calendar != bucket.Month {
		return stored
	}
	calendar, _ := calendarOfQuota(numbers, p.calendarOf(c, place))
	for _, past := range calendar.Usual[:len(calendar.Usual)-1] {
		if edited := past.Until.UnixNano(); edited >= given && edited < stored {
			return calendar.WindowAt(past.Until).End.UnixNano()
		}
	}
	return stored
}

// MovedGrants returns the grants of a client with the ends that edits of the policies' months have given them. It does not
// change grants, and may return that map.
func (s *Snapshot) MovedGrants(domain string, c *Client, grants map[string]terms.Grant) map[string]terms.Grant {
	d := s.domains[domain]
	if d == nil {
		return grants
	}
	moved := map[string]terms.Grant{}
	for id, g := range grants {
		if !g.OfPeriod {
			continue
		}
		if end := d.grantEnd(c, &g); !end.Equal(g.Until) {
			g.Until = end
			moved[id] = g
		}
	}
	if len(moved) == 0 {
		return grants
	}
	all := maps.Clone(grants)
	maps.Copy(all, moved)
	return all
}

// grantEnd returns when a grant for the rest of a period ends, by the first policy that has its limit.
func (d *domainPolicies) grantEnd(c *Client, g *terms.Grant) time.Time {
	id, name, _ := strings.Cut(g.Limit, "/")
	for i := range d.policies {
		p := &d.policies[i]
		if p.moved == nil || p.spec.ID != id {
			continue
		}
		place := slices.IndexFunc(p.Limits, func(l CompiledLimit) bool { return l.Name == name })
		if place < 0 {
			continue
		}
		given := g.Given.UnixNano()
		if own := &d.limitsFor(p, c, given, 0)[place].Rule.Limit; own.Calendar == bucket.Month {
			return time.Unix(0, p.grantEnd(c, place, &p.spec.Limits[place].Numbers, given, g.Until.UnixNano())).UTC()
		}
	}
	return g.Until
}
