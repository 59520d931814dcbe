//go:build slow

package browser

import (
	"cmp"
	_ "embed"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
)

//go:embed testdata/wcag.js
var wcagRules string

// judge returns the findings of some rules of wcag.js, or of all.
func (b *tab) judge(when, rules string) []string {
	b.t.Helper()
	findings := eval[[]string](b, strings.TrimSuffix(wcagRules, ";\n")+"("+rules+")")
	for i := range findings {
		findings[i] += " (" + when + ")"
	}
	return findings
}

// named are the roles that need a name (1.1.1, 2.4.4, 4.1.2).
var named = []string{
	"link", "button", "DisclosureTriangle", "textbox", "searchbox", "spinbutton", "combobox", "listbox", "checkbox", "radio",
	"slider", "meter", "progressbar", "image", "heading", "region",
}

// unnamed returns findings for what a screen reader could not name.
func (b *tab) unnamed() (findings []string) {
	b.t.Helper()
	var tree struct {
		Nodes []struct {
			Ignored          bool
			Role, Name       struct{ Value string }
			BackendDOMNodeID int
		}
	}
	b.must(shared.call(b.session, "Accessibility.getFullAXTree", nil, &tree))
	for _, n := range tree.Nodes {
		if !n.Ignored && slices.Contains(named, n.Role.Value) && strings.TrimSpace(n.Name.Value) == "" {
			var element struct{ OuterHTML string }
			// An update may have removed the element, and then the finding has its role alone.
			_ = shared.call(b.session, "DOM.getOuterHTML", object{"backendNodeId": n.BackendDOMNodeID}, &element)
			findings = append(findings, fmt.Sprintf("names: a %s has none: %.140s", n.Role.Value, element.OuterHTML))
		}
	}
	return findings
}

func (b *tab) scheme(name string) {
	b.t.Helper()
	b.do("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": name}}})
}

// findings judges the page in light and wide, and what depends on colour or width again in dark and narrow.
func (b *tab) findings() []string {
	b.t.Helper()
	b.scheme("light")
	findings := append(b.judge("light", ""), b.unnamed()...)
	b.scheme("dark")
	findings = append(findings, b.judge("dark", `"contrast", "edges"`)...)
	b.resize(narrow)
	defer b.resize(wide)
	return append(findings, b.judge("dark, 320 px", `"focus", "targets", "reflow"`)...)
}

func (b *tab) wantAccessible(where string) {
	b.t.Helper()
	for _, finding := range b.findings() {
		b.t.Errorf("%s: %s", where, finding)
	}
}

// echo serves the parameter html as a page.
func echo(t *testing.T) *httptest.Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write([]byte(r.FormValue("html"))) // the tab notices a failure
	}))
	t.Cleanup(server.Close)
	return server
}

// goodPage passes every rule.
const goodPage = `<!doctype html><html lang="en"><title>Good</title><style>:focus-visible {outline: 2px solid #00f}</style>
<main><h1>Good</h1><p>A <a href="/">link</a>.</p><p><label>Name <input></label></p></main>`

func TestEachRuleCanFail(t *testing.T) {
	inBrowser(t)
	b := newTab(t, echo(t).URL)
	const tiny = `<button style="width:12px;height:12px;padding:0" aria-label="x"></button>`
	for _, bad := range []struct{ rule, without, with string }{
		{rule: ""},
		{rule: "", with: `<p style="color:#767676">4.54 to 1</p><p style="color:#949494;font-size:24px">3.03 to 1</p>` + tiny},
		{rule: "contrast", with: `<p style="color:#777">4.48 to 1</p>`},
		{rule: "contrast", with: `<div style="opacity:.4"><p>faint</p></div>`},
		{rule: "contrast", with: `<details><summary>More</summary><p style="background:color-mix(in srgb, #000 80%, transparent)">x</p></details>`},
		{rule: "contrast", with: `<style>@media (prefers-color-scheme: dark) {main {background: #111}}</style>`},
		{rule: "contrast", with: `<style>::placeholder {color: #ccc}</style><input aria-label="x" placeholder="x">`},
		{rule: "edges", with: `<input aria-label="x" style="border:1px solid #ddd">`},
		{rule: "edges", with: `<svg role="img" aria-label="x"><path class="line" stroke="#eee" d="M0 0H9"/></svg>`},
		{rule: "links", with: `<p>A <a href="/" style="text-decoration:none">link</a></p>`},
		{rule: "document", without: ` lang="en"`},
		{rule: "document", without: `<title>Good</title>`},
		{rule: "headings", with: `<h1>Second</h1>`},
		{rule: "headings", with: `<h3>Third</h3>`},
		{rule: "landmarks", with: `<main></main>`},
		{rule: "landmarks", with: `<nav>a</nav><nav>b</nav>`},
		{rule: "landmarks", with: `</main><p>outside</p>`},
		{rule: "ids", with: `<p id="a"></p><p id="a"></p>`},
		{rule: "ids", with: `<p aria-describedby="a"></p>`},
		{rule: "tables", with: `<table><tr><td>1</table>`},
		{rule: "tables", with: `<table><tr><th scope="col"><tr><td>1</table>`},
		{rule: "charts", with: `<section><svg role="img" aria-label="x" width="9"></svg></section>`},
		{rule: "focus", with: `<button style="outline:none">x</button>`},
		{rule: "focus", with: `<button tabindex="-1">x</button>`},
		{rule: "focus", with: `<div style="position:fixed;inset:0;background:#fff"></div>`},
		{rule: "targets", with: tiny + tiny},
		{rule: "reflow", with: `<p style="width:330px">wide</p>`},
		{rule: "names", with: `<button></button>`},
		{rule: "names", with: `<input>`},
		{rule: "names", with: `<a href="/"><span aria-hidden="true">x</span></a>`},
		{rule: "names", with: `<img src="data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg'/>" width="30" height="30">`},
	} {
		page := strings.Replace(goodPage, cmp.Or(bad.without, "</main>"), bad.with, 1)
		b.open("/?html=" + url.QueryEscape(page))
		findings := b.findings()
		found := slices.ContainsFunc(findings, func(f string) bool { return strings.HasPrefix(f, bad.rule) })
		if found != (bad.rule != "") {
			t.Errorf("with %q and without %q: findings %q, want those of the rule %q", bad.with, bad.without, findings, bad.rule)
		}
	}
}

func TestEachProblemIsNoticed(t *testing.T) {
	inBrowser(t)
	other := echo(t)
	b := newTab(t, echo(t).URL)
	for page, want := range map[string]string{
		`<script>console.error("x")</script>`: "console: ",
		`<script>missing()</script>`:          "exception: ",
		`<img src="` + other.URL + `/">`:      "request beyond the node: ",
		`<meta http-equiv="Content-Security-Policy" content="style-src 'none'"><p style="color:red">`: "Content Security Policy",
	} {
		b.open("/?html=" + url.QueryEscape(page))
		b.until("the problem "+want, func() bool { return strings.Contains(strings.Join(b.takeProblems(), "\n"), want) })
	}
	b.open("/?html=" + strings.Repeat("x", maxLoad))
	if got := b.loaded(); got <= maxLoad {
		t.Errorf("a page of %d bytes and its headers count as %d", maxLoad, got)
	}
}
