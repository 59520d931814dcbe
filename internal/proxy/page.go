package proxy

import (
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"strings"
)

// pageFormat takes the title twice, and then the sentences. It loads nothing, since those requests might be denied too.
const pageFormat = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>%s</title>
<style>body{font:1.1rem/1.5 system-ui,sans-serif;max-width:34rem;margin:15vh auto;padding:0 1.25rem;overflow-wrap:break-word}h1{font-size:1.6rem}</style>
<h1>%s</h1>
%s</html>
`

// isNavigation reports whether a browser will show the response as a page. Browsers send Sec-Fetch-Mode only to HTTPS and
// localhost, and a service worker may change it. Accept alone is not enough, because Java's HttpURLConnection asks for HTML too.
func isNavigation(r *http.Request) bool {
	if !strings.HasPrefix(r.Header.Get("Accept"), "text/html") {
		return false
	}
	return r.Header.Get("Sec-Fetch-Mode") == "navigate" || r.Header.Get("Upgrade-Insecure-Requests") == "1"
}

// asPage returns a problem document as a page for people, and sets the page's fields. It leaves any other body as it is.
func (a ownAnswer) asPage(header http.Header) ownAnswer {
	var problem struct{ Title, Detail string }
	if json.Unmarshal(a.body, &problem) != nil || problem.Detail == "" {
		return a
	}
	title := problem.Title
	if text := http.StatusText(a.status); text != "" && a.status != http.StatusTooManyRequests { // a policy may choose the status
		title = text[:1] + strings.ToLower(text[1:])
	}
	var sentences strings.Builder
	for _, sentence := range strings.SplitN(problem.Detail, ": ", 2) {
		if sentence != "" {
			sentences.WriteString("<p>" + html.EscapeString(strings.ToUpper(sentence[:1])+sentence[1:]) + ".</p>\n")
		}
	}
	header.Set("Content-Type", "text/html; charset=utf-8")
	header.Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
	header.Set("Cache-Control", "no-store") // a cache must not give the page to a program
	title = html.EscapeString(title)
	a.body = fmt.Appendf(nil, pageFormat, title, title, sentences.String())
	return a
}
