package dashboard

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/file/filetext"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/impact"
	"github.com/weir-io/weir/internal/watch/usage"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// estimatedKeys is how many of the busiest keys of each window are held against other limits.
const estimatedKeys = 50

// An estimate says whom other limits would have denied in the last day. The plan of an edit and the page of a policy show it.
type estimate struct {
	Looked int         // at so many keys
	Over   int         // of those would be denied more
	Keys   []deniedKey // the first of them
	// None is set if no key would be denied more, whatever the bursts of its traffic were. Otherwise Doubt says why that is
	// not known, or why more may be denied than Keys say.
	None  bool
	Doubt string
}

// A deniedKey would have been denied more often than it was.
type deniedKey struct {
	*weirv1.TopKey // of the longest window that has it
	WouldDeny      uint64
}

// A keyTraffic is what the windows have counted of one key.
type keyTraffic struct {
	*weirv1.TopKey // of the longest window that has it
	totals         []impact.Total
}

// policyTraffic is the traffic of a policy's busiest keys in the last day.
type policyTraffic struct {
	keys map[string]*keyTraffic
	// most bounds the checks of any key, and denied is set if the policy has denied a check, or would have as a shadow.
	most   uint64
	denied bool
	// partial is set if checks may be missing.
	partial bool
}

func trafficOf(ctx context.Context, q *request, name string) *policyTraffic {
	t := &policyTraffic{keys: map[string]*keyTraffic{}}
	ask := func(answer **weirv1.GetTopKeysResponse, by string, w watch.Window) func() error {
		in := &weirv1.GetTopKeysRequest{By: by, Window: w.Name, Domain: q.PathDomain(), Policy: name, Limit: estimatedKeys}
		return into(ctx, answer, q.cfg.Watch.GetTopKeys, in)
	}
	var mostDenied *weirv1.GetTopKeysResponse
	busiest, questions := make([]*weirv1.GetTopKeysResponse, len(upToADay)), []func() error{ask(&mostDenied, "denied", watch.Day)}
	for i, w := range upToADay {
		questions = append(questions, ask(&busiest[i], "checks", w))
	}
	// The statistics come first, so that checks which arrive meanwhile do not seem to be missing from the keys.
	stats, err := q.cfg.Watch.GetStats(ctx, &weirv1.GetStatsRequest{Window: watch.Day.Name, Domain: q.PathDomain(), Policy: name, Limit: 1})
	q.optional(err)
	q.together(questions...)
	t.partial = len(stats.GetGaps()) > 0 || mayHaveForgotten(busiest[len(busiest)-1], stats.GetTotals().GetChecks())
	for i, top := range append(busiest, mostDenied) {
		t.partial = t.partial || top == nil || len(top.GetMissing())+len(top.GetGaps()) > 0
		for _, k := range top.GetKeys() {
			id := keyQuery(k.GetKey())
			if t.keys[id] == nil {
				t.keys[id] = &keyTraffic{}
				for _, w := range upToADay {
					t.keys[id].totals = append(t.keys[id].totals, impact.Total{Since: usage.WindowStart(w, q.Now())})
				}
			}
			t.keys[id].TopKey, t.keys[id].totals[min(i, len(busiest)-1)].Checks = k, k.GetChecks()
			t.most, t.denied = max(t.most, k.GetChecks()+k.GetError()), t.denied || k.GetDenied() > 0
		}
	}
	return t
}

// mayHaveForgotten reports whether a node has started within the window of some keys, and they lack some of its checks.
func mayHaveForgotten(top *weirv1.GetTopKeysResponse, checks uint64) bool {
	counted := uint64(0)
	for _, k := range top.GetKeys() {
		counted += k.GetChecks()
	}
	return top.GetSince() != nil && counted < checks
}

// estimateOf holds the traffic of a policy against limits on rates. old is the present policy, or nil if there is none.
func estimateOf(ctx context.Context, q *request, name string, old *document.Policy, limits []document.Limit) *estimate {
	enforced := old != nil && old.Mode == document.Enforce
	stricter := slices.DeleteFunc(slices.Clone(limits), func(l document.Limit) bool { return coversOneOf(l, old) })
	if enforced && len(stricter) == 0 {
		return &estimate{None: true}
	}
	t := trafficOf(ctx, q, name)
	e := &estimate{Looked: len(t.keys)}
	if !enforced && t.denied { // the shadow's denials become real, except as far as a limit is raised
		stricter = limits
	}
	for _, id := range slices.Sorted(maps.Keys(t.keys)) {
		k, denied := t.keys[id], uint64(0)
		traffic := impact.NewTraffic(q.Now(), k.totals)
		for _, l := range stricter {
			denied = max(denied, traffic.Denied(l.Numbers))
		}
		if !enforced && sameLimits(limits, old) {
			denied = k.GetDenied() // the shadow has counted exactly
		}
		if denied > 0 && (!enforced || denied > k.GetDenied()) {
			e.Keys = append(e.Keys, deniedKey{k.TopKey, denied})
		}
	}
	slices.SortStableFunc(e.Keys, func(a, b deniedKey) int { return cmp.Compare(b.WouldDeny, a.WouldDeny) })
	e.Over, e.Keys = len(e.Keys), e.Keys[:min(len(e.Keys), policyKeys)]
	e.Doubt = t.doubt(stricter, e.Over > 0)
	e.None = e.Over == 0 && e.Doubt == ""
	return e
}

// doubt says what the traffic cannot tell about some limits. denies is set if they were found to deny some keys.
func (t *policyTraffic) doubt(limits []document.Limit, denies bool) string {
	has := func(test func(bucket.Limit) bool) bool {
		return slices.ContainsFunc(limits, func(l document.Limit) bool { return test(l.Numbers) })
	}
	switch {
	case t.partial:
		return "The counts of keys may be incomplete, so more may be denied."
	case len(t.keys) == 0:
		return "No checks of this policy were counted in the last 24h."
	case has(outlastsADay):
		return "The limit's period is longer than the 24h that are counted, so more may be denied."
	case denies && has(func(l bucket.Limit) bool { return l.Block > 0 }):
		return "The limit blocks a key after a denial, so more will be denied."
	case !denies && has(func(l bucket.Limit) bool { return t.most > impact.Capacity(l) }):
		return "At an even pace, the busiest keys would not be denied more. In bursts they may be. Roll it out, or try it with mode: shadow."
	}
	return ""
}

func outlastsADay(l bucket.Limit) bool {
	return l.Period > watch.Day.Length || l.Calendar == bucket.Week || l.Calendar == bucket.Month || l.Calendar == bucket.Year
}

// coversOneOf reports whether a limit is no stricter than one that a policy has.
func coversOneOf(l document.Limit, p *document.Policy) bool {
	return p != nil && slices.ContainsFunc(p.Limits, func(was document.Limit) bool {
		return was.Cost == l.Cost && impact.Covers(l.Numbers, was.Numbers)
	})
}

// sameLimits reports whether a policy has exactly these limits.
func sameLimits(limits []document.Limit, p *document.Policy) bool {
	return p != nil && slices.EqualFunc(limits, p.Limits, func(a, b document.Limit) bool {
		return a.Cost == b.Cost && impact.Covers(a.Numbers, b.Numbers) && impact.Covers(b.Numbers, a.Numbers)
	})
}

// isRate reports whether a limit counts each check as one hit, and gives it back with time.
func isRate(l document.Limit) bool {
	return l.Cost == (document.Cost{}) && l.Numbers.Algorithm != bucket.Concurrency && !l.Numbers.IsBalance()
}

// withRate returns the first limit on a rate that a policy has, with another rate. Without one it is a sliding window.
func withRate(p *document.Policy, text string) (document.Limit, error) {
	rate, err := document.ReadRate(filetext.Units(text))
	n := bucket.Limit{Algorithm: bucket.SlidingWindow}
	if p != nil && slices.ContainsFunc(p.Limits, isRate) {
		n = p.Limits[slices.IndexFunc(p.Limits, isRate)].Numbers
	}
	if n.Drains() && n.Burst == n.Count {
		n.Burst = rate.Count
	}
	n.Count = rate.Count
	switch onCalendar := n.Algorithm == bucket.FixedWindow && !n.FirstHit && rate.Calendar != 0; {
	case !onCalendar && rate.Period != 0:
		n.Period, n.Calendar, n.Zone, n.Anchor = rate.Period, 0, nil, 0
	case rate.Calendar != n.Calendar:
		n = bucket.Limit{Algorithm: bucket.FixedWindow, Count: rate.Count, Calendar: rate.Calendar, Zone: cmp.Or(n.Zone, time.UTC), Block: n.Block}
	}
	if err == nil && n.IsBalance() {
		err = watch.Invalid("", "a prepaid balance is no rate: write one like 100/m")
	}
	return document.Limit{Numbers: n}, err
}
