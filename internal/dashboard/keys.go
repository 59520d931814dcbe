package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func keyPages() []*page {
	const inspect, change = "POST /v1/keys/inspect", "POST /v1/lists/{domain}/{name}/entries"
	one := func(pattern, call string, load func(context.Context, *request) (any, error)) *page {
		return &page{pattern: pattern, title: "Key", section: "Keys", call: call, template: "key", load: load}
	}
	return []*page{
		{pattern: "GET /ui/keys", title: "Keys", section: "Keys", call: "GET /v1/keys/top", template: "keys", windows: upToADay, load: loadKeys},
		one("GET "+keyPath, inspect, loadKey),
		one("GET "+keyPath+"/with", inspect, addAttribute),
		one("POST "+keyPath+"/reset", "POST /v1/keys/reset", changeKey("reset", resetKey)),
		one("POST "+keyPath+"/block", change, changeKey("block", blockKey)),
		one("POST "+keyPath+"/unblock", change, changeKey("unblock", unblockKey)),
	}
}

// A ranking has usualRanks rows at first, and mostRanks on request.
const (
	usualRanks = 50
	mostRanks  = 1000
)

// ranks returns how many rows of a ranking the address asks for.
func ranks(q *request) (uint32, error) {
	text := cmp.Or(q.Query.Get("limit"), strconv.Itoa(usualRanks))
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 0 || n > mostRanks {
		return 0, watch.Invalid("limit", "%.32q is not a number of rows: give one from 1 to %d", text, mostRanks)
	}
	return uint32(n), nil
}

// moreRanks returns the address of a longer ranking, "" if there is none.
func moreRanks(q *request, shown int, limit uint32) string {
	if shown < int(limit) || limit == mostRanks {
		return ""
	}
	return q.With("limit", strconv.Itoa(int(min(5*limit, mostRanks))))
}

// sampled warns of counts that are scaled up from a sample.
func sampled(q *request, lookedAt float64) {
	if lookedAt > 0 && lookedAt < 1 {
		q.notice(fmt.Sprintf("These counts are scaled up from a sample, since checks came faster than watch_rate: "+
			"about %.0f%% were looked at. Rare values may be missing.", min(max(100*lookedAt, 1), 99)))
	}
}

// suggestions are names that the fields for a domain and a policy offer.
type suggestions struct{ Domains, Policies []string }

const maxSuggestions = 100

// suggest returns the first domains that the caller may see, and the policies of those that the address names.
func suggest(ctx context.Context, q *request) (s suggestions) {
	domains, err := watch.Domains(ctx, "")
	if q.Live || err != nil {
		return s
	}
	add := func(names *[]string, name string) {
		if len(*names) < maxSuggestions && !slices.Contains(*names, name) {
			*names = append(*names, name)
		}
	}
	named := q.Query.Get("domain")
	for _, p := range q.cfg.Policies().Policies {
		if watch.Covers(domains, p.Domain) {
			if add(&s.Domains, p.Domain); named == "" || named == p.Domain {
				add(&s.Policies, p.Name)
			}
		}
	}
	return s
}

type topKeys struct {
	suggestions
	ByDenied bool
	Keys     []*weirv1.TopKey
	More     string
}

func loadKeys(ctx context.Context, q *request) (any, error) {
	limit, err := ranks(q)
	if err != nil {
		return nil, err
	}
	in := &weirv1.GetTopKeysRequest{
		By: strings.ToLower(q.Query.Get("by")), Window: q.Window.Name, Domain: q.Query.Get("domain"), Policy: q.Query.Get("policy"), Limit: limit,
	}
	top, err := q.cfg.Watch.GetTopKeys(ctx, in)
	if err != nil && errorOf(err).Code != problem.Conflict {
		return nil, err
	}
	q.optional(err) // with watching off, a key can still be looked up
	sampled(q, top.GetLookedAt())
	return &topKeys{suggest(ctx, q), in.GetBy() == "denied", top.GetKeys(), moreRanks(q, len(top.GetKeys()), limit)}, nil
}
