package document

import "github.com/weir-io/weir/bucket"

// UseStatelessDefaults gives partition_mode open to each policy that names no mode and does not fail closed. A stateless
// cluster gives up the ceiling of balanced after 30 s anyway, so that mode would only deny callers who are within their limit.
func (d *Document) UseStatelessDefaults() {
	for i := range d.Policies {
		if p := &d.Policies[i]; !p.namesPartitionMode && p.FailMode != bucket.FailClosed {
			p.PartitionMode = bucket.PartitionOpen
		}
	}
}
