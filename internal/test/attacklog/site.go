package attacklog

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"
)

const origin = "https://shop.example"

// A site is what differs between the shops of two seeds, and between their visitors.
type site struct {
	pages      []string // products and articles, the popular ones first
	categories []string
	assets     []string // those of every page
	cdn        bool     // most assets are served elsewhere, and are not in the log
	api        string   // the start of the paths of the API
	search     string
	login      string
	loginNamed bool // the log has the user name of a failed login
	loginFails int  // the status of a failed login

	browsers  []string
	providers []netip.Prefix // the networks of homes
	carriers  []netip.Prefix // the few networks that all phones share
	peak      float64        // the busiest time of day, in seconds
	swing     float64        // how far the day curve leaves its mean, below 1
	userForm  string
}

var words = strings.Fields(`lamp chair kettle tent boots jacket table mirror blanket speaker cable pan knife desk shelf
	rug clock vase helmet gloves bottle basket pillow towel drill ladder candle camera scarf bench`)

var qualities = strings.Fields("red blue green black white oak steel linen small large classic light compact outdoor")

// tools are the user agents of HTTP libraries. Attackers and ordinary API clients use the same ones.
var tools = []string{
	"python-requests/2.32.3", "Go-http-client/1.1", "curl/8.5.0", "axios/1.7.9", "okhttp/4.12.0", "Java/17.0.9",
	"Python/3.12 aiohttp/3.10.5", "node-fetch/1.0", "GuzzleHttp/7", "Apache-HttpClient/4.5.14 (Java/11.0.22)",
}

func newSite(d dice) site {
	s := site{
		cdn:        d.chance(0.2),
		api:        pick(d, "/api/v1", "/api", "/v2", "/rest"),
		search:     pick(d, "/search", "/find", "/catalog/results"),
		login:      pick(d, "/login", "/login", "/account/login", "/signin", "/auth/session", "/users/sign_in"),
		loginNamed: d.chance(0.75),
		loginFails: pick(d, 401, 401, 401, 401, 403, 200),
		browsers:   several(d.count(40, 150), d.browserAgent),
		providers:  several(d.count(150, 600), func() netip.Prefix { return d.network(16) }),
		carriers:   several(d.count(4, 12), func() netip.Prefix { return d.network(23) }),
		peak:       d.between(0, day),
		swing:      d.between(0.3, 0.8),
		userForm:   pick(d, "u%d", "user%d", "c%d@mail.example"),
	}
	for i := 2; i < len(s.providers); i += 7 {
		s.providers[i] = d.network6(32)
	}
	products, articles := pick(d, "/product/", "/p/", "/shop/item/"), pick(d, "/blog/", "/guides/")
	numbered := d.chance(0.5)
	for _, id := range d.Perm(d.count(2000, 12_000)) {
		page := fmt.Sprintf("%s%s-%s-%d", products, pick(d, qualities...), pick(d, words...), 1000+id)
		if d.chance(0.1) {
			page = articles + strings.TrimPrefix(page, products)
		} else if numbered {
			page = fmt.Sprint(products, 1000+id)
		}
		s.pages = append(s.pages, page)
	}
	for _, word := range words {
		s.categories = append(s.categories, "/category/"+word)
	}
	s.assets = []string{"/favicon.ico", "/static/app.css", "/static/app.js", "/static/logo.svg"}
	for i := range d.count(1, 9) {
		s.assets = append(s.assets, fmt.Sprintf("/static/part%d.%s", i, pick(d, "js", "css", "woff2", "png")))
	}
	return s
}

func isAsset(p string) bool {
	return slices.Contains([]string{".css", ".js", ".png", ".jpg", ".jpeg", ".gif", ".svg", ".ico", ".woff2", ".ttf"},
		path.Ext(p))
}

func (d dice) browserAgent() string {
	const webkit = "AppleWebKit/537.36 (KHTML, like Gecko)"
	v := 144 - d.rank(25)
	system := pick(d, "Windows NT 10.0; Win64; x64", "Windows NT 10.0; Win64; x64", "Macintosh; Intel Mac OS X 10_15_7",
		"X11; Linux x86_64")
	switch d.IntN(7) {
	case 0:
		return fmt.Sprintf("Mozilla/5.0 (%s; rv:%d.0) Gecko/20100101 Firefox/%[2]d.0", system, v)
	case 1, 2:
		return fmt.Sprintf("Mozilla/5.0 (iPhone; CPU iPhone OS %d_%d like Mac OS X) AppleWebKit/605.1.15 "+
			"(KHTML, like Gecko) Version/%[1]d.%[2]d Mobile/15E148 Safari/604.1", d.count(16, 18), d.IntN(7))
	case 3:
		return fmt.Sprintf("Mozilla/5.0 (Linux; Android 10; K) %s Chrome/%d.0.0.0 Mobile Safari/537.36", webkit, v)
	case 4:
		return fmt.Sprintf("Mozilla/5.0 (%s) %s Chrome/%d.0.0.0 Safari/537.36 Edg/%[3]d.0.0.0", system, webkit, v)
	}
	return fmt.Sprintf("Mozilla/5.0 (%s) %s Chrome/%d.0.0.0 Safari/537.36", system, webkit, v)
}

// network returns a public IPv4 network.
func (d dice) network(bits int) netip.Prefix {
	first := pick(d, d.count(23, 99), d.count(101, 126), d.count(173, 191), d.count(199, 222))
	return netip.PrefixFrom(d.within(netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(first)}), 8)), bits).Masked()
}

// network6 returns a public IPv6 network.
func (d dice) network6(bits int) netip.Prefix {
	registry := netip.MustParsePrefix(pick(d, "2a00::/14", "2600::/13", "2400::/13", "2800::/13"))
	return netip.PrefixFrom(d.within(registry), bits).Masked()
}

// within returns an address of a network.
func (d dice) within(network netip.Prefix) netip.Addr {
	b := network.Addr().AsSlice()
	for i := network.Bits() / 8; i < len(b); i++ {
		b[i] |= byte(d.count(1, 254)) & (0xff >> max(0, network.Bits()-8*i))
	}
	addr, _ := netip.AddrFromSlice(b)
	return addr
}

// server returns an address outside the networks of homes and phones, as a rule.
func (d dice) server() netip.Addr { return d.within(d.network(24)) }

func (g *generator) home() netip.Addr  { return g.within(popular(g.dice, g.providers)) }
func (g *generator) phone() netip.Addr { return g.within(popular(g.dice, g.carriers)) }
func (g *generator) browser() string   { return popular(g.dice, g.browsers) }
func (g *generator) account() string   { return fmt.Sprintf(g.userForm, g.count(10_000, 999_999)) }
func (g *generator) apiKey() string    { return fmt.Sprintf("key-%08x", g.Uint32()) }
func (g *generator) term() string {
	return "q=" + pick(g.dice, qualities...) + "+" + popular(g.dice, words)
}
func get(path string) Request             { return Request{Method: "GET", Path: path, Status: 200} }
func post(path string, code int) Request  { return Request{Method: "POST", Path: path, Status: code} }
func (r Request) with(q string) Request   { r.Query = q; return r }
func (r Request) gets(status int) Request { r.Status = status; return r }
func (r Request) from(url string) Request { r.Referer = url; return r }
