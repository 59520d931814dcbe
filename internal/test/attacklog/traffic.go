package attacklog

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Traffic is one kind of ordinary traffic. It begins in a domain that has never had it.
type Traffic struct {
	Name    string
	HeldOut bool // it is for measuring the detector, and not for tuning it

	reported  bool    // it is known to have raised an alarm in a release, so it cannot be held out
	site      bool    // the domain is a web site; otherwise it is an API
	agent     string  // "" means one browser
	clients   int     // 0 means 1; several clients begin within a minute
	addresses int     // that the clients share; 0 means one each
	network   string  // of the addresses; "" means anywhere
	users     int     // that the clients share; 0 means that they are anonymous
	earlier   float64 // if not 0, each client has made a usual request every so many seconds before
	outage    bool    // the backend fails for the minute before
	edges     int     // if not 0, all traffic of the domain moves behind so many addresses
	gap       float64 // seconds between two requests of a client
	minutes   float64 // that each client goes on; 0 means 5
	// Each client sends first once, and then asks again and again. Both are lists of "METHOD TARGET [STATUS]".
	// {next} is a number that counts up, and {any} is a random one.
	first, asks string
	// last is what each client sends at its end, in the same form.
	last string
	// browsers says that each client has a browser of its own, in place of agent.
	browsers bool
}

// Corpus returns the kinds of ordinary traffic. A hash of their names chooses the third that is held out.
func Corpus() []Traffic {
	all := slices.Clone(corpus)
	slices.SortFunc(all, func(a, b Traffic) int {
		return cmp.Compare(crc32.ChecksumIEEE([]byte(a.Name)), crc32.ChecksumIEEE([]byte(b.Name)))
	})
	left := len(all) / 3
	for i := range all {
		if left > 0 && !all[i].reported {
			all[i].HeldOut = true
			left--
		}
	}
	return all
}

// Log returns ten minutes of a domain's usual traffic, and then this kind beside it.
func (k *Traffic) Log(seed uint64) *Log {
	const begin = 10 * minute
	lasts := cmp.Or(k.minutes, 5) * minute
	g := newDomain(seed, begin+lasts+2*minute)
	if k.outage {
		g.outage = span{begin - minute, begin}
	}
	if k.site {
		g.rate = g.spread(0.5, 4)
		g.ordinary()
	} else {
		g.rate = g.spread(2, 20)
		g.usualAPI()
	}
	edges := several(k.edges, g.server)
	for i := range g.lines {
		if l := &g.lines[i]; k.edges > 0 && l.At >= g.start+begin {
			l.Addr = pick(g.dice, edges...)
		}
	}
	for _, c := range k.senders(g) {
		for t := g.between(0, k.earlier); k.earlier > 0 && t < begin; t += g.jitter(k.earlier, 0.5) {
			g.add(t, c, g.request(pick(g.dice, requestsOf(apiMix)...), 0))
		}
		t := begin + g.between(0, minute)
		for _, text := range requestsOf(k.first) {
			g.add(t, c, g.request(text, 0))
		}
		asks := requestsOf(k.asks)
		for i, end := 0, t+lasts; t < end && len(asks) > 0; i++ {
			t += g.jitter(k.gap, 0.3)
			g.add(t, c, g.request(asks[i%len(asks)], i/len(asks)))
		}
		for _, text := range requestsOf(k.last) {
			t += g.jitter(k.gap, 0.3)
			g.add(t, c, g.request(text, 0))
		}
	}
	return &Log{Name: fmt.Sprintf("%s, seed %d (%.1f/s)", k.Name, seed, g.rate), Lines: inOrder(g.lines)}
}

func (k *Traffic) senders(g *generator) []Client {
	all, agent := make([]Client, max(k.clients, 1)), cmp.Or(k.agent, g.browser())
	addresses := several(cmp.Or(k.addresses, len(all)), func() netip.Addr {
		if k.network != "" {
			return g.within(netip.MustParsePrefix(k.network))
		}
		return g.home()
	})
	users := several(k.users, g.account)
	for i := range all {
		all[i] = Client{Addr: addresses[i%len(addresses)], Agent: agent}
		if k.browsers {
			all[i].Agent = g.browser()
		}
		if k.users > 0 {
			all[i].User = users[i%k.users]
		}
	}
	return all
}

func requestsOf(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// request fills in one request of a [Traffic].
func (g *generator) request(text string, next int) Request {
	text = strings.ReplaceAll(text, "{next}", strconv.Itoa(next+1))
	parts := strings.Fields(strings.ReplaceAll(text, "{any}", strconv.Itoa(g.count(1, 99_999))) + " 200")
	r := Request{Method: parts[0]}
	r.Path, r.Query, _ = strings.Cut(parts[1], "?")
	r.Status, _ = strconv.Atoi(parts[2]) // the corpus has only numbers there
	return r
}

func newDomain(seed uint64, length float64) *generator {
	g := &generator{dice: dice{rand.New(rand.NewPCG(seed, 3))}, length: length, label: Ordinary}
	g.start = time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC).Unix() + int64(g.IntN(200*day))
	g.site = newSite(g.dice)
	return g
}

// usualAPI adds the traffic of an API without assets: the servers of 30 customers, and 800 users of an app.
func (g *generator) usualAPI() {
	g.api, g.login = "/v1", "/v1/login"
	servers := several(30, func() Client { return Client{Addr: g.server(), User: g.apiKey(), Agent: pick(g.dice, tools...)} })
	phones, mix := several(800, func() Client { return g.appClient(oldApp) }), requestsOf(apiMix)
	for t := 0.0; t < g.length; t += g.ExpFloat64() / g.rate {
		c, r := popular(g.dice, servers), g.request(pick(g.dice, mix...), 0)
		if g.chance(0.02) {
			r.Status = 404
		}
		if g.chance(0.5) {
			c = pick(g.dice, phones...)
			if g.chance(0.02) {
				r = post(g.login, pick(g.dice, 200, 200, 200, 200, 200, g.loginFails))
			}
		}
		g.add(t, c, r)
	}
}

// GenerateAPI returns three hours of an API, with attacks of every kind.
func GenerateAPI(seed uint64) *Log {
	g := newDomain(seed, 3*hour)
	g.rate, g.busy = g.spread(2, 20), []float64{g.settled()}
	g.usualAPI()
	for i := range g.pages {
		g.pages[i] = fmt.Sprint("/v1/products/", i+1)
	}
	attacks := g.attacks()
	return &Log{Name: fmt.Sprintf("seed %d (API, %.1f/s)", seed, g.rate), Attacks: attacks, Lines: inOrder(g.lines)}
}
