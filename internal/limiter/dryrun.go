package limiter

import (
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
)

// isDryRun reports whether the caller serves the request whatever the verdict is.
func (r *Request) isDryRun() bool {
	for i := range r.Attributes {
		if a := &r.Attributes[i]; a.Key == reserved.DryRun {
			return a.Value == "true"
		}
	}
	return false
}

// shadowAll makes shadows of the winners of b.choice. A blocked request gets the winners that it would have without the
// block, and its verdict still names what has blocked it.
func (b *Batch) shadowAll(snapshot *policy.Snapshot, r *Request) {
	if b.choice.Access == policy.Block {
		by := b.choice.By
		b.chooseUnblocked(snapshot, r)
		b.choice.By, b.choice.Exempt, b.choice.Access = by, false, 0
	}
	for i := range b.choice.Winners {
		b.choice.Winners[i].Shadow = true
	}
}

// Mode returns the mode in which the limit was charged. It is that of its policy, except in a dry run.
func (s *LimitStatus) Mode() document.Mode {
	if s.Shadow {
		return document.Shadow
	}
	return s.Policy.Mode
}
