package attacklog

import (
	"fmt"
	"hash/crc32"
	"math"
	"strings"
)

const (
	oldApp = "ShopApp/5.3.1"
	newApp = "ShopApp/5.4.0"
)

// ordinary adds the usual traffic: machines all day, and people by the day curve until the site has its rate.
func (g *generator) ordinary() {
	g.label = Ordinary
	g.feedReaders()
	g.apiClients()
	g.strays()
	apps := g.between(0.05, 0.45)
	for want := int(g.rate * g.length); len(g.lines) < want; {
		switch t := g.arrival(); {
		case g.chance(apps):
			g.useApp(t, g.appClient(oldApp))
		case g.chance(0.003): // a heavy user
			v := visit{Client: g.visitor(), t: t, think: g.between(4, 15)}
			g.logIn(&v, g.account())
			g.browse(&v, g.count(40, 200))
		default:
			v := visit{Client: g.visitor(), t: t, think: 22}
			v.referer = pick(g.dice, "", "https://search.example/", "https://search.example/", "https://social.example/")
			g.browse(&v, 1+int(g.ExpFloat64()*2.5))
			if g.chance(0.15) {
				g.logIn(&v, g.account())
				g.browse(&v, g.count(1, 8))
			}
		}
	}
}

// arrival returns when a visit begins: by the time of day, with smaller waves on top. It may be before the log.
func (g *generator) arrival() float64 {
	for {
		t := g.between(-20*minute, g.length)
		clock := float64(g.start%day) + t - g.peak
		level := (1 + g.swing*math.Cos(2*math.Pi*clock/day)) * (1 + 0.08*math.Sin(clock/1300) + 0.07*math.Sin(clock/17_000))
		if g.chance(level / 2.1) {
			return t
		}
	}
}

func (g *generator) visitor() Client {
	c := Client{Addr: g.home(), Agent: g.browser()}
	if strings.Contains(c.Agent, "Mobile") && g.chance(0.4) {
		c.Addr = g.phone()
	}
	return c
}

// A visit is a person at a browser.
type visit struct {
	Client
	t       float64
	think   float64 // the median of the seconds between two pages
	referer string
	cached  bool // the browser has the assets of every page
}

func (g *generator) browse(v *visit, pages int) {
	for range pages {
		g.view(v, g.nextPage(v))
	}
}

func (g *generator) nextPage(v *visit) Request {
	switch p := g.Float64(); {
	case p < 0.14:
		return get("/")
	case p < 0.28:
		return get(popular(g.dice, g.categories))
	case p < 0.38:
		return get(g.search).with(g.term())
	case p < 0.40:
		return get(popular(g.dice, g.pages) + "-old").gets(404)
	case p < 0.44:
		return post("/cart", 200)
	case p < 0.445:
		return post(pick(g.dice, "/coupon", "/password/reset", "/register", "/giftcard/balance"), 200)
	case p < 0.54 && v.User != "":
		return get(pick(g.dice, "/account", "/checkout", fmt.Sprint("/orders/", g.count(100_000, 999_999))))
	}
	return get(popular(g.dice, g.pages))
}

// view adds a page with its assets, and lets the person read it.
func (g *generator) view(v *visit, page Request) {
	g.add(v.t, v.Client, page.from(v.referer))
	v.referer = origin + page.Path
	asset := func(r Request) {
		if !g.outage.has(v.t) && (!g.cdn || g.chance(0.05)) {
			g.add(v.t+g.between(0.05, 1.5), v.Client, r.from(v.referer))
		}
	}
	if !v.cached {
		v.cached = true
		status := pick(g.dice, 200, 200, 200, 304)
		for _, a := range g.assets {
			if status == 200 || g.chance(0.3) {
				asset(get(a).gets(status))
			}
		}
	}
	id := crc32.ChecksumIEEE([]byte(page.Path)) % 100_000
	for i := range id % 4 {
		asset(get(fmt.Sprintf("/media/%d-%d.jpg", id, i)))
	}
	v.t += 1 + g.around(v.think)
}

// logIn adds a login. Some people mistype, and a few have forgotten their password.
func (g *generator) logIn(v *visit, user string) {
	g.view(v, get(g.login))
	failures := 0
	if g.chance(0.02) {
		failures = g.count(3, 8)
	} else if g.chance(0.15) {
		failures = g.count(1, 2)
	}
	for range failures {
		typed := user
		if g.chance(0.25) {
			typed = user[1:]
		}
		g.add(v.t, g.trying(v.Client, typed), post(g.login, g.loginFails).from(v.referer))
		v.t += 3 + g.around(6)
	}
	if failures > 3 {
		g.view(v, post("/password/reset", 200))
		v.t += g.around(90)
	}
	g.add(v.t, g.trying(v.Client, user), post(g.login, 302).from(v.referer))
	v.User = user
	g.view(v, get("/account"))
}

// trying returns a client as the log shows it while it tries to log in.
func (g *generator) trying(c Client, user string) Client {
	if g.loginNamed {
		c.User = user
	}
	return c
}

func (g *generator) appClient(version string) Client {
	c := Client{Addr: g.home(), User: g.account()}
	c.Agent = version + pick(g.dice, " (iOS 18.5)", " (iOS 17.6)", " (Android 15)", " (Android 14)")
	if g.chance(0.6) {
		c.Addr = g.phone()
	}
	return c
}

// useApp adds a session of the mobile app. A phone may change its address on the way.
func (g *generator) useApp(t float64, c Client) {
	if g.chance(0.3) {
		g.add(t, c, post(g.api+"/token", 200))
	}
	g.add(t+0.3, c, get(g.api+"/config"))
	g.add(t+0.6, c, get(g.api+"/feed"))
	for range int(g.ExpFloat64() * 7) {
		t += g.around(9)
		if g.chance(0.03) {
			c.Addr = g.phone()
		}
		g.add(t, c, g.apiCall())
	}
}

func (g *generator) apiCall() Request {
	switch g.IntN(8) {
	case 0:
		return get(g.api + "/search").with(g.term())
	case 1:
		return post(g.api+"/cart", 200)
	case 2:
		return get(g.api + "/products").with(fmt.Sprint("page=", 1+g.rank(20)))
	case 3:
		return get(g.api + "/prices").with(fmt.Sprint("id=", 1000+g.rank(len(g.pages))))
	}
	return get(fmt.Sprint(g.api, "/products/", 1000+g.rank(len(g.pages))))
}

// apiClients adds the programs of partners. Some poll by the clock, others pass on the requests of their own users.
func (g *generator) apiClients() {
	n := g.count(3, 12)
	each := g.rate * g.between(0.04, 0.2) / float64(n)
	for range n {
		c := Client{Addr: g.server(), User: g.apiKey(), Agent: pick(g.dice, tools...)}
		gap, polls := max(1, 1/(each*g.spread(0.3, 2.5))), g.chance(0.5)
		poll := get(g.api + pick(g.dice, "/orders", "/stock", "/prices"))
		for t := g.between(0, gap); t < g.length; {
			if polls {
				g.add(t, c, poll)
				t += math.Ceil(gap)
			} else {
				g.add(t, c, g.apiCall())
				t += gap * g.ExpFloat64()
			}
		}
	}
}

func (g *generator) feedReaders() {
	for range g.count(4, 10) + int(2*g.rate) {
		c := Client{Addr: g.home(), Agent: pick(g.dice, "Tiny Tiny RSS/24.02 (https://tt-rss.org/)", "NetNewsWire (RSS Reader)",
			"FreshRSS/1.24.3 (Linux; https://freshrss.org)", "feedparser/6.0.11", "Liferea/1.15.8")}
		gap := pick(g.dice, 2, 5, 15, 30, 60.0) * minute
		for t := g.between(0, gap); t < g.length; t += gap {
			g.add(t, c, get("/feed.xml").gets(pick(g.dice, 200, 304, 304)))
		}
	}
}

// strays adds what every public server gets: hosts that try a path or three, and never come back.
func (g *generator) strays() {
	for range int(g.length / hour * g.between(2, 8)) {
		c, t := Client{Addr: g.server(), Agent: pick(g.dice, "", g.browser(), pick(g.dice, tools...))}, g.between(0, g.length)
		for i := range g.count(1, 3) {
			g.add(t+float64(i), c, get("/"+pick(g.dice, secrets...)).gets(404))
		}
	}
}
