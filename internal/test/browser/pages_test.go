//go:build slow

package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// maxLoad is the most bytes of a first load.
const maxLoad = 150_000

// loaded returns the bytes of the page and all its files, with headers and as if nothing were compressed.
func (b *tab) loaded() int {
	b.t.Helper()
	b.until("the end of all requests", func() bool { return b.traffic().others == 0 })
	plain := eval[int](b, `performance.getEntries().reduce((sum, e) => sum + (e.transferSize ? e.decodedBodySize : 0), 0)`)
	return max(b.traffic().bytes, plain)
}

// wantLight judges a page that was loaded without a cache.
func (b *tab) wantLight(path string) {
	b.t.Helper()
	size := b.loaded()
	took := eval[[2]float64](b, `performance.getEntriesByType("navigation").flatMap((e) => [e.responseEnd - e.requestStart, e.domComplete])`)
	b.t.Logf("%4d kB, answered in %4.0f ms, loaded in %4.0f ms: %.100s", size/1000, took[0], took[1], path)
	// The editor has to hold its domain's whole document, so only the rest of it counts.
	if size -= eval[int](b, `(document.querySelector("[data-test=policy-text]") || {value: ""}).value.length`); size > maxLoad {
		b.t.Errorf("%s: a first load has %d bytes, want at most %d", path, size, maxLoad)
	}
}

func (b *tab) withoutCache() {
	b.t.Helper()
	b.do("Network.setCacheDisabled", object{"cacheDisabled": true})
}

// outline is what a page has to offer: its headings, and the kinds of its marked elements but those of the stream.
const outline = `[...new Set([...document.querySelectorAll("main :is(h1, h2, [data-test]):not(.live *)")]
	.filter((e) => e.checkVisibility()).map((e) => e.dataset.test || e.tagName))].sort()`

// TestEveryPage has auth on, since an admin then sees the most.
func TestEveryPage(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 2, withAuth)
	s.apply(strings.Replace(shop, "2/hour", "2/2h", 1))
	s.subscribe()
	s.deny("alice", 5)
	s.deny(strings.Repeat("long", 60), 1)
	b := s.newTab()
	b.withoutCache()
	b.open("/ui/login")
	b.wantLight("/ui/login")
	b.wantAccessible("/ui/login")
	b.logIn(s.adminKey)
	b.wait(shows(marked("top-key"), "alice"))

	outlines := map[string][]string{}
	paths := b.crawl(func(path string) {
		b.wantLight(path)
		outlines[path] = eval[[]string](b, outline)
		b.wantAccessible(path)
		b.wantNoProblems(path)
	})
	for _, want := range []string{
		"/ui/policies/web-shop/per-", "/ui/keys/one", "/ui/violations", "/ui/security", "/ui/usage", "/ui/cluster", "/ui/access", "/ui/audit",
		"/ui/alerts", "/ui/customers", "/ui/billing",
	} {
		if !slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, want) }) {
			t.Errorf("no link leads to %s", want)
		}
	}
	b.open("/ui/nothing")
	b.wantAccessible("/ui/nothing")
	b.wantNoProblems("/ui/nothing", "404")

	b.do("Emulation.setScriptExecutionDisabled", object{"value": true})
	for _, path := range paths {
		b.open(path)
		got := eval[[]string](b, outline)
		if slices.ContainsFunc(outlines[path], func(part string) bool { return !slices.Contains(got, part) }) {
			t.Errorf("%s without script has %q, want %q", path, got, outlines[path])
		}
		b.want(`[...document.querySelectorAll("button")].every((e) => !e.checkVisibility() || e.form && e.type !== "button")`)
	}
	b.open("/ui/")
	b.want(shows(marked("top-key"), "alice"))
}

func TestACustomerOnAPhone(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	s.subscribe()
	s.deny("alice", 1)
	b := s.newTab()
	b.resize(390)
	for _, path := range []string{"customers", "customers?value=ac", "billing", "violations", "keys", "policies", "alerts", "audit", "cluster", "cost"} {
		b.open("/ui/" + path)
		b.want(`[...document.querySelectorAll("html, main .scroll:not(details *)")].every((e) => e.scrollWidth <= e.clientWidth)`)
	}
	b.open("/ui/customers")
	b.tabTo(marked("search"))
	b.leave(func() { b.write("AC\n") })
	b.want(shows(marked("customer-limit"), "$15.00 of $21.00"))
	b.tabTo(marked("open-override"))
	b.press(enterKey)
	b.run(one(marked("override-until")) + `.valueAsNumber = Date.now() + 3 * 86400e3`)
	b.tabTo(marked("why-override"))
	b.write("a launch")
	b.follow(marked("save-override"))
	b.want(shows(marked("customer-limit"), "$15.00 of $41.00"))
	b.want(shows(marked("customer-limit"), "$26.00"))
	b.run(`document.querySelectorAll("details").forEach((d) => (d.open = true))`)
	b.wantAccessible("a customer with open forms")
	b.wantNoProblems("a customer")
}

// TestEmptyPages judges what a new user sees first.
func TestEmptyPages(t *testing.T) {
	inBrowser(t)
	b := startSite(t, 1).newTab()
	b.open("/ui/")
	for _, path := range eval[[]string](b, `[...document.querySelectorAll("header nav a")].map((a) => a.pathname)`) {
		b.open(path)
		b.wantAccessible(path)
		b.wantNoProblems(path)
	}
}

func TestPagesWithManyPolicies(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	var more strings.Builder
	for i := range 10_000 - 2 {
		fmt.Fprintf(&more, "  - {name: tenant-%d, match: {tenant: t%d}, key: [user], limits: [{algorithm: token_bucket, rate: 10/s}]}\n", i, i)
	}
	s.apply(shop + more.String())
	s.deny("alice", 1)
	b := s.newTab()
	b.withoutCache()
	b.open("/ui/")
	b.wait(shows(marked("top-key"), "alice"))
	b.crawl(b.wantLight)
}

// odd are names of users, each with the text that pages show for it.
var odd = []struct{ name, shown string }{
	{"<script>window.ran=1</script>", "<script>window.ran=1</script>"},
	{`"><img src=x id=made>`, `"><img src=x id=made>`},
	{"=cmd()", "=cmd()"},
	{"a\r\n\nevent: region\ndata: <p id=made>", `a\r\n\nevent: region\ndata: <p id=made>`},
	{"\x1b[31mred&amp;", `\x1b[31mred&amp;`},
}

func TestKeysStayText(t *testing.T) {
	inBrowser(t)
	const untouched = `!window.ran && !document.querySelector("#made, main script, main img")`
	s := startSite(t, 1)
	b := s.newTab()
	for i, path := range []string{"/ui/", "/ui/keys", "/ui/violations", "/ui/usage?by=user"} {
		b.open(path)
		for _, user := range odd { // new names for each page, which only its stream can bring
			s.deny(fmt.Sprint(user.name, i), 1+i)
		}
		for _, user := range odd {
			b.wait(shows("main tr", fmt.Sprint(user.shown, i)))
		}
		b.want(untouched)
		b.do("Emulation.setScriptExecutionDisabled", object{"value": true})
		b.open(path)
		for _, user := range odd {
			b.want(shows("main tr", fmt.Sprint(user.shown, i)))
		}
		b.want(untouched)
		b.do("Emulation.setScriptExecutionDisabled", object{"value": false})
	}
	b.open("/ui/")
	for _, link := range eval[[][2]string](b, `[...document.querySelectorAll("[data-test=top-key] a.key")]
		.map((a) => [a.pathname + a.search, a.querySelector("bdi").textContent])`) {
		b.open(link[0])
		b.want(shows("main", link[1]))
		b.want(untouched)
	}
}
