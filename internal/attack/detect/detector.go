package detect

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/attack/rules"
	"github.com/weir-io/weir/internal/attribute/useragent"
)

// Round is the time between two judgements.
const Round = 10 * time.Second

const (
	horizon    = 2 * hour   // how long hits are kept if memory allows
	retryTime  = 5 * minute // how long clients catch up after an outage
	firstRound = 2          // its number; a new source must not seem to have been in the round before
	meetRounds = 3          // in which a new Detector meets the regular clients
)

// About how many bytes a thing takes, with its places in maps and lists and without its texts.
const (
	hitBytes    = 130
	sourceBytes = 330
	textBytes   = 150
	claimBytes  = 250
	fixedBytes  = 64 << 10
)

// Config is what a Detector is made of.
type Config struct {
	Domain string
	Memory int64 // about the most bytes that it may hold; 0 means 256 MiB
}

// A Detector finds the attacks on one domain.
type Detector struct {
	cfg    Config
	rules  []rules.Rule
	exempt exemptions
	now    int64 // of the latest hit or step

	history []*hit // in order; without those that an incident named when they came
	sources map[key]*source
	routes  map[string]*route
	agents  map[string]*agent
	texts   int64 // bytes of routes, agents and users
	serial  int64 // of the latest source
	swept   int64

	rounds  int64                              // that were judged
	met     int64                              // when it had met the regular clients
	stepped int64                              // when the last one was
	active  []*source                          // in this round
	tally   struct{ requests, errors float64 } // of this round, without the hits that an alarm names
	pending []float64                          // requests a second of the rounds that are not learned yet
	outage  struct{ first, last int64 }
	// errors is the latest run of rounds in which the backend failed. cameFirst is set if no surge preceded it.
	errors struct {
		first, last int64
		cameFirst   bool
	}

	usual    usual
	paces    map[uint32]float64 // as an earlier Detector has saved them
	learned  int64              // up to when usual has taken hits
	compared [len(scales)]int64

	open   []*incident
	ended  []Incident // since the last step
	claims map[key]*incident
	quiet  map[key]int64 // until when
}

// New returns a Detector that has learned nothing.
func New(cfg Config) *Detector {
	cfg.Memory = cmp.Or(cfg.Memory, 256<<20)
	return &Detector{
		cfg: cfg, sources: map[key]*source{}, routes: map[string]*route{}, agents: map[string]*agent{},
		rounds: firstRound, rules: rules.With(nil),
		usual: newUsual(), claims: map[key]*incident{}, quiet: map[key]int64{},
	}
}

// Tune sets a domain's changes of the rules, as [rules.With] takes them. An incident ends if its rule is off or was
// made milder, or if one of its subjects is exempt.
func (d *Detector) Tune(changes map[string]float64) {
	d.rules, d.exempt = rules.With(changes), newExemptions(changes)
	for _, c := range slices.Clone(d.open) {
		exempt := slices.ContainsFunc(c.Subjects, func(s Subject) bool { return d.exempt.has(keyOf(s)) })
		if exempt || rules.Withdraws(changes, c.Rule, string(c.Severity)) {
			d.end(c)
		}
	}
}

// Add notes a request. The Detector may keep its strings. A request that is late counts as made now.
func (d *Detector) Add(e *Event) {
	d.now = max(d.now, e.At)
	if d.usual.Began == 0 {
		d.usual.Began = d.now
	}
	if d.Bytes() > d.cfg.Memory {
		d.shrink()
	}
	h := d.hitOf(e)
	var room [4]key
	keys := room[:0]
	if e.Addr.IsValid() {
		for k, ok := addressKey(e.Addr.Unmap().WithZone("")), true; ok; k, ok = k.wider() {
			keys = append(keys, k)
		}
	}
	if e.User != "" && (len(keys) == 0 || !h.login) {
		keys = append(keys, e.userKey())
	}
	// Anybody can name an exempt user in a request that is refused.
	if slices.ContainsFunc(keys, func(k key) bool { return d.exempt.has(k) && (k.net.IsValid() || h.identified()) }) {
		return
	}
	d.claim(h, keys)
	if h.named() {
		return
	}
	d.tally.requests += h.weight
	d.tally.errors += h.weightIf(h.status >= 500)
	for i, k := range keys {
		s := d.sources[k]
		if s == nil {
			d.serial++
			s = &source{key: k, number: d.serial, first: h.at}
			if d.rounds < firstRound+meetRounds {
				s.pace = d.paces[hashOf(k.subject().Value)]
			}
			d.sources[k] = s
			d.texts += int64(len(k.user))
		}
		if i == 0 {
			h.from = s
		}
		if i > 0 && !k.net.IsValid() {
			h.moved = s.first < d.sources[keys[i-1]].first
		}
		if s.add(h, d.rounds) {
			d.active = append(d.active, s)
		}
	}
	d.history = append(d.history, h)
}

func (d *Detector) hitOf(e *Event) *hit {
	r := d.routes[e.Path]
	if r == nil {
		r = newRoute(e.Path)
		d.routes[e.Path] = r
		d.texts += textBytes + 2*int64(len(e.Path))
	}
	a := d.agents[e.Agent]
	if a == nil {
		a = newAgent(e.Agent)
		d.agents[e.Agent] = a
		d.texts += textBytes + int64(len(e.Agent))
	}
	r.used, a.used = d.now, d.now
	h := &hit{
		at: d.now, weight: float64(max(e.Weight, 1)), path: r, agent: a, user: hashOf(e.User), query: e.Query, status: e.Status,
		writes: !slices.Contains([]string{"", "GET", "HEAD", "OPTIONS"}, e.Method),
		denied: e.Denied, withinLimit: e.WithinLimit, internal: r.probe || e.private(),
	}
	h.bot = a.class == useragent.Bot && !e.Impostor && !h.writes
	attempt := r.login && (h.writes || e.Method == "" || h.refused() && h.user != 0)
	h.login = attempt && (!r.token || h.refused() || (h.status == 0 || h.status == 400) && d.triesAgain(e, h))
	h.login = h.login || d.triesPassword(e, h)
	return h
}

// triesAgain reports whether a request for a user's token follows another one: from its address, for another user
// or only a moment ago, or for its user from another address. Without a clear status, only this tells a guess from a
// program that renews its token.
func (d *Detector) triesAgain(e *Event, h *hit) bool {
	address := addressKey(e.Addr.Unmap().WithZone(""))
	return h.user != 0 && slices.ContainsFunc([]key{address, e.userKey()}, func(k key) bool {
		s := d.sources[k]
		if s == nil || len(s.hits) == 0 {
			return false
		}
		p := s.hits[len(s.hits)-1]
		elsewhere := e.Addr.IsValid() && p.from.key != address
		return p.path.token && p.user != 0 && (p.user != h.user || elsewhere || h.at-p.at < 2*second)
	})
}

// triesPassword reports whether a user is refused at a path at which the same address was refused a moment ago. With Basic
// authentication, any path takes a password.
func (d *Detector) triesPassword(e *Event, h *hit) bool {
	if h.status != 401 || h.user == 0 || e.userKey().attribute != User {
		return false
	}
	s := d.sources[addressKey(e.Addr.Unmap().WithZone(""))]
	if s == nil || len(s.hits) == 0 {
		return false
	}
	p := s.hits[len(s.hits)-1]
	return p.status == 401 && p.user != 0 && p.path == h.path && h.at-p.at < second
}

func (e *Event) userKey() key { return key{attribute: cmp.Or(e.UserAttribute, User), user: e.User} }

// Step judges the requests that were added up to now. It is called about every [Round]; rounds without requests
// and without open incidents may be left out. It returns the incidents that are open, and those that have just ended.
func (d *Detector) Step(now time.Time) []Incident {
	d.now = max(d.now, now.UnixNano())
	adjacent := d.now-d.stepped < 2*round
	rate := d.tally.requests / Round.Seconds()
	d.pending = append(d.pending, rate)
	if d.failing() {
		if d.now-d.errors.last >= 3*round {
			d.errors.first = d.now
		}
		if d.now-d.errors.first < 2*round { // the second round shows what the first has seen only the start of
			d.errors.cameFirst = d.failedWhileCalm(func(*hit) bool { return true }) || d.failedWhileCalm(d.onFailingPaths())
		}
		d.errors.last = d.now
	}
	if !d.usual.ready() || d.calm(rate) {
		d.calmRound()
	} else if d.failing() && d.now-d.outage.last < retryTime {
		d.outage.last = d.now
	}

	// Networks come first, so that one of them is one incident, and not one for each of its addresses. Users,
	// whose Bits are -1, come last, so that an alarm is not also a remark.
	slices.SortStableFunc(d.active, func(a, b *source) int { return cmp.Compare(uint(a.key.net.Bits()), uint(b.key.net.Bits())) })
	d.compare(d.now)
	for _, s := range d.active {
		if !adjacent {
			s.before = 0
		}
		if s.now > paceSlack*s.before {
			s.steadySince = d.now - round
		}
		if len(s.hits) > 0 {
			d.examine(s, d.now)
		}
	}
	d.examineFast(d.now)
	for _, c := range slices.Clone(d.open) {
		d.follow(c, d.now)
	}

	if len(d.pending) > d.usual.lag() {
		if d.usual.Began != 0 {
			d.usual.Domain[0].add(d.now, d.pending[0])
		}
		d.pending = d.pending[1:]
	}
	// Targets are learned late, so that an incident has time to name the start of its attack.
	d.learn(d.now-min(20*minute, (d.now-d.usual.Began)/2), 3*round)
	if d.now-d.swept >= 10*minute {
		d.sweep(d.now - horizon)
	}
	d.rounds, d.stepped, d.active = d.rounds+1, d.now, nil
	d.tally.requests, d.tally.errors = 0, 0

	found := d.ended
	d.ended = nil
	for _, c := range d.open {
		found = append(found, c.shown())
	}
	return found
}

// calmRound draws conclusions from a round without a surge. Errors in it are an outage, and not the work of a flood.
// If the Detector has just begun or taken over, the clients in it are the regular ones, at their usual pace.
func (d *Detector) calmRound() {
	if d.failing() {
		if d.now-d.outage.last >= retryTime {
			d.outage.first = d.now
		}
		d.outage.last = d.now
	}
	if d.rounds < firstRound+meetRounds {
		d.met = d.now
		for _, s := range d.active {
			s.regular, s.pace = true, max(s.pace, s.now)
		}
	}
}

// calm reports whether so many requests a second are no surge.
func (d *Detector) calm(rate float64) bool { return rate < 2*d.usual.rate(d.now)+1 }

// downAfter is how many errors in a row show that the backend is down.
const downAfter = 5

// reconnectTries is the most requests that a client makes in two rounds while it waits for a service to return.
const reconnectTries = 10

// onFailingPaths returns a test for the hits whose paths have a tenth or more of the errors of the last three rounds. One
// service behind a site may be down while others serve their pages. No hit passes if a few busy clients get those errors.
func (d *Detector) onFailingPaths() func(*hit) bool {
	failed, clients, all := map[string]float64{}, map[*source]bool{}, 0.0
	for _, h := range since(d.history, d.now-3*round) {
		if h.status >= 500 {
			failed[h.path.shape]++
			clients[h.from] = true
			all++
		}
	}
	reconnecting := all <= reconnectTries*float64(len(clients))
	return func(h *hit) bool { return reconnecting && failed[h.path.shape] >= all/10 }
}

// failedWhileCalm reports whether the service behind some hits went down in the last three rounds: for a round's time it
// served no page to anybody, and in that time before there was no surge. Clients that reconnect to a service that restarts
// make a surge too, but only after its first errors.
func (d *Detector) failedWhileCalm(ofService func(*hit) bool) bool {
	hits := slices.DeleteFunc(slices.Clone(since(d.history, d.now-3*round)), func(h *hit) bool { return !ofService(h) })
	inARow := 0
	for i, h := range hits {
		inARow++
		if h.status < 500 {
			inARow = 0
		}
		if inARow < downAfter {
			continue
		}
		began, before := hits[i+1-downAfter].at, 0.0
		for _, near := range since(d.history, began-round) {
			before += near.weightIf(near.at < began)
			page := near.status >= 200 && near.status < 300 && !near.path.file // a proxy may still serve files
			if page && ofService(near) && near.at > h.at && near.at < began+round {
				return false
			}
		}
		return d.calm(before / Round.Seconds())
	}
	return false
}

// failing reports whether the backend has failed a third of this round's requests.
func (d *Detector) failing() bool { return d.tally.errors >= max(d.tally.requests/3, 3) }

// learn takes the hits before a time into the baseline of targets, if they span at least some time.
func (d *Detector) learn(before, least int64) {
	if d.usual.Began == 0 || len(d.history) == 0 && d.learned == 0 {
		return
	}
	if d.learned == 0 {
		d.learned = d.history[0].at
	}
	if before-d.learned >= least {
		hits := since(d.history, d.learned)
		d.usual.learnTargets(hits[:len(hits)-len(since(hits, before))], float64(before-d.learned)/float64(second))
		d.learned = before
	}
}

// shrink drops the older hits until a quarter of the memory is free.
func (d *Detector) shrink() {
	for len(d.history) > 0 && d.Bytes() > d.cfg.Memory*3/4 {
		d.sweep(d.history[len(d.history)/4].at + 1)
	}
	if len(d.history) == 0 {
		d.sweep(d.now + 1)
	}
}

// sweep drops what is older than a time.
func (d *Detector) sweep(before int64) {
	d.learn(min(before, d.now), 1)
	d.history, d.swept, d.texts = slices.Clone(since(d.history, before)), d.now, 0
	for k, s := range d.sources {
		if s.hits = slices.Delete(s.hits, 0, len(s.hits)-len(since(s.hits, before))); len(s.hits) == 0 {
			delete(d.sources, k)
		} else {
			d.texts += int64(len(k.user))
		}
	}
	d.active = slices.DeleteFunc(d.active, func(s *source) bool { return len(s.hits) == 0 })
	maps.DeleteFunc(d.routes, func(_ string, r *route) bool { return r.used < before })
	maps.DeleteFunc(d.agents, func(_ string, a *agent) bool { return a.used < before })
	maps.DeleteFunc(d.quiet, func(_ key, until int64) bool { return until <= d.now })
	for path := range d.routes {
		d.texts += textBytes + 2*int64(len(path))
	}
	for text := range d.agents {
		d.texts += textBytes + int64(len(text))
	}
}

// maxClaims returns how many members all incidents may have: a quarter of the memory.
func (d *Detector) maxClaims() int { return int(d.cfg.Memory / 4 / claimBytes) }

// Bytes returns about how much memory the Detector holds.
func (d *Detector) Bytes() int64 {
	return fixedBytes + d.texts + int64(len(d.history)*hitBytes+len(d.sources)*sourceBytes+len(d.claims)*claimBytes)
}
