package attacklog

import (
	"fmt"
	"math"
	"net/netip"
	"strings"
)

// lookAlikes adds all traffic that only looks like an attack.
func (g *generator) lookAlikes() {
	g.office()
	g.probe()
	g.batch()
	g.crawler()
	g.crowd()
	g.release()
	g.retries()
}

// begin labels the lines that follow, and returns a time for a look-alike that takes so many seconds.
func (g *generator) begin(label Label, length float64) float64 {
	g.label = label
	t := g.between(g.settled(), g.length-length)
	g.busy = append(g.busy, t)
	return t
}

// surge calls arrive until it has added so many lines. Arrivals rise quickly from a time on, and then fade.
func (g *generator) surge(from, rise, fade, lines float64, arrive func(t float64)) {
	for want := len(g.lines) + int(lines); len(g.lines) < want; {
		arrive(from + g.between(0, rise) + fade*g.ExpFloat64())
	}
}

// crowd adds people who follow a link to one page. For a sale, many of them reload the page and log in.
func (g *generator) crowd() {
	from, fade := g.begin(Crowd, 30*minute), g.between(3, 12)*minute
	page, sale := get(pick(g.dice, pick(g.dice, g.pages...), "/sale", "/")), g.chance(0.4)
	source := pick(g.dice, "https://news.example/item", "https://social.example/", "")
	lines := min(60_000, max(g.rate, 1)*g.spread(4, 20)*fade)
	g.surge(from, g.between(15, 180), fade, lines, func(t float64) {
		v := visit{Client: g.visitor(), t: t, think: 18, referer: source}
		g.view(&v, page)
		for sale && g.chance(0.45) {
			g.view(&v, page)
		}
		if sale && g.chance(0.3) {
			g.logIn(&v, g.account())
		}
		if g.chance(0.35) {
			g.browse(&v, g.count(1, 4))
		}
	})
}

// batch adds a partner's job. It runs at the same hour of each day, or each hour in a log of less than two days.
func (g *generator) batch() {
	g.label = Batch
	c := Client{Addr: g.server(), User: pick(g.dice, "svc-export", "partner-sync", g.apiKey()), Agent: pick(g.dice, tools...)}
	period, length, rate := day, g.between(5, 20)*minute, g.spread(2, 8)
	if g.length < 2*day {
		period, length = hour, min(g.between(1, 4)*minute, 15_000/(rate*g.length/hour))
	}
	paged := g.chance(0.5)
	first := math.Mod(float64(g.IntN(96))*15*minute+day-float64(g.start%day), period)
	for from := first; from < g.length; from += period {
		g.busy = append(g.busy, from)
		t := from + g.between(0, 20)
		for i := range int(g.jitter(length*rate, 0.1)) {
			r := get(fmt.Sprint(g.api, "/stock/", 1000+i))
			if paged {
				r = get(g.api + "/export").with(fmt.Sprint("page=", i+1))
			}
			g.add(t, c, r)
			t += g.jitter(1/rate, 0.4)
		}
	}
}

// office adds people who share one address and a few browsers. On each day, most log in within half an hour.
func (g *generator) office() {
	g.label = Office
	addr, agents := g.server(), several(g.count(2, 6), g.browser)
	staff := several(g.count(25, 60)+int(6*g.rate), func() Client {
		return Client{Addr: addr, User: g.account(), Agent: popular(g.dice, agents)}
	})
	for opens := g.between(0, min(day, g.length-hour)); opens < g.length; opens += day {
		g.busy = append(g.busy, opens)
		for _, c := range staff {
			v := visit{Client: Client{Addr: addr, Agent: c.Agent}, t: opens + g.around(12*minute), think: 20}
			for g.logIn(&v, c.User); v.t < opens+8*hour; v.t += g.around(50 * minute) {
				g.browse(&v, g.count(1, 7))
			}
		}
	}
}

// probe adds a monitoring service that asks from twenty places. In some logs it is switched on half way.
func (g *generator) probe() {
	from := g.begin(Probe, hour)
	if g.chance(0.5) {
		from = 0
	}
	agent := pick(g.dice, "StatusProbe/2.1 (+https://status.example/probe)", "UptimeCheck/1.0", "Blackbox Exporter/0.25.0",
		"Go-http-client/1.1")
	r := get(pick(g.dice, "/healthz", "/status", "/health", g.api+"/ping", "/"))
	r.Method = pick(g.dice, "GET", "GET", "HEAD")
	gap := max(pick(g.dice, 10, 30, 60.0), minute*math.Floor(g.length/day))
	for range 20 {
		c := Client{Addr: g.server(), Agent: agent}
		for t := from + g.between(0, gap); t < g.length; t += gap {
			g.add(t+g.Float64(), c, r)
		}
	}
}

// crawler adds a search engine that says its name, reads robots.txt, and walks through the pages.
func (g *generator) crawler() {
	length := g.between(20, 90) * minute
	from, bot := g.begin(Crawler, length), g.IntN(3)
	agent := []string{
		"Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)",
		"Mozilla/5.0 (compatible; bingbot/2.0; +http://www.bing.com/bingbot.htm)",
		"Mozilla/5.0 (compatible; IndexBot/1.4; +https://index.example/bot)",
	}[bot]
	network := []netip.Prefix{netip.MustParsePrefix("66.249.66.0/27"), netip.MustParsePrefix("157.55.39.0/24"), g.network(24)}[bot]
	hosts := several(g.count(1, 12), func() Client { return Client{Addr: g.within(network), Agent: agent} })
	g.add(from, hosts[0], get("/robots.txt"))
	g.add(from+1, hosts[0], get("/sitemap.xml"))
	gap := g.spread(0.4, 3)
	for t := from + 2; t < from+length; t += g.jitter(gap, 0.7) {
		r := get(pick(g.dice, g.pages...)).gets(pick(g.dice, 200, 200, 200, 304))
		if g.chance(0.04) {
			r = get(r.Path + "-old").gets(404)
		}
		g.add(t, pick(g.dice, hosts...), r)
	}
}

// release adds a new version of the site and the app. Assets get new paths, and apps update within minutes: they
// download a bundle, change their user agent, and call a path that nobody has called before.
func (g *generator) release() {
	from, fade := g.begin(Release, 30*minute), g.between(4, 15)*minute
	for i := range g.lines {
		l := &g.lines[i]
		if float64(l.At-g.start) < from {
			continue
		}
		if name, ok := strings.CutPrefix(l.Path, "/static/"); ok {
			l.Path = "/static/r54/" + name
		}
		if system, ok := strings.CutPrefix(l.Agent, oldApp); ok && l.Addr.As16()[15]%4 != 0 {
			l.Agent = newApp + system
		}
	}
	g.surge(from, g.between(20, 120), fade, min(25_000, max(g.rate, 1)*g.spread(2, 8)*fade), func(t float64) {
		c := g.appClient(newApp)
		g.add(t, c, get("/downloads/bundle-5.4.0.zip"))
		t += g.around(6)
		for i := range g.count(1, 3) {
			g.add(t+float64(i), c, post(g.api+"/sync", 200))
		}
		if g.chance(0.4) {
			g.useApp(t+3, c)
		}
	})
}

// retries adds an outage. Clients that fail ask again, with or without back-off, and all return when it ends.
func (g *generator) retries() {
	from := g.begin(Retries, 20*minute)
	g.outage = span{from, from + min(g.between(2, 10)*minute, max(minute, 4000/g.rate))}
	var failed []Line
	seen := map[Client]bool{}
	kept := g.lines[:0]
	for _, l := range g.lines {
		if g.outage.has(float64(l.At - g.start)) {
			if isAsset(l.Path) {
				continue
			}
			if l.Label == Ordinary && l.Status < 400 && !seen[l.Client] {
				seen[l.Client] = true
				failed = append(failed, l)
			}
			l.Status = 503
		}
		kept = append(kept, l)
	}
	g.lines = kept
	for _, l := range failed {
		g.retry(l)
	}
}

func (g *generator) retry(l Line) {
	t := float64(l.At - g.start)
	if strings.HasPrefix(l.Agent, "Mozilla/") {
		for g.chance(0.65) {
			t += g.around(8)
			g.add(t, l.Client, l.Request)
		}
		if g.chance(0.6) {
			g.view(&visit{Client: l.Client, t: g.outage.to + g.around(40)}, l.Request)
		}
		return
	}
	gap, longest, queued := 1.0, pick(g.dice, 5, 15, 30.0), g.count(1, 6)
	if strings.HasPrefix(l.User, "key-") {
		longest, queued = pick(g.dice, 1, 2, 10.0), g.count(10, 120)
	}
	for ; t < g.outage.to; gap = min(2*gap, longest) {
		t += g.jitter(gap, 0.2)
		g.add(t, l.Client, l.Request)
	}
	for range queued {
		t += g.between(0.1, 1)
		g.add(t, l.Client, l.Request)
	}
}
