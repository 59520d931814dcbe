package detect

import (
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/attribute/useragent"
)

// Shares.
const most, farMost, nearlyAll = 0.5, 0.8, 0.9

const (
	dripRate   = 0.1  // logins a second below which guessing is a slow drip
	leastUsual = 0.01 // requests a second that are assumed if fewer are usual
	leastTypos = 0.01 // the share of logins that fail in any domain
	triesEach  = 3    // passwords that a person tries for one account
)

// A finding is some requests of a suspect, their figures, and the rule that they match.
type finding struct {
	scope       rules.Scope
	members     []*source
	rate, usual float64 // requests a second
	mark        *mark   // of a group

	hits           []*hit
	requests       float64
	clients, users int
	figures        map[rules.Figure]float64

	rule     *rules.Rule
	kind     Kind
	severity Severity
}

// measure fills in the figures of some hits.
func (d *Detector) measure(f *finding, hits []*hit) {
	f.hits = hits
	for _, h := range hits {
		f.requests += h.weight
	}
	user, client := func(h *hit) int64 { return int64(h.user) }, func(h *hit) int64 { return h.from.number }
	f.users, f.clients = f.distinct(user), f.distinct(client)
	keys, key := f.users, user
	if f.scope == rules.User || hits[0].from.key.net.Addr().Is6() && f.clients > keys {
		keys, key = f.clients, client
	}
	turns := 1.0
	for i, h := range hits[1:] {
		if key(h) != key(hits[i]) {
			turns++
		}
	}
	usual := func(figure int) float64 { return d.usual.Domain[figure].at(d.now) }
	seconds := max(float64(hits[len(hits)-1].at-hits[0].at)/float64(second), 1)
	onset := hits[len(hits)/10].at // the first few may be of ordinary clients
	each, pages := typical(hits), float64(f.distinct((*hit).page))
	identified := f.share((*hit).identified)
	if identified > most {
		each = min(each, f.requests/float64(f.users))
	}
	_, oneEndpoint := commonest(hits, func(h *hit) string { return h.path.shape })
	f.figures = map[rules.Figure]float64{
		rules.Requests: f.requests, rules.Seconds: seconds, rules.Rate: f.rate, rules.MeanRate: f.requests / seconds,
		rules.PerClient: each, rules.ClientRate: f.rate * each / f.requests,
		rules.TimesDomain: f.rate / max(usual(requestRate), leastUsual), rules.TimesUsual: f.rate / max(f.usual, leastUsual),
		rules.Pages: pages, rules.Variety: pages / float64(len(hits)), rules.OneEndpoint: oneEndpoint,
		rules.Keys: float64(keys), rules.InTurn: float64(keys) / turns, rules.UsersEach: float64(f.users) / float64(f.clients),

		rules.SamePaths:   1 - float64(f.distinct(func(h *hit) int64 { return int64(h.path.hash) }))/float64(len(hits)),
		rules.Identified:  identified,
		rules.WithinLimit: f.share(func(h *hit) bool { return h.withinLimit }),
		rules.Denied:      f.share(func(h *hit) bool { return h.denied }),
		rules.Errors:      f.share(func(h *hit) bool { return h.status >= 500 }),
		rules.Missing:     max(f.share((*hit).wrong)-d.usual.share("wrong", "all"), 0),
		rules.Writes:      f.share(func(h *hit) bool { return h.writes }),
		rules.Forms:       f.share(func(h *hit) bool { return h.writes && h.path.form }),
		rules.Internal:    f.share(func(h *hit) bool { return h.internal }),
		rules.Browsers:    f.share(func(h *hit) bool { return h.agent.class == useragent.Browser }),
		rules.Strangers:   f.share(func(h *hit) bool { return h.from.stranger() && !h.from.regular }),
		rules.NewClients:  f.share(func(h *hit) bool { return h.from.first >= onset-newFor }),
		rules.Content:     f.share(func(h *hit) bool { return !h.writes && !h.path.file && d.usual.Folders[h.path.top] > 0 }),
		rules.NewKeys: f.share(func(h *hit) bool {
			return (!h.moved || f.scope == rules.User) && !h.from.regular && !h.from.loadsAssets() && !h.bot
		}),

		rules.UsualRecognised: d.usual.Recognised / max(d.usual.Recognised+d.usual.Strangers[""], leastUsual),
		rules.UsualAssets:     usual(assetShare),
		rules.UsualLogins:     d.usual.share("login", "all"),
	}
	if logins := f.share(func(h *hit) bool { return h.login }); logins > 0 {
		nameless := f.share(func(h *hit) bool { return h.login && h.user == 0 && !h.path.token })
		f.figures[rules.Logins] = logins * f.requests
		f.figures[rules.Accounts] = float64(f.users) + nameless*f.requests/triesEach
		f.figures[rules.Failed] = f.share(func(h *hit) bool { return h.login && h.refused() }) / logins
		f.figures[rules.OnlyLogins] = f.share(func(h *hit) bool {
			return h.path.login && (f.scope != rules.Group || h.from.logins >= farMost*h.from.all)
		})
		if d.usual.share("failed", "login") >= leastTypos { // some sites answer a wrong password with 200
			f.figures[rules.Succeeded] = f.share(func(h *hit) bool { return h.login && h.status > 0 && h.status < 400 }) / logins
		}
	}
}

// share returns the share of the requests that have a property.
func (f *finding) share(has func(*hit) bool) (sum float64) {
	for _, h := range f.hits {
		sum += h.weightIf(has(h))
	}
	return sum / f.requests
}

// distinct returns how many different values but 0 the hits have.
func (f *finding) distinct(of func(*hit) int64) int {
	values := make([]int64, 1, sourceHits+1)
	for _, h := range f.hits {
		if v := of(h); v != values[len(values)-1] {
			values = append(values, v)
		}
	}
	slices.Sort(values)
	return len(slices.Compact(values)) - 1
}

// evidence returns the figures that an operator needs to check a finding, each beside its usual value.
func (d *Detector) evidence(f *finding) (all []Evidence) {
	usual := func(figure int) float64 { return d.usual.Domain[figure].at(d.now) }
	add := func(relevant bool, what string, value, baseline float64) {
		if relevant && value > 0 {
			all = append(all, Evidence{what, math.Round(value*1000) / 1000, math.Round(baseline*1000) / 1000})
		}
	}
	v, guesses, group := f.figures, family(f.kind) == CredentialStuffing, f.scope == rules.Group
	add(f.kind == Flood, "requests a second", f.rate, f.usual)
	add(f.severity == Info, "share that its limit allows", v[rules.WithinLimit], 1-usual(deniedShare))
	add(guesses, "login attempts a minute", v[rules.Logins]/f.requests*v[rules.MeanRate]*60, usual(loginRate)*60)
	add(guesses, "user names tried", float64(f.users), 1)
	add(guesses, "forms sent", v[rules.Forms]*f.requests, 1)
	add(f.kind == KeyRotation, "keys or addresses of one client", v[rules.Keys], 1)
	add(family(f.kind) == Scraping, "different pages", v[rules.Pages], max(usual(pathCount)/max(usual(clientCount), 1), 1))
	add(f.kind == Scraping, "share without assets or login", v[rules.Strangers], 1-v[rules.UsualRecognised])
	add(true, "share not found or refused", f.share((*hit).wrong), usual(wrongShare))
	add(true, "share denied", v[rules.Denied], usual(deniedShare))
	add(true, "share of server errors", v[rules.Errors], usual(errorShare))
	add(group && f.kind != Flood, "requests a minute without assets or login", f.rate*60, f.usual*60)
	add(group, "clients", float64(f.clients), usual(clientCount))
	add(true, "requests a second in the domain", d.tally.all/Round.Seconds(), usual(requestRate))
	add(true, "how unusual the domain is, 0 to 1", d.unusual, 0)
	return all
}

// target returns the narrowest target that nine in ten hits have.
func (f *finding) target() string {
	path, share := commonest(f.hits, func(h *hit) string { return h.path.text })
	if share >= nearlyAll && !strings.HasSuffix(path, "*") {
		return path
	}
	for depth := 4; depth >= 1; depth-- {
		if start, share := commonest(f.hits, func(h *hit) string { return folder(h.path.text, depth) }); start != "" && share >= nearlyAll {
			return start + "*"
		}
	}
	return ""
}

// folder returns the first segments of a path with their last slash, or "" if it has no more than those.
func folder(path string, depth int) string {
	for i := range len(path) {
		if path[i] == '/' {
			if depth--; depth < 0 {
				return path[:i+1]
			}
		}
	}
	return ""
}

// commonest returns the value that over half of the hits have, and its share. If there is none, the share
// is at most a half. It is the majority vote of Boyer and Moore.
func commonest[T comparable](hits []*hit, of func(*hit) T) (value T, share float64) {
	lead := 0
	for _, h := range hits {
		switch v := of(h); {
		case lead == 0:
			value, lead = v, 1
		case v == value:
			lead++
		default:
			lead--
		}
	}
	for _, h := range hits {
		if of(h) == value {
			share++
		}
	}
	return value, share / float64(len(hits))
}
