package attacklog

import (
	"math"
	"net/netip"
	"slices"

	"github.com/weir-io/weir/internal/attack/detect"
)

// maxAttack is about the most lines of one attack.
const maxAttack = 30_000

// A plan is an attack that has no time yet.
type plan struct {
	kind   detect.Kind
	form   string
	many   bool
	target string  // attacks with the same target are kept apart in time: nobody could tell whose a line is
	length float64 // seconds
	rate   float64 // requests a second of all clients together
	ramp   float64 // seconds until the full rate
	pulse  float64 // if not 0, it sends for so many seconds, and then rests as long
	even   bool    // it sends by a timer, and its clients take turns; otherwise both are random

	clients []Client
	ask     func(i int, c *Client) Request // returns request number i, and may change its client
}

// attacks adds an attack of each kind, credential stuffing twice, and in a long log some more.
func (g *generator) attacks() []Attack {
	makers := []func() plan{
		g.slowDrip, g.stuffingFromMany, g.stuffingFromOne, g.scraping, g.enumeration, g.keyRotation, g.flood,
		g.distributedFlood,
	}
	for range min(4, int(g.length/(12*hour))) {
		makers = append(makers, pick(g.dice, makers[:8]...))
	}
	var attacks []Attack
	taken := map[string][]span{}
	for _, maker := range makers {
		p := maker()
		p.length = min(p.length, maxAttack/p.rate, 0.8*(g.length-g.settled()))
		when, ok := g.place(p.length, slices.Concat(taken[p.target], taken[string(p.kind)]))
		if !ok {
			continue
		}
		taken[p.target] = append(taken[p.target], when)
		taken[string(p.kind)] = append(taken[string(p.kind)], when)
		g.busy = append(g.busy, when.from)
		g.label = attackLabel(len(attacks) + 1)
		attacks = append(attacks, g.run(&p, when))
	}
	return attacks
}

// place finds a time away from the taken ones. One in four begins soon after a look-alike or another attack.
func (g *generator) place(length float64, taken []span) (span, bool) {
	const apart = 10 * minute
	for range 200 {
		from := g.between(g.settled(), g.length-length)
		if g.chance(0.25) {
			from = pick(g.dice, g.busy...) + g.between(0, 5*minute)
		}
		near := func(s span) bool { return from < s.to+apart && s.from < from+length+apart }
		if from >= g.settled() && from+length <= g.length && !slices.ContainsFunc(taken, near) {
			return span{from, from + length}, true
		}
	}
	return span{}, false
}

// run adds the lines of a plan.
func (g *generator) run(p *plan, when span) Attack {
	first, addresses := len(g.lines), map[netip.Addr]bool{}
	for i, t := 0, 0.0; t < p.length; i++ {
		c, gap := pick(g.dice, p.clients...), g.ExpFloat64()
		if p.even {
			c, gap = p.clients[i%len(p.clients)], g.jitter(1, 0.15)
		}
		r := p.ask(i, &c)
		g.add(when.from+t, c, r)
		addresses[c.Addr] = true
		if t < p.ramp {
			gap /= 0.1 + 0.9*t/p.ramp
		}
		t += gap / p.rate
		if p.pulse > 0 && math.Mod(t, 2*p.pulse) > p.pulse {
			t += p.pulse
		}
	}
	lines := g.lines[first:]
	return Attack{
		Label: g.label, Kind: p.kind, Form: p.form, Many: p.many, Since: lines[0].Time(), Until: lines[len(lines)-1].Time(),
		Lines: len(lines), Addresses: len(addresses), Example: lines[0].String(),
	}
}

// is adds words to the name of the plan's form.
func (p *plan) is(words string) {
	if p.form != "" {
		p.form += ", "
	}
	p.form += words
}

// fromAddress gives a plan one client.
func (g *generator) fromAddress(p *plan) {
	if g.chance(0.2) {
		p.is("one IPv6 address")
		p.clients = []Client{{Addr: g.within(g.network6(64))}}
		return
	}
	p.is("one address")
	p.clients = []Client{{Addr: pick(g.dice, g.server(), g.home())}}
}

// fromNetwork gives a plan n clients of one network.
func (g *generator) fromNetwork(p *plan, n int) {
	name, network := "one network", g.network(24)
	if g.chance(0.3) {
		name, network = "one IPv6 network", g.network6(pick(g.dice, 48, 56, 64))
	}
	p.is(name)
	p.clients = several(n, func() Client { return Client{Addr: g.within(network)} })
}

// fromOne gives a plan one address, or a few of one network.
func (g *generator) fromOne(p *plan) {
	if g.chance(0.65) {
		g.fromAddress(p)
	} else {
		g.fromNetwork(p, g.count(4, 40))
	}
}

// fromMany gives a plan n clients: in homes, among the site's visitors, or in a few rented networks.
func (g *generator) fromMany(p *plan, n int) {
	p.many = true
	if g.chance(0.7) {
		p.is("many homes")
		p.clients = several(n, func() Client { return Client{Addr: pick(g.dice, g.home(), g.server())} })
		return
	}
	p.is("many networks")
	networks := several(g.count(5, 25), func() netip.Prefix { return g.network(24) })
	p.clients = several(n, func() Client { return Client{Addr: g.within(pick(g.dice, networks...))} })
}

// disguise gives the clients of a plan their user agents.
func (g *generator) disguise(p *plan) {
	name, one := "copied agents", ""
	switch g.IntN(6) {
	case 0, 1:
		name, one = "a tool's agent", pick(g.dice, pick(g.dice, tools...), pick(g.dice, tools...), "")
	case 2:
		name, one = "an old browser's agent", "Mozilla/5.0 (Windows NT 6.1; WOW64; rv:40.0) Gecko/20100101 Firefox/40.1"
	case 3:
		name, one = "one copied agent", g.browser()
	}
	p.is(name)
	for i := range p.clients {
		p.clients[i].Agent = one
		if name == "copied agents" {
			p.clients[i].Agent = g.browser()
		}
	}
}
