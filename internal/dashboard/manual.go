package dashboard

import (
	"bytes"
	"cmp"
	_ "embed"
	"html/template"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/manual"
)

// ManualPath is where the pages of the manual begin.
const ManualPath = Path + "manual/"

// maxManualDepth bounds the folders that a relative link climbs. No page lies so deep.
const maxManualDepth = 8

//go:embed manual.html
var manualText string

var manualTemplate = sync.OnceValue(func() *template.Template { return template.Must(template.New("").Parse(manualText)) })

// rawTypes are those of the manual's files that are no pages.
var rawTypes = map[string]string{".png": "image/png", ".svg": "image/svg+xml"}

// A manualView is a page of the manual, or the results of a search. All its links are relative.
type manualView struct {
	manual.Page
	Name, Root, Version string
	Groups              []manual.Group
	InDashboard         bool
	Query, Problem      string
	// Unknown has the words of the query that are on no page. Results are those of its other words.
	Unknown string
	Results []manual.Result
}

// MaxQuery returns the most bytes of a query.
func (manualView) MaxQuery() int { return manual.MaxQuery }

// MaxResults returns the most results of a search.
func (manualView) MaxResults() int { return manual.MaxResults }

// runbook returns the address of this node's copy of a runbook.
func runbook(publicURL string) string { return ManualPath + manual.PageOf(publicURL) }

// Manual returns a handler that serves the manual without a node.
func Manual(m *manual.Manual) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+staticPath+"{file}", serveStatic)
	mux.HandleFunc("GET "+ManualPath+"{name...}", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Security-Policy", contentPolicy)
		serveManual(w, r, m, false)
	})
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { redirectRelative(w, "."+ManualPath) })
	return mux
}

// manualHandler serves the manual in the dashboard. Without files, it redirects to the same page on the web.
func manualHandler(files fs.FS) http.HandlerFunc {
	if files == nil {
		return func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, manual.PublicURL+cmp.Or(r.PathValue("name"), manual.Home), http.StatusSeeOther)
		}
	}
	m := manual.New(files)
	return func(w http.ResponseWriter, r *http.Request) { serveManual(w, r, m, true) }
}

// redirectRelative keeps the address relative, unlike [http.Redirect], so that it also holds behind a reverse proxy.
func redirectRelative(w http.ResponseWriter, address string) {
	w.Header().Set("Location", address)
	w.WriteHeader(http.StatusSeeOther)
}

func serveManual(w http.ResponseWriter, r *http.Request, m *manual.Manual, inDashboard bool) {
	name := r.PathValue("name")
	if name == "" {
		redirectRelative(w, manual.Home)
		return
	}
	root := "./" + strings.Repeat("../", min(strings.Count(name, "/"), maxManualDepth))
	if content, found := m.File(name); found && rawTypes[path.Ext(name)] != "" {
		w.Header().Set("Content-Type", rawTypes[path.Ext(name)])
		w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'") // plots have their own styles
		_, _ = w.Write(content)                                                                    // an error means that the browser has disconnected
		return
	}
	v := manualView{Name: name, Root: root, Version: staticVersion(), Groups: m.Groups(), InDashboard: inDashboard}
	page, found := m.Open(strings.TrimSuffix(name, "/"))
	status, query := http.StatusOK, r.URL.Query().Get("q")
	switch {
	case found:
		v.Page = page
	case name != "search":
		status, v.Title, v.Problem = http.StatusNotFound, "No such page", "The manual has no page at this address. Try the search."
	case len(query) > manual.MaxQuery:
		status, v.Title, v.Problem = http.StatusBadRequest, "Search", "The query is too long. Search for a few words."
	default:
		known, unknown := m.SplitKnown(query)
		v.Title, v.Query, v.Unknown, v.Results = "Search", query, unknown, m.Search(known)
	}
	var html bytes.Buffer
	if err := manualTemplate().Execute(&html, v); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = html.WriteTo(w) // an error means that the browser has disconnected
}
