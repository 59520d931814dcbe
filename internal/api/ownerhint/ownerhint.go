// Package ownerhint tells a client which nodes own the keys of its checks, so that it can ask them next time.
//
// Only the answers of CheckStream carry hints. They stand beside the verdicts, so no front end that passes a verdict on
// can show one. The package starts no goroutine, and is safe for concurrent use.
package ownerhint

import (
	"math/bits"
	"slices"

	"github.com/zeebo/xxh3"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/ring"
)

// The numbers of the fields in CheckStreamResponse, and in OwnerHint.
const (
	fieldNode  = 4
	fieldHints = 5

	fieldPlace      = 1
	fieldOwner      = 2
	fieldAttributes = 3
)

// A Source makes the hints of one node.
type Source struct {
	// Node is the id of this node.
	Node     string
	Table    func() *ring.Table
	Policies func() *policy.Snapshot
}

// Append appends the fields node and hints of the CheckStreamResponse to a batch that was decided.
func (s Source) Append(b []byte, batch *limiter.Batch) []byte {
	b = appendNode(b, fieldNode, s.Node)
	table, policies := s.Table(), s.Policies()
	for i := range batch.Verdicts {
		v := &batch.Verdicts[i]
		if v.Err != nil || !v.Allowed || v.Degraded != 0 {
			continue
		}
		best := s.largestPart(table, policies, &batch.Requests[i], v)
		if best.owner == s.Node {
			continue
		}
		var room [24]byte
		hint := protowire.AppendVarint(protowire.AppendTag(room[:0], fieldPlace, protowire.VarintType), uint64(i))
		hint = appendNode(hint, fieldOwner, best.owner)
		hint = protowire.AppendVarint(protowire.AppendTag(hint, fieldAttributes, protowire.VarintType), uint64(best.attributes))
		b = protowire.AppendBytes(protowire.AppendTag(b, fieldHints, protowire.BytesType), hint)
	}
	return b
}

// appendNode appends the number that stands for a node's id. If two ids share a number, some checks are still forwarded.
func appendNode(b []byte, field protowire.Number, id string) []byte {
	return protowire.AppendFixed32(protowire.AppendTag(b, field, protowire.Fixed32Type), max(uint32(xxh3.HashString(id)), 1))
}

// A part is the limits of one verdict that one node owns.
type part struct {
	owner  string
	limits int
	// attributes has a bit for each attribute of the request from which their keys came.
	attributes uint32
}

// largestPart returns the part with the most limits. This node wins a tie. Among the others, the part with more attributes
// wins, so that a limit on all requests does not draw them all to its owner.
func (s Source) largestPart(table *ring.Table, policies *policy.Snapshot, r *limiter.Request, v *limiter.Verdict) part {
	var room [8]part
	parts := append(room[:0], part{owner: s.Node})
	for i := range v.Limits {
		l := &v.Limits[i]
		owner := table.Owner(l.Hash.Partition())
		if owner == nil {
			continue
		}
		at := slices.IndexFunc(parts, func(p part) bool { return p.owner == owner.ID })
		if at < 0 {
			at, parts = len(parts), append(parts, part{owner: owner.ID})
		}
		parts[at].limits++
		if at > 0 {
			parts[at].attributes |= policies.KeySources(r.Domain, l.Policy, r.Attributes)
		}
	}
	best := parts[0]
	for _, p := range parts[1:] {
		winsTie := best.owner != s.Node && bits.OnesCount32(p.attributes) > bits.OnesCount32(best.attributes)
		if p.limits > best.limits || (p.limits == best.limits && winsTie) {
			best = p
		}
	}
	return best
}
