package link

import (
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"math"
	"time"

	"github.com/weir-io/weir/internal/billing/metermonth"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/region/exchange"
)

// digestEvery bounds how often a node reads all grants, of which there may be millions.
const digestEvery = 3 * time.Second

// grantDigests lets regions compare the grants of their global limits. Each region has its own records, so a payment that
// has reached only one of them gives the client another limit there.
type grantDigests struct {
	// byDomain has an entry for each domain with a global policy. It is replaced, and never changed.
	byDomain map[string]uint64
	// policies and table are what the digests were made of, and made is when, by the monotonic clock.
	policies *policy.Snapshot
	table    *records.Table
	made     time.Duration
	// firstEnd is when the first of their grants ends, in nanoseconds since the Unix epoch.
	firstEnd int64
}

// update makes the digests again if they may be out of date, and reports whether they have changed.
func (d *grantDigests) update(policies *policy.Snapshot, table *records.Table, now exchange.Time) (changed bool) {
	current := policies == d.policies && table == d.table && now.Now < d.firstEnd
	if d.byDomain != nil && (current || now.Mono-d.made < digestEvery) {
		return false
	}
	was := d.byDomain
	*d = grantDigests{byDomain: map[string]uint64{}, policies: policies, table: table, made: now.Mono, firstEnd: math.MaxInt64}
	for domain, limits := range globalLimits(policies) {
		d.byDomain[domain] = 0
		for c := range table.ClientsWithLimits(domain) {
			d.add(c, limits, now.Now)
		}
	}
	return !maps.Equal(was, d.byDomain)
}

// add adds a client's open grants of some limits. A digest is a weighted sum of amounts, so it stays the same when a
// region adds up old grants to one.
func (d *grantDigests) add(c *records.Client, limits map[string]bool, now int64) {
	id := c.ID
	if records.IsHash(id) { // each region hashes an id with its own secret
		id = ""
	}
	for _, g := range d.policies.MovedGrants(c.Domain, c.Compiled(now), c.Grants) {
		if !limits[g.Limit] || g.Ended(time.Unix(0, now), 0) {
			continue
		}
		weight := sha256.Sum256([]byte(g.Limit + " " + id))
		d.byDomain[c.Domain] += binary.BigEndian.Uint64(weight[:]) * uint64(g.Amount)
		if !g.Until.IsZero() {
			d.firstEnd = min(d.firstEnd, g.Until.UnixNano())
		}
	}
}

// globalLimits returns the limits of each domain's global policies, by the names that grants have for them.
func globalLimits(policies *policy.Snapshot) map[string]map[string]bool {
	all := map[string]map[string]bool{}
	for _, p := range policies.Policies {
		if p.Arm != policy.Current || !p.Spec().Global {
			continue
		}
		if all[p.Domain] == nil {
			all[p.Domain] = map[string]bool{}
		}
		for _, l := range p.Limits {
			all[p.Domain][metermonth.Name(p.Spec().ID, l.Name)] = true
		}
	}
	return all
}
