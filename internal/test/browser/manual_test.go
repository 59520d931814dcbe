//go:build slow

package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
)

// followAll fetches all that the manual leads to, and then sets window.followed.
const followAll = `(async () => {
	const root = location.href.split("/manual/")[0] + "/", pages = new Map(), broken = [], links = new Set([location.href]);
	for (const link of links) {
		const [address, anchor] = link.split("#");
		if (!pages.has(address)) {
			const response = await fetch(address), text = await response.text();
			const isPage = address.startsWith(root + "manual/") && response.headers.get("Content-Type").startsWith("text/html");
			const page = new DOMParser().parseFromString(isPage ? text : "", "text/html");
			pages.set(address, page);
			if (!response.ok) broken.push(address);
			for (const e of page.querySelectorAll("[href], [src]")) {
				const to = new URL(e.getAttribute("href") ?? e.getAttribute("src"), address);
				if (to.origin === location.origin) links.add(to.href);
				else if (e.tagName !== "A") broken.push(to.href);
			}
		}
		if (anchor && !pages.get(address).getElementById(decodeURIComponent(anchor))) broken.push(link);
	}
	window.followed = {pages: pages.size, broken};
})()`

func TestManualBelowASubPath(t *testing.T) {
	inBrowser(t)
	s := startSite(t, 1)
	proxy := httptest.NewServer(http.StripPrefix("/weir", &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.SetURL(&url.URL{Scheme: "http", Host: s.node.Addresses().HTTP})
		r.Out.Header.Set("X-Forwarded-Prefix", "/weir")
	}}))
	t.Cleanup(proxy.Close)
	b := newTab(t, proxy.URL)
	b.open("/weir/ui/alerts")
	b.leave(func() { b.run(one(`main a[href*="runbooks.md#"]`) + ".click()") })
	b.want(shows("h2:target", "Weir"))

	for _, page := range []string{"search?q=%3Cb%3E+Stripe", "deploy/examples/nginx/site.conf", "docs/fleets.md", "docs/README.md"} {
		b.open("/weir/ui/manual/" + page)
		b.wantAccessible(page)
		b.wantNoProblems(page)
	}
	b.run("void " + followAll)
	b.wait("window.followed !== undefined")
	if pages, broken := eval[int](b, "followed.pages"), eval[[]string](b, "followed.broken"); pages < 100 || len(broken) > 0 {
		t.Errorf("the manual leads to %d files, and has the broken links %q", pages, broken)
	}
}
