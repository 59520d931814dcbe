package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of one load of the Customers page.
const (
	maxInspected   = 500 // keys
	maxLedgerPages = 50  // for one question
)

// A customerKey is a key whose limits a page looks at.
type customerKey struct {
	policy *policy.CompiledPolicy
	key    map[string]string // as labels
	hash   *bucket.Hash      // is nil if it is not known yet
	former bool              // the client has left the policy
	guess  bool              // the key is listed only if it may have used something
	met    bool              // a ranking or a violation has the key under this very policy
	sent   bool              // only a tier or a label that requests send selects the policy
}

// countID is the same for the keys of policies that share a count.
func (k *customerKey) countID() string {
	return keyAddress(k.policy.Domain, k.policy.Spec().CountName(), k.key)
}

// A customerLimit is the state of a key in one limit. Its LimitStatus is nil if that is unknown.
type customerLimit struct {
	keyLimit
	Domain, Policy, Address string
	Key                     map[string]string
	// CountName stands for the policy in the ledger and in grants. It is the id of plans that share their counts.
	CountName string
	// Customer is the name and Tier the tier in the record of the key's client.
	ClientID, Customer, Tier string
	// Former is set if the client has left the policy, and paying if there is a record or the policy is metered.
	Former, paying bool
}

// weight orders limits: those of paying customers come first and those of former plans last, and then the fullest first.
// Limits whose usage is unknown follow all others.
func (l *customerLimit) weight() float64 {
	share := float64(l.Used) / float64(max(l.GetLimit(), 1))
	switch {
	case !l.Known:
		return -3
	case l.Former:
		return share - 2
	case l.paying:
		return share + 2
	}
	return share
}

// A keyCollector gathers keys of the policies that the caller may see.
type keyCollector struct {
	*revealer
	visible  []string // as [watch.Domains] returns them
	policies []*policy.CompiledPolicy
	byName   map[[2]string]*policy.CompiledPolicy
	keys     []*customerKey
	seen     map[string]*customerKey
}

func newKeyCollector(ctx context.Context, q *request, domain string) (*keyCollector, error) {
	domains, err := watch.Domains(ctx, domain)
	if err != nil {
		return nil, err
	}
	c := &keyCollector{revealer: newRevealer(q), visible: domains, byName: map[[2]string]*policy.CompiledPolicy{}, seen: map[string]*customerKey{}}
	for _, p := range q.cfg.Policies().Policies {
		if name := [2]string{p.Domain, p.Name}; watch.Covers(domains, p.Domain) && len(p.Limits) > 0 && c.byName[name] == nil {
			c.policies, c.byName[name] = append(c.policies, p), p
		}
	}
	return c, nil
}

func (c *keyCollector) policy(domain, name string) *policy.CompiledPolicy {
	return c.byName[[2]string{domain, name}]
}

// domains returns those with a policy that passes a test.
func (c *keyCollector) domains(test func(*policy.CompiledPolicy) bool) (domains []string) {
	for _, p := range c.policies {
		if test(p) {
			domains = append(domains, p.Domain)
		}
	}
	slices.Sort(domains)
	return slices.Compact(domains)
}

// add notes a key, unless its policy is gone or has another key by now.
func (c *keyCollector) add(k customerKey) {
	lacks := func(part document.KeyPart) bool { return k.key[part.Attribute] == "" }
	if k.policy == nil || len(k.key) != len(k.policy.Spec().Key) || slices.ContainsFunc(k.policy.Spec().Key, lacks) {
		return
	}
	own := c.planOf(k.policy.Domain, k.key)
	k.former = own.hasLeft(k.policy)
	k.sent = !k.former && own.excludes(k.policy)
	if k.policy.Spec().Shares && (k.former || (k.sent && !k.met)) {
		return // its counts are those of the present plan
	}
	id := keyAddress(k.policy.Domain, k.policy.Name, k.key)
	switch known := c.seen[id]; {
	case known != nil:
		known.hash, known.guess, known.met = cmp.Or(known.hash, k.hash), known.guess && k.guess, known.met || k.met
	case len(c.keys) == maxInspected:
		c.q.notice(fmt.Sprintf("Only %d keys were looked at. Choose a domain to see others.", maxInspected))
	default:
		c.keys, c.seen[id] = append(c.keys, &k), &k
	}
}

// addTop notes those of the busiest and the most denied keys that pass a test.
func (c *keyCollector) addTop(ctx context.Context, window watch.Window, most uint32, test func(key map[string]string) bool) {
	for _, by := range []string{"denied", "checks"} {
		top, err := c.q.cfg.Watch.GetTopKeys(ctx, &weirv1.GetTopKeysRequest{By: by, Window: window.Name, Domain: c.q.Query.Get("domain"), Limit: most})
		c.q.optional(err)
		for _, k := range top.GetKeys() {
			if test(k.GetKey()) {
				c.add(customerKey{policy: c.policy(k.GetDomain(), k.GetPolicy()), key: k.GetKey(), met: true})
			}
		}
	}
}

func (c *keyCollector) planOf(domain string, key map[string]string) *plan {
	return planOf(c.q, domain, key[c.q.cfg.Policies().ClientAttribute(domain)])
}

// addRow notes the key of a row, and reports whether the row is of its client's present plan. If policies share the count,
// it takes the most specific one that the client can meet.
func (c *keyCollector) addRow(domain string, row *weirv1.LedgerRow) (present bool) {
	p, own := c.policy(domain, row.GetPolicy()), c.planOf(domain, row.GetKey())
	present = p != nil && own.ownsRowsOf(p)
	for _, o := range c.policies {
		shares := o.Domain == domain && o.Spec().Shares && o.Spec().ID == row.GetPolicy() && ledger.KeyHash(o, row) != nil
		if shares && !own.excludes(o) && (!present || len(o.Spec().Match) > len(p.Spec().Match)) {
			p, present = o, true
		}
	}
	if p != nil {
		c.add(customerKey{policy: p, key: row.GetKey(), hash: ledger.KeyHash(p, row)})
	}
	return present
}

// limits asks the owners of all keys, and returns their limits by weight.
func (c *keyCollector) limits(ctx context.Context) (limits []*customerLimit) {
	hasSentPlan := map[string]bool{}
	for _, k := range c.keys {
		hasSentPlan[k.countID()] = hasSentPlan[k.countID()] || k.sent
	}
	for _, k := range c.keys {
		// Records keep their history in a metered domain. Elsewhere the client may have left the plan that seems to be sent.
		if k.policy.Spec().Shares && !k.met && hasSentPlan[k.countID()] && metered(k.policy) {
			continue
		}
		s := c.subjectOf(k)
		row := customerLimit{Domain: s.Domain, Policy: s.Policy, Key: k.key, Address: s.Address(""), Former: k.former, paying: metered(k.policy)}
		row.CountName = k.policy.Spec().CountName()
		clients := c.q.clients(s.In)
		row.ClientID = k.key[clients.Attribute]
		if record := clients.Find(row.ClientID); record != nil {
			row.Customer, row.Tier, row.paying = clients.NameIn(k.key, nil), clients.Tier(record), true
		}
		states := c.inspect(ctx, k, s)
		if k.guess && !slices.ContainsFunc(states, func(l keyLimit) bool { return l.Used > 0 || !l.Known }) {
			continue
		}
		if len(states) == 0 {
			states = make([]keyLimit, 1)
		}
		for _, state := range states {
			row.keyLimit = state
			limits = append(limits, new(row))
		}
	}
	slices.SortStableFunc(limits, func(a, b *customerLimit) int { return cmp.Compare(b.weight(), a.weight()) })
	return limits
}

func (c *keyCollector) subjectOf(k *customerKey) *subject {
	s := &subject{Domain: k.policy.Domain, In: k.policy.Domain, Policy: k.policy.Name, Key: maps.Clone(k.key), spec: k.policy.Spec()}
	if s.In == document.Global {
		s.In = cmp.Or(k.key[document.DomainAttribute], s.In)
	}
	s.makeRequest(s.reveal(c.revealer, s.spell()))
	return s
}

func (c *keyCollector) inspect(ctx context.Context, k *customerKey, s *subject) []keyLimit {
	cfg := &c.q.cfg
	var found limiter.Inspection
	var err error
	if s.Unasked == "" && s.whyUncounted(cfg.Policies(), cfg.Limiter.Facts()) == "" {
		if found, err = cfg.Limiter.Inspect(ctx, s.request(), s.Policy); err != nil && errorOf(err).Code == limiter.InvalidArgument {
			return nil // the attribute cannot have the value that was searched for
		}
	} else {
		if k.hash == nil && !k.guess {
			k.hash = keyHash(ctx, c.q, k.policy, k.key)
		}
		if k.hash == nil {
			return nil
		}
		found, err = cfg.Limiter.InspectHash(ctx, k.policy, *k.hash, c.q.recordedKey(k.policy.Domain, k.key))
	}
	c.q.optional(err)
	return keyLimitsOf(c.q, found)
}

func metered(p *policy.CompiledPolicy) bool {
	return slices.ContainsFunc(p.Limits, func(l policy.CompiledLimit) bool { return l.Rule.Meter.Days != 0 })
}

// ledgerRows yields the rows of all pages. A notice says so if some are missing.
func ledgerRows(ctx context.Context, q *request, in *weirv1.GetLedgerRequest) iter.Seq[*weirv1.LedgerRow] {
	return func(yield func(*weirv1.LedgerRow) bool) {
		in.Limit = ledger.MaxRows
		for range maxLedgerPages {
			page, err := q.cfg.Watch.GetLedger(ctx, in)
			q.optional(err)
			for _, row := range page.GetRows() {
				if !yield(row) {
					return
				}
			}
			if in.Cursor = page.GetNextCursor(); in.GetCursor() == "" {
				return
			}
		}
		q.notice("The metered usage of " + in.GetDomain() + " was read only in part. The command weir usage exports all of it.")
	}
}
