package limiter

import (
	"context"

	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/security/auth"
)

// A ClientKey is the key of a policy that has only the attribute that names a client.
type ClientKey struct{ Policy, Client string }

// inspectedAtOnce is how many keys InspectClients sends to their owners together.
const inspectedAtOnce = 2000

// InspectClients is [Limiter.Inspect] for many keys of one domain. It calls found with the place of each key whose owner
// has answered, and its limits, which are valid only during that call. It asks for no hits.
func (l *Limiter) InspectClients(ctx context.Context, domain string, keys []ClientKey, found func(i int, limits []LimitStatus)) error {
	if _, refused := Confine(auth.CallerOf(ctx), domain); refused != nil {
		return refused
	}
	var b Batch
	snapshot := l.policies()
	r := Request{Domain: domain, Free: true, Attributes: []policy.Attribute{{Key: snapshot.ClientAttribute(domain)}}}
	var asked []int
	for first := 0; first < len(keys); first += inspectedAtOnce {
		b.begin(snapshot.Version, l.clock.Now())
		b.facts, asked = l.operatorFacts(b.At), asked[:0]
		for i := first; i < min(first+inspectedAtOnce, len(keys)); i++ {
			r.Attributes[0].Value = keys[i].Client
			if err := byName(snapshot, b.facts, &r, keys[i].Policy, &b.choice); err != nil {
				continue // the policy has just changed
			}
			if err := b.charge(&r, nil, checkID{}, true, false); err == nil && len(b.decision.Items) > len(asked) {
				asked = append(asked, i)
			}
		}
		if len(asked) > 0 {
			b.decide(ctx, l)
		}
		for at, item := range b.decision.Items {
			if item.Err == nil {
				found(asked[at], b.limits[item.First:item.End])
			}
		}
		if err := ctx.Err(); err != nil {
			return undecided(err)
		}
	}
	return nil
}
