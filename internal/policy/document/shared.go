package document

import (
	"fmt"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attribute/reserved"
)

// maxSharing is how many policies may have one id.
const maxSharing = 256

// CountName returns the name under which the ledger books a policy: its id if it shares that, and otherwise its name.
func (p *Policy) CountName() string {
	if p.Shares {
		return p.ID
	}
	return p.Name
}

// share lets a policy use the counts of the earlier ones that have its id, or says why it cannot.
func share(p *Policy, earlier []*Policy) (problem string) {
	if len(earlier) == maxSharing {
		return fmt.Sprintf("at most %d policies can share the id %q: give the others another one", maxSharing, p.ID)
	}
	for _, o := range earlier {
		if why := whyNotShared(p, o); why != "" {
			return fmt.Sprintf("repeated: the id %q is that of the policy on line %d; two policies with one id share their buckets, so %s",
				p.ID, o.Line, why)
		}
	}
	if len(earlier) > 0 {
		p.Shares, earlier[0].Shares = true, true
	}
	return ""
}

func whyNotShared(p, o *Policy) string {
	sameAttribute := func(a, b KeyPart) bool { return a.Attribute == b.Attribute && a.Canon.String() == b.Canon.String() }
	switch {
	case p.Group != o.Group:
		return "put them into one group, or give each its own id"
	case p.Unlimited || o.Unlimited:
		return ""
	case !slices.EqualFunc(p.Key, o.Key, sameAttribute) || p.Global != o.Global:
		return "give them the same key and the same value of global"
	}
	for i := range p.Limits {
		at := slices.IndexFunc(o.Limits, func(l Limit) bool { return l.Name == p.Limits[i].Name })
		if at < 0 {
			continue
		}
		a, b := &p.Limits[i], &o.Limits[at]
		if !countAlike(a, b) {
			return fmt.Sprintf("give limit %q the same algorithm, window and unit in both, or rename one", a.Name)
		}
		// A bucket forgets what exceeds the smaller burst, which a client would use by changing back and forth.
		forgets := a.Numbers.Algorithm != bucket.FixedWindow && !sameNumbers(a.Numbers, b.Numbers)
		if forgets && (chosenByRequest(p) || chosenByRequest(o)) {
			return fmt.Sprintf("give limit %q the same numbers in both, or rename one: a request can choose between them", a.Name)
		}
	}
	return ""
}

// chosenByRequest reports whether more than the client's record decides if a policy matches.
func chosenByRequest(p *Policy) bool {
	return p.When != nil || p.Routes != nil ||
		slices.ContainsFunc(p.Match, func(c Condition) bool { return !reserved.OfClient(c.Attribute) })
}

// countAlike reports whether a key can change between two limits without losing what it has used.
func countAlike(a, b *Limit) bool {
	x, y := a.Numbers, b.Numbers
	x.Count, x.Block = y.Count, y.Block
	isWindow := x.Algorithm == bucket.FixedWindow || x.Algorithm == bucket.SlidingWindow || x.Algorithm == bucket.SlidingLog
	return x.Algorithm == y.Algorithm && a.Cost.Attribute == b.Cost.Attribute && (!isWindow || sameNumbers(x, y))
}
