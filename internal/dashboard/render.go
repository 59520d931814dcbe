package dashboard

import (
	"bytes"
	"embed"
	"html/template"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/watch"
)

//go:embed templates
var templateFiles embed.FS

// livePrefix begins the names of live regions. Such a template is one element whose id is its name.
const livePrefix = "live-"

// A parsed is the templates of one page.
type parsed struct {
	*template.Template
	regions []string // the live ones of the page itself
}

// parsedPages holds a *parsed by name. A page is parsed at its first visit.
var parsedPages sync.Map

func templatesOf(name string) *parsed {
	if p, ok := parsedPages.Load(name); ok {
		return p.(*parsed)
	}
	t := template.New("layout.html").Funcs(functions)
	p := &parsed{Template: template.Must(t.ParseFS(templateFiles, "templates/layout.html", "templates/parts*.html", "templates/"+name+".html"))}
	for _, t := range p.Templates() {
		if strings.HasPrefix(t.Name(), livePrefix) && t.Name() != noticesRegion {
			p.regions = append(p.regions, t.Name())
		}
	}
	slices.Sort(p.regions)
	parsedPages.Store(name, p)
	return p
}

// noticesRegion is the live region that every page has.
const noticesRegion = livePrefix + "notices"

// A view is what a template shows.
type view struct {
	*request
	D       any  // the page's own data
	Streams bool // the page has live regions
}

// An entry is one link of the navigation.
type entry struct {
	Name, Icon, Address string
	Current             bool
}

// Navigation returns the sections that the caller may open.
func (v view) Navigation() (entries []entry) {
	for _, s := range sections {
		at := slices.IndexFunc(v.pages, func(p *page) bool { return p.section == s.name })
		if at >= 0 && v.May(v.pages[at].call) {
			path := strings.TrimSuffix(strings.TrimPrefix(v.pages[at].pattern, "GET "), "{$}")
			entries = append(entries, entry{s.name, s.icon, v.Link(path), s.name == v.page.section})
		}
	}
	return entries
}

// Windows returns those that the page offers.
func (v view) Windows() []watch.Window { return v.page.windows }

// Node returns the id of the node that serves the page.
func (v view) Node() string { return v.cfg.NodeID }

// Version returns that node's version.
func (v view) Version() string { return v.cfg.Version }

// render answers with a page.
func (d *Dashboard) render(q *request, name string, data any) {
	t := templatesOf(name)
	var b bytes.Buffer
	if err := t.Execute(&b, view{q, data, len(t.regions) > 0 && q.r.Method != http.MethodPost}); err != nil {
		d.cfg.Logger.Error("a page of the dashboard cannot be rendered", "page", name, "err", err, condition.Repeats)
		http.Error(q.w, "the page cannot be rendered: the node's log says why", http.StatusInternalServerError)
		return
	}
	q.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	q.w.WriteHeader(q.Status)
	_, _ = q.w.Write(q.relink(q.addTokens(b.Bytes()))) // an error means that the browser has disconnected
}

var errNoPage = &limiter.Error{Code: limiter.NotFound, Message: "there is no such page"}

// fail answers with the page of an error.
func (d *Dashboard) fail(q *request, err error) {
	e := errorOf(err)
	q.Status = problem.HTTPStatus(e)
	q.Title, q.page = http.StatusText(q.Status), &page{section: q.page.section}
	d.render(q, "error", sentence(e.Error()))
}
