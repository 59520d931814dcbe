package document

import (
	"fmt"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/policy/strictyaml"
)

// CapReserve is the percent of a cap's burst that is never lent. It is left for requests within their guarantees.
const CapReserve = 50

// A Borrow says that one token bucket of a policy is a guarantee, beyond which its keys may use a cap's spare room.
type Borrow struct {
	Limit string // the name of the guarantee
	From  string // the name of the policy that has the cap
	Cap   string // the name of that policy's token bucket
}

// linkBorrowers sets Borrow and Lends of the policies, and reports what cannot work.
func (r *reader) linkBorrowers(d *Document) {
	var named map[string]*Policy
	for i := range d.Policies {
		p := &d.Policies[i]
		at := slices.IndexFunc(p.Limits, borrows)
		if at < 0 {
			continue
		}
		if named == nil {
			named = map[string]*Policy{}
			for j := range d.Policies {
				named[d.Policies[j].Name] = &d.Policies[j]
			}
		}
		own := &p.Limits[at]
		from := named[own.Borrow]
		problem := Problem{File: r.File, Line: p.Line, Column: p.Column, Path: fmt.Sprintf("policies[%s].limits[%d].borrow", p.Name, at)}
		if problem.Message = whyNotBorrow(p, at, from); problem.Message != "" {
			r.Problems = append(r.Problems, problem)
			continue
		}
		shared := &from.Limits[slices.IndexFunc(from.Limits, isTokenBucket)]
		p.Borrow, from.Lends = &Borrow{Limit: own.Name, From: from.Name, Cap: shared.Name}, true
		if exceeds(&own.Numbers, &shared.Numbers) {
			problem.Message = "the cap cannot keep this guarantee even for one key: " +
				"give the cap at least this rate, and twice this burst"
			r.warnings = append(r.warnings, problem)
		}
		if p.Mode == Shadow {
			problem.Message = "a shadow policy does not borrow, so it counts as denied what the cap would lend: " +
				"try it with weir simulate in the mode enforce"
			r.warnings = append(r.warnings, problem)
		}
	}
}

func borrows(l Limit) bool       { return l.Borrow != "" }
func isTokenBucket(l Limit) bool { return l.Numbers.Algorithm == bucket.TokenBucket }

// exceeds reports whether a guarantee has a higher rate than its cap, or a burst that the cap's reserve cannot hold.
func exceeds(own, shared *bucket.Limit) bool {
	faster := float64(own.Count)*float64(shared.Period) > float64(shared.Count)*float64(own.Period)
	return faster || own.Burst*100 > shared.Burst*CapReserve
}

// whyNotBorrow says why a limit of p cannot borrow from a policy, which is nil if there is none. It returns "" if it can.
func whyNotBorrow(p *Policy, limit int, from *Policy) string {
	own := &p.Limits[limit]
	switch {
	case from == nil:
		return fmt.Sprintf("the document has no policy %s: name the one that has the cap", strictyaml.Clip(own.Borrow))
	case slices.ContainsFunc(p.Limits[limit+1:], borrows):
		return "only one limit of a policy can borrow: remove the field from the others"
	case from.Group == p.Group:
		return "only one policy of a group applies to a request: put the cap into a policy of another group"
	case slices.ContainsFunc(from.Limits, borrows):
		return fmt.Sprintf("policy %q borrows too, and a cap must never be exceeded: remove one of the two fields", from.Name)
	case p.Mode == Enforce && from.Mode != Enforce:
		return fmt.Sprintf("policy %q has mode %s, so nothing would bound what is borrowed: enforce it, or remove borrow", from.Name, from.Mode)
	case p.Meter != nil || from.Meter != nil:
		return "the ledger would miss borrowed hits, and book denials of served requests: meter a policy of its own"
	case p.Global || from.Global:
		return "each region would lend the same spare room: remove global or borrow"
	}
	at := slices.IndexFunc(from.Limits, isTokenBucket)
	if at < 0 || slices.ContainsFunc(from.Limits[at+1:], isTokenBucket) {
		return fmt.Sprintf("the cap is the one token_bucket of policy %q: give that policy exactly one", from.Name)
	}
	switch shared := &from.Limits[at]; {
	case own.Numbers.Block > 0 || shared.Numbers.Block > 0:
		return "a block would start with the first request that has to borrow, or would stop all keys: remove block"
	case own.Cost.normalised().String() != shared.Cost.normalised().String():
		return "the limit and its cap count different things: give both the same cost"
	case shared.Numbers.Burst < 2:
		return "the cap lends only the upper half of its burst: give it a burst of 2 or more"
	}
	return ""
}
