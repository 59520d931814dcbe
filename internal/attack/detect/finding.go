package detect

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/attribute/useragent"
)

// Shares.
const most, farMost, nearlyAll = 0.5, 0.8, 0.9

const (
	dripRate   = 0.1            // logins a second below which guessing is a slow drip
	leastUsual = 0.01           // requests a second that are assumed if fewer are usual
	guessRate  = 0.5            // logins a second below which one client cannot guess the password of one account
	leastPause = 5 * second / 2 // people and pollers wait longer on average
	leastPool  = 15             // fewer keys side by side may be jobs that run in parallel
	sameSize   = 0.15           // by this share, the requests of two keys may differ and still fill the same limit
	leastTypos = 0.01           // the share of logins that fail in any domain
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
	f.users = f.distinct(func(h *hit) int64 { return int64(h.user) })
	f.clients = f.distinct(func(h *hit) int64 { return h.from.number })
	seconds := max(float64(hits[len(hits)-1].at-hits[0].at)/float64(second), 1)
	each, pages := typical(hits), float64(f.distinct((*hit).page))
	identified := f.share((*hit).identified)
	if identified > most {
		each = min(each, f.requests/float64(f.users))
	}
	_, oneEndpoint := commonest(hits, func(h *hit) string { return h.path.shape })
	paths := float64(f.distinct(func(h *hit) int64 { return int64(h.path.hash) }))
	parts := f.count(func(h *hit) bool { return h.status == 206 }) // each is another part of its file
	newPages := f.distinct(func(h *hit) int64 {
		if h.path.file {
			return 0
		}
		return h.page()
	})
	variety := float64(newPages) / max(f.count(func(h *hit) bool { return !h.path.asset }), 1)
	f.figures = map[rules.Figure]float64{
		rules.Requests: f.requests, rules.Seconds: seconds, rules.Rate: f.rate, rules.MeanRate: f.requests / seconds,
		rules.PerClient: each, rules.ClientRate: f.rate * each / f.requests,
		rules.TimesDomain: f.rate / max(d.usual.rate(d.now), leastUsual),
		rules.TimesUsual:  f.rate / max(f.usual, leastUsual),
		rules.Pages:       pages, rules.Variety: variety, rules.OneEndpoint: oneEndpoint,
		rules.UsersEach: float64(f.users) / float64(f.clients),

		rules.SamePaths:   1 - max(paths, parts)/float64(len(hits)),
		rules.Identified:  identified,
		rules.WithinLimit: f.share(func(h *hit) bool { return h.withinLimit }),
		rules.Denied:      f.share(func(h *hit) bool { return h.denied }),
		rules.Errors:      f.share(func(h *hit) bool { return h.status >= 500 }),
		rules.Missing:     max(f.share((*hit).wrong)-d.usual.share("wrong", "all"), 0),
		rules.Writes:      f.share(func(h *hit) bool { return h.writes }),
		rules.Forms:       f.share(func(h *hit) bool { return h.writes && (h.path.form || h.login) }),
		rules.Internal:    f.share(func(h *hit) bool { return h.internal }),
		rules.NewKeys: f.share(func(h *hit) bool {
			return (!h.moved || f.scope == rules.User) && !h.from.regular && !h.from.loadsAssets() && !h.bot
		}),

		rules.UsualLogins: d.usual.share("login", "all"),
	}
	common, oneAgent := commonest(hits, func(h *hit) *agent { return h.agent })
	if f.rate > 0 {
		f.figures[rules.GoOn] = f.goOn()
		f.figures[rules.Stay], f.figures[rules.Scripted] = f.stay(), f.hasty()
		noApp := common.class == useragent.Browser || common.class == useragent.None
		if oneAgent >= nearlyAll && noApp && f.figures[rules.Writes] < most {
			f.figures[rules.Scripted] = oneAgent // the readers in a crowd have different browsers
		}
	}
	if oneAgent < farMost && paths > 1 && f.share(func(h *hit) bool { return h.path.file }) > 1-nearlyAll {
		f.figures[rules.Crowd] = 1 // different browsers share an address
	}
	if f.clients == 1 && paths > 1 {
		f.figures[rules.OtherAgents] = 1 - oneAgent
	}
	if max(f.users, f.clients) > 1 {
		f.measureKeys(oneAgent >= farMost)
	}
	d.measureLogins(f)
}

// measureAsOneClient replaces the figures about each client by those of a whole /64, whose holder can use any address in it.
// The figures about keys still count its addresses.
func (d *Detector) measureAsOneClient(f *finding, network *source) {
	whole, hits := &finding{scope: f.scope, rate: f.rate}, make([]*hit, len(f.hits))
	for i, h := range f.hits {
		hits[i] = new(*h)
		hits[i].from = network
	}
	d.measure(whole, hits)
	for _, figure := range []rules.Figure{rules.PerClient, rules.ClientRate, rules.Stay, rules.Scripted, rules.GoOn, rules.OtherAgents} {
		f.figures[figure] = whole.figures[figure]
	}
}

// measureLogins fills in the figures of a finding's attempts to log in.
func (d *Detector) measureLogins(f *finding) {
	logins := f.share(func(h *hit) bool { return h.login })
	if logins == 0 {
		return
	}
	f.figures[rules.Logins] = logins * f.requests
	rate := f.figures[rules.MeanRate]
	if f.clients == 1 && (f.users == 1 && rate < guessRate || f.users == 0 && rate < dripRate) {
		f.figures[rules.Logins] = 1 // it is too slow to guess a password, so it repeats one mistake
	}
	f.figures[rules.Accounts] = float64(f.users)
	answered := f.share(func(h *hit) bool { return h.login && (!h.denied || h.refused()) })
	f.figures[rules.Failed] = f.share(func(h *hit) bool { return h.login && h.refused() }) / cmp.Or(answered, 1)
	least := farMost
	if f.users >= 2*f.clients { // unlike people who have forgotten a password, they try several accounts
		least = most
	}
	f.figures[rules.OnlyLogins] = f.share(func(h *hit) bool {
		return (h.path.login || h.login) && (f.scope != rules.Group || h.from.logins >= least*h.from.all)
	})
	if d.usual.share("failed", "login") >= leastTypos { // some sites answer a wrong password with 200
		f.figures[rules.Succeeded] = f.share(func(h *hit) bool { return h.login && h.status > 0 && h.status < 400 }) / logins
	}
}

// A use is the requests that have one value, such as a key. first and last are places in the hits.
type use struct{ requests, first, last int }

func usesOf[T comparable](hits []*hit, of func(*hit) T) map[T]use {
	uses := map[T]use{}
	for i, h := range hits {
		u, seen := uses[of(h)]
		if !seen {
			u.first = i
		}
		uses[of(h)] = use{u.requests + 1, u.first, i}
	}
	return uses
}

// measureKeys fills in how a source uses its keys, which are its users or, if it has one at most, its addresses. A program
// that stays under a limit for each key takes them from a pool, or drops each after about as many requests.
// Keys that each poll for their own data are no pool.
func (f *finding) measureKeys(oneProgram bool) {
	key := func(h *hit) int64 { return int64(h.user) }
	mayPool := true
	if f.users <= 1 {
		key = func(h *hit) int64 { return h.from.number }
		mayPool = f.scope == rules.User || f.hits[0].from.key.net.Addr().Is6() // proxies and carriers pool IPv4 addresses
	}
	uses, turns := usesOf(f.hits, key), 0.0
	var sizes []int
	for i, h := range f.hits {
		if i == 0 || key(h) != key(f.hits[i-1]) {
			turns++
		}
		if u := uses[key(h)]; u.last == i {
			sizes = append(sizes, u.requests)
		}
	}
	slices.Sort(sizes)
	keys, usual := float64(len(sizes)), float64(sizes[len(sizes)/2])
	f.figures[rules.Keys], f.figures[rules.InTurn] = keys, keys/turns
	if oneProgram || f.scope != rules.Group {
		f.figures[rules.Spent] = f.spent(key, uses)
	}
	f.figures[rules.Rationed] = f.share(func(h *hit) bool {
		u := uses[key(h)]
		polls := u.requests > 1 && f.hits[u.first].page() == f.hits[u.last].page()
		pooled := mayPool && !polls && u.last-u.first >= leastPool*(u.requests-1)
		usedUp := usual > 1 && u.last-u.first < len(f.hits)/2 && math.Abs(float64(u.requests)-usual) <= sameSize*usual
		return oneProgram && (pooled || usedUp)
	})
}

// spent returns the share of the keys that were served at first and denied at last. A source's key counts again each time
// that it comes back, since it was not dropped then. A request without a key may be the sign-up for the next one.
func (f *finding) spent(key func(*hit) int64, uses map[int64]use) float64 {
	var spent, all float64
	for i, h := range f.hits {
		u, sameKey := uses[key(h)], func(p *hit) bool { return key(p) == key(h) }
		back := f.scope != rules.Group && key(h) != 0 && !slices.ContainsFunc(lastTurns(f.hits[:i]), sameKey)
		if u.first == i || back {
			all++
		}
		if u.last == i && h.denied && !f.hits[u.first].denied {
			spent++
		}
	}
	return spent / all
}

// hasty returns the share of the clients' further requests that follow no pause. People and timers leave at least a
// fifth of their mean gap, while a tool that sends each request through a random address does not. Requests for
// different paths within a second are one step.
func (f *finding) hasty() float64 {
	uses, previous := usesOf(f.hits, func(h *hit) *source { return h.from }), map[*source]*hit{}
	var steps, hasty float64
	for _, h := range f.hits {
		if p, u := previous[h.from], uses[h.from]; p != nil && (p.path == h.path || h.at-p.at > second) {
			mean := (f.hits[u.last].at - f.hits[u.first].at) / int64(u.requests-1)
			steps++
			if mean < leastPause || h.at-p.at < mean/5 {
				hasty++
			}
		}
		previous[h.from] = h
	}
	return hasty / max(steps, 1)
}

// share returns the share of the requests that have a property.
func (f *finding) share(has func(*hit) bool) (sum float64) {
	for _, h := range f.hits {
		sum += h.weightIf(has(h))
	}
	return sum / f.requests
}

// count returns how many hits have a property, whatever their weights are.
func (f *finding) count(has func(*hit) bool) (n float64) {
	for _, h := range f.hits {
		if has(h) {
			n++
		}
	}
	return n
}

// goOn returns the share of the requests whose clients were also served a step. A step is a path that those of the
// clients who ask for it do so less than twice on average, such as a checkout after many reloads.
func (f *finding) goOn() float64 {
	type use struct {
		requests, clients int
		last              *source
	}
	clients, uses := clientsOf(f.hits), map[*route]use{}
	for _, s := range clients {
		for _, h := range s.hits {
			u := uses[h.path]
			if u.last != s {
				u.clients++
			}
			uses[h.path] = use{u.requests + 1, u.clients, s}
		}
	}
	isStep := func(h *hit) bool { return h.served() && uses[h.path].requests < 2*uses[h.path].clients }
	went := map[*source]bool{}
	for _, s := range clients {
		went[s] = slices.ContainsFunc(s.hits, isStep)
	}
	return f.share(func(h *hit) bool { return went[h.from] })
}

// stay returns the seconds from the first to the latest request of a hit's client: the median over the hits.
func (f *finding) stay() float64 {
	stays := make([]int64, len(f.hits))
	for i, h := range f.hits {
		latest := h
		if kept := h.from.hits; len(kept) > 0 { // Forget may have taken all that the client had kept
			latest = kept[len(kept)-1]
		}
		stays[i] = latest.at - h.from.first
	}
	slices.Sort(stays)
	return float64(stays[len(stays)/2] / second)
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

// target returns the narrowest target that nine in ten hits have. If there is none, it is the path of all hits in the later
// half: a tool looks around before its attack, and that is a large part of the few requests by which it is found.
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
	later := f.hits[len(f.hits)/2:]
	if path, share := commonest(later, func(h *hit) string { return h.path.text }); share == 1 && len(later) >= leastHits && !strings.HasSuffix(path, "*") {
		return path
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
