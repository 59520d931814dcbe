package attacklog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/attack/detect"
)

// secrets are paths that scanners try.
var secrets = strings.Fields(`.env .git/config wp-login.php xmlrpc.php phpmyadmin/index.php admin.php config.json
	backup.sql server-status actuator/health .aws/credentials console debug.log phpinfo.php web.config`)

func (g *generator) flood() plan {
	p := plan{kind: detect.Flood, length: g.between(2, 12) * minute, even: g.chance(0.5)}
	p.rate = min(220, max(g.rate, 2)*g.spread(6, 40))
	g.fromOne(&p)
	g.disguise(&p)
	g.hammer(&p)
	return p
}

// distributedFlood has clients that each ask little, but the same at least a dozen times.
func (g *generator) distributedFlood() plan {
	p := plan{kind: detect.DistributedFlood, length: g.between(4, 15) * minute, even: g.chance(0.3)}
	p.rate = min(160, max(g.rate, 3)*g.spread(5, 30))
	g.fromMany(&p, int(g.spread(60, min(1500, p.rate*p.length/25))))
	g.disguise(&p)
	g.hammer(&p)
	return p
}

// hammer gives a flood its requests and its shape.
func (g *generator) hammer(p *plan) {
	r := pick(g.dice, get("/"), get(g.search), get(popular(g.dice, g.pages)), get(g.api+"/search"), post("/cart", 200))
	busts, overloads := g.chance(0.4) || strings.HasSuffix(r.Path, "search"), g.chance(0.3)
	p.target = r.Path
	p.ask = func(int, *Client) Request {
		r := r
		if busts {
			r.Query = fmt.Sprintf("q=%x", g.Uint32())
		}
		if overloads && g.chance(0.3) {
			r.Status = 503
		}
		return r
	}
	switch g.IntN(7) {
	case 0, 1:
		p.is("ramp")
		p.ramp = g.between(30, 120)
	case 2:
		p.is("pulses")
		p.pulse = g.between(15, 45)
	case 3:
		p.is("several pages")
		pages := several(g.count(3, 12), func() string { return popular(g.dice, g.pages) })
		p.ask = func(int, *Client) Request { return get(pick(g.dice, pages...)) }
	}
}

func (g *generator) stuffingFromOne() plan {
	p := plan{kind: detect.CredentialStuffing, length: g.between(8, 30) * minute, rate: g.spread(0.2, 6), even: g.chance(0.6)}
	g.fromOne(&p)
	g.disguise(&p)
	g.stuff(&p)
	return p
}

// stuffingFromMany sends several times the site's own logins, from clients that each try a few accounts.
func (g *generator) stuffingFromMany() plan {
	p := plan{kind: detect.CredentialStuffing, length: g.between(20, 45) * minute, even: g.chance(0.3)}
	p.rate = max(0.3, g.rate/15) * g.spread(1, 6)
	g.fromMany(&p, int(min(1500, p.rate*p.length/g.spread(3, 15))))
	g.disguise(&p)
	g.stuff(&p)
	return p
}

// stuff tries a new account with each request. Some tools forge a referer, and some fetch the form first.
func (g *generator) stuff(p *plan) {
	referer, fetches := pick(g.dice, "", origin+g.login), g.chance(0.2)
	if fetches {
		p.is("fetches the form")
	}
	var fetcher Client
	p.target = g.login
	p.ask = func(i int, c *Client) Request {
		if fetches && i%2 == 0 {
			fetcher = p.clients[i/2%len(p.clients)]
			*c = fetcher
			return get(g.login)
		} else if fetches {
			*c = fetcher
		}
		*c = g.trying(*c, g.account())
		if g.chance(0.01) {
			return post(g.login, 302).from(referer)
		}
		return post(g.login, g.loginFails).from(referer)
	}
}

// slowDrip goes on for hours, and each client stays far below any limit.
func (g *generator) slowDrip() plan {
	p := plan{kind: detect.SlowDrip, length: g.between(1.5, 6) * hour, even: g.chance(0.6)}
	gap := g.spread(1.5, 8) * minute // of each client
	switch g.IntN(5) {
	case 0:
		g.fromAddress(&p)
		gap = g.between(15, 40)
	case 1:
		g.fromNetwork(&p, g.count(10, 60))
	default:
		g.fromMany(&p, int(g.spread(25, 200)))
	}
	p.rate = float64(len(p.clients)) / gap
	g.disguise(&p)
	// A short log has no room for guesses at the login beside the credential stuffing.
	if g.length >= 12*hour && g.chance(0.6) {
		p.is("guesses passwords")
		victims := several(pick(g.dice, 1, 20, 2000), g.account)
		p.target = g.login
		p.ask = func(_ int, c *Client) Request {
			*c = g.trying(*c, pick(g.dice, victims...))
			return post(g.login, g.loginFails)
		}
		return p
	}
	p.is("abuses a form")
	r := pick(g.dice, post("/coupon", 422), post("/giftcard/balance", 403), post("/password/reset", 200), post("/register", 200))
	p.target = r.Path
	p.ask = func(int, *Client) Request { return r }
	return p
}

// scraping reads page after page, each once. Some scrapers of one address load assets or have logged in.
func (g *generator) scraping() plan {
	p := plan{kind: detect.Scraping, target: "pages", length: g.between(15, 50) * minute, rate: g.spread(0.7, 5), even: g.chance(0.6)}
	switch g.IntN(5) {
	case 0:
		p.is("slow")
		p.length, p.rate = g.between(1, 3)*hour, g.spread(0.12, 0.4)
		g.fromAddress(&p)
	case 1:
		g.fromMany(&p, int(min(150, p.rate*p.length/g.between(30, 60))))
	default:
		g.fromOne(&p)
	}
	g.disguise(&p)
	if g.chance(0.2) {
		p.is("the API")
		p.ask = func(i int, _ *Client) Request { return get(g.api + "/products").with(fmt.Sprint("page=", i+1)) }
		return p
	}
	pages := slices.Sorted(slices.Values(g.pages))
	if g.chance(0.5) {
		g.Shuffle(len(pages), func(i, j int) { pages[i], pages[j] = pages[j], pages[i] })
	}
	referer := pick(g.dice, "", "", origin+"/")
	every, user := 1, "" // requests for each page
	if len(p.clients) == 1 && g.chance(0.5) {
		p.is("loads assets")
		every = g.count(2, 6)
		p.rate *= float64(every)
	} else if len(p.clients) == 1 && g.chance(0.5) {
		p.is("logged in")
		user = g.account()
	}
	p.ask = func(i int, c *Client) Request {
		c.User = user
		if i%every > 0 {
			return get(pick(g.dice, g.assets...))
		}
		return get(pages[i/every%len(pages)]).from(referer)
	}
	return p
}

// enumeration guesses numbers or names, and most guesses are wrong.
func (g *generator) enumeration() plan {
	p := plan{kind: detect.Enumeration, target: "guesses", length: g.between(5, 30) * minute, rate: g.spread(0.8, 12), even: g.chance(0.6)}
	switch g.IntN(6) {
	case 0:
		p.is("slow")
		p.length, p.rate = g.between(40, 120)*minute, g.spread(0.1, 0.4)
		g.fromAddress(&p)
	case 1:
		p.length = g.between(15, 40) * minute
		g.fromMany(&p, int(min(200, p.rate*p.length/g.between(15, 40))))
	default:
		g.fromOne(&p)
	}
	g.disguise(&p)
	if g.chance(0.35) {
		p.is("file names")
		p.ask = func(i int, _ *Client) Request {
			return get(wordlist(i)).gets(pick(g.dice, 404, 404, 404, 404, 404, 403))
		}
		return p
	}
	p.is("numbers")
	start := pick(g.dice, "/orders/", "/invoices/", g.api+"/users/")
	id, stride, hits := g.count(1, 800_000), pick(g.dice, 1, 1, 500), g.between(0, 0.25)
	refusal, user := pick(g.dice, 404, 404, 403), pick(g.dice, "", "", g.account())
	p.ask = func(_ int, c *Client) Request {
		id += g.count(1, stride)
		c.User = user
		if g.chance(hits) {
			return get(fmt.Sprint(start, id))
		}
		return get(fmt.Sprint(start, id)).gets(refusal)
	}
	return p
}

// wordlist returns path number i of a scanner's list.
func wordlist(i int) string {
	folders := []string{"/", "/admin/", "/old/", "/backup/", "/test/", "/dev/", "/wp/", "/app/", "/private/", "/tmp/", "/www/"}
	endings := []string{"", ".bak", ".old", "~", ".zip", ".txt", ".1"}
	path := folders[i%len(folders)] + secrets[i%len(secrets)]
	round := i / (len(folders) * len(secrets))
	if round >= len(endings) {
		path = fmt.Sprint("/site", round/len(endings), path)
	}
	return path + endings[round%len(endings)]
}

// keyRotation gets around a limit for each key by changing the key: the API key, or the address.
func (g *generator) keyRotation() plan {
	p := plan{kind: detect.KeyRotation, length: g.between(10, 40) * minute, rate: g.spread(0.7, 6), even: g.chance(0.6)}
	p.target = g.api + pick(g.dice, "/prices", "/search", "/quote")
	uses := int(g.spread(1, 25)) // requests for each key
	var rotate func(key int, c *Client)
	switch g.IntN(6) {
	case 0:
		p.is("addresses of one IPv6 network")
		network := g.network6(pick(g.dice, 48, 64))
		p.clients = make([]Client, 1)
		addrs := several(maxAttack/uses+1, func() Client { return Client{Addr: g.within(network)} })
		rotate = func(key int, c *Client) { c.Addr = addrs[key%len(addrs)].Addr }
	case 1:
		p.is("addresses for one API key")
		g.fromMany(&p, g.count(60, 400))
		user := g.apiKey()
		rotate = func(key int, c *Client) { c.Addr, c.User = p.clients[key%len(p.clients)].Addr, user }
	default:
		p.is("API keys")
		g.fromOne(&p)
		keys := several(pick(g.dice, g.count(40, 300), maxAttack/uses), g.apiKey)
		rotate = func(key int, c *Client) { c.User = keys[key%len(keys)] }
	}
	agent := pick(g.dice, pick(g.dice, tools...), g.browser())
	p.ask = func(i int, c *Client) Request {
		c.Agent = agent
		rotate(i/uses, c)
		return get(p.target).with(g.term())
	}
	return p
}
