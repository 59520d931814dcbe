package records

import (
	"sync"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
)

// derived is what belongs to a record beside its fields. Copies of a record, and records that have only the same tier and
// access, share it. So it is replaced, and never changed.
type derived struct {
	compiled *policy.Client
	expires  int64 // ns, 0 = never
	tierEnds int64 // ns, 0 = never
	// afterTier applies from tierEnds on, and afterRecord from expires on.
	afterTier, afterRecord *policy.Client
	// past has the terms of the client's earlier records.
	past terms.History
	// exemptions says when those had the access allow.
	exemptions terms.Exemptions
	// previous is nil if the record has replaced nothing that could be restored.
	previous *Previous
	// aliases are empty unless the id is a digest.
	aliases policy.Aliases
}

var nothingDerived derived

// get returns what is derived of the record. The caller must not change it.
func (c *Client) get() *derived {
	if c.derived == nil {
		return &nothingDerived
	}
	return c.derived
}

// set gives the record a copy of what is derived, and returns that for the caller to change.
func (c *Client) set() *derived {
	c.derived = new(*c.get())
	return c.derived
}

// A plainRecord is all that checks use of a record without labels, limits, terms or ends.
type plainRecord struct {
	tier   string
	access policy.Access
}

// maxShared bounds the combinations of tier and access whose records share their compiled form.
const maxShared = 1024

// shared has what is derived of plain records.
var shared = struct {
	sync.Mutex
	of map[plainRecord]*derived
}{of: map[plainRecord]*derived{}}

// share lets a plain record share what is derived of it, which saves two fifths of its memory. It reports false for other records.
func (c *Client) share(access policy.Access) bool {
	d := c.get()
	hasEnds := c.AccessUntil != nil || c.TierUntil != nil || c.Expires != nil
	parts := len(c.Labels) + len(c.Limits) + len(c.Overrides) + len(c.Grants) + len(d.past) + len(d.exemptions) + len(d.aliases)
	if hasEnds || parts > 0 || d.previous != nil || c.Month != (terms.Month{}) {
		return false
	}
	shared.Lock()
	defer shared.Unlock()
	plain := plainRecord{c.Tier, access}
	if c.derived = shared.of[plain]; c.derived == nil {
		c.derived = &derived{compiled: policy.NewClient(c.Tier, nil, access, 0, nil)}
		if len(shared.of) < maxShared {
			shared.of[plain] = c.derived
		}
	}
	return true
}
