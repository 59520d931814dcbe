package dashboard

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/admin"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/keyusage"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A keyView is the page of one key.
type keyView struct {
	*subject
	Account     *account // nil unless the key names a client
	Limits      []keyLimit
	Explanation *weirv1.ExplainResponse
	Contenders  []contender
	LeftOut     int       // policies that Contenders lacks
	Retry       time.Time // when the next check is allowed; zero if it is now, or never

	Blocking blocking
	Done     string     // the action that led here
	Problem  string     // why an action has failed
	Form     url.Values // what the user sent with it
}

// A keyLimit is the state of a key in one limit.
type keyLimit struct {
	*weirv1.LimitStatus
	Owner, Algorithm string
	Shadow           bool
	Used, Debt       uint64    // Used includes Debt
	Again, Fresh     time.Time // when a hit fits, and when nothing is used; zero for never
	// Known is set if the key's usage is known. Otherwise Used is 0, and pages show no amount or time of the status.
	Known bool
}

// A contender is how one policy was judged.
type contender struct {
	*weirv1.ExplainResponse_Contender
	domain string
}

// GetDomain returns the domain of the policy.
func (c contender) GetDomain() string { return c.domain }

const maxContenders = 20

func loadKey(ctx context.Context, q *request) (any, error) { return viewKey(ctx, q) }

func viewKey(ctx context.Context, q *request) (*keyView, error) {
	s, err := subjectOf(ctx, q)
	if err != nil {
		return nil, err
	}
	v := &keyView{subject: s, Done: q.Query.Get("done")}
	if s.Lacks {
		return v, nil
	}
	if v.Done != "" && v.Done != "reset" {
		q.warnOfManualChange()
	}
	v.Account = s.account(q)
	var attributes []*weirv1.Attribute
	for _, name := range slices.Sorted(maps.Keys(s.Attributes)) {
		attributes = append(attributes, &weirv1.Attribute{Key: name, Value: s.Attributes[name]})
	}
	if s.hash != nil {
		found, err := q.cfg.Limiter.InspectHash(ctx, s.policy, *s.hash, q.recordedKey(s.Domain, s.Key))
		q.optional(err)
		v.Limits = keyLimitsOf(q, found)
	} else if s.Uncounted == "" {
		found, err := q.cfg.Admin.InspectKey(ctx, &weirv1.InspectKeyRequest{Domain: s.In, Attributes: attributes, Policy: s.Policy})
		if err != nil {
			s.Uncounted = sentence(errorOf(err).Error())
		}
		for _, b := range found.GetBuckets() {
			v.Limits = append(v.Limits, keyLimitOf(b, q.Now()))
		}
	}
	if s.Unasked == "" && s.In != document.Global {
		in := &weirv1.ExplainRequest{Domain: s.In, Attributes: attributes}
		if a := v.Account; a != nil && a.Stored && a.record.ID == s.whole[a.Attribute] { // the answer then hides the id
			in.Attributes = slices.DeleteFunc(attributes, func(sent *weirv1.Attribute) bool { return sent.GetKey() == a.Attribute })
			in.Customer = a.ID
		}
		in.Attributes = append(in.Attributes, leastCosts(q, s)...)
		v.Explanation, err = q.cfg.Admin.Explain(ctx, in)
		q.optional(err)
		v.Retry = after(q.Now(), v.Explanation.GetVerdict().GetRetryAfter())
		v.findContenders()
	}
	v.Blocking = blockingOf(q, s)
	return v, nil
}

// leastCosts returns a cost of 1 for each metered limit whose cost the subject's request lacks. A check without it is refused.
func leastCosts(q *request, s *subject) (costs []*weirv1.Attribute) {
	added := map[string]bool{"": true}
	for _, p := range q.cfg.Policies().Policies {
		if (p.Domain != s.In && p.Domain != document.Global) || !metered(p) {
			continue
		}
		for _, l := range p.Spec().Limits {
			if name := l.Cost.Attribute; !added[name] && s.Attributes[name] == "" && len(s.Attributes)+len(costs) < bounds.MaxAttributes {
				added[name], costs = true, append(costs, &weirv1.Attribute{Key: name, Value: "1"})
			}
		}
	}
	return costs
}

func keyLimitsOf(q *request, found limiter.Inspection) (limits []keyLimit) {
	for i := range found.Limits {
		b, err := admin.BucketStatusOf(&found.Limits[i], found.At)
		q.optional(err)
		limits = append(limits, keyLimitOf(b, q.Now()))
	}
	return limits
}

func keyLimitOf(b *weirv1.BucketStatus, now time.Time) keyLimit {
	s := b.GetStatus()
	used, known := keyusage.Of(s.GetLimit(), s.GetRemaining(), b.GetDebt(), s.GetDegraded())
	return keyLimit{
		LimitStatus: s, Owner: b.GetOwner(), Shadow: s.GetMode() == weirv1.Mode_MODE_SHADOW,
		Algorithm: strings.ToLower(strings.TrimPrefix(s.GetAlgorithm().String(), "ALGORITHM_")),
		Used:      used, Debt: b.GetDebt(), Known: known, Again: after(now, s.GetRetryAfter()), Fresh: after(now, s.GetReset_()),
	}
}

// after returns the time so many seconds from now. It is zero for negative seconds, which stand for never.
func after(now time.Time, seconds float64) time.Time {
	if seconds < 0 {
		return time.Time{}
	}
	return now.Add(time.Duration(seconds * float64(time.Second)))
}

// findContenders keeps the subject's policy, the others of its group, and those of other groups that apply.
func (v *keyView) findContenders() {
	var own, others []contender
	for _, g := range v.Explanation.GetGroups() {
		is := func(c *weirv1.ExplainResponse_Contender) bool {
			return g.GetDomain() == v.Domain && c.GetPolicy() == v.Policy
		}
		inGroup := slices.ContainsFunc(g.GetPolicies(), is)
		for _, c := range g.GetPolicies() {
			switch applies := c.GetOutcome() == "wins" || c.GetOutcome() == "shadow"; {
			case is(c):
				own = append(own, contender{c, g.GetDomain()})
			case (inGroup || applies) && len(others) < maxContenders:
				others = append(others, contender{c, g.GetDomain()})
			default:
				v.LeftOut++
			}
		}
	}
	v.Contenders = append(own, others...)
}

// addAttribute leads to the page of a key with one more attribute. The key comes as one parameter that is encoded
// twice, since browsers rewrite line ends in the fields of a form.
func addAttribute(_ context.Context, q *request) (any, error) {
	query, err := url.ParseQuery(q.Query.Get("of"))
	if err != nil {
		return nil, watch.Invalid("of", "it is not the query of a key's page: open the key again")
	}
	query.Set(addedPrefix+strings.TrimSpace(q.Query.Get("name")), q.Query.Get("value"))
	q.redirect(keyPath + "?" + query.Encode())
	return nil, nil
}
