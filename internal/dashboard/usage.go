package dashboard

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/api/watchapi"
	"github.com/weir-io/weir/internal/attribute/reserved"
	"github.com/weir-io/weir/internal/dashboard/chart"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func usagePages() []*page {
	const call = "GET /v1/usage"
	return []*page{
		{pattern: "GET /ui/usage", title: "Usage", section: "Usage", call: call, template: "usage", windows: upToAWeek, load: loadUsage},
		{pattern: "GET /ui/usage.csv", title: "Usage", section: "Usage", call: call, windows: upToAWeek, load: exportUsage},
	}
}

// usageTitles name what usage is commonly counted by.
var usageTitles = map[string]string{
	"client": "Clients", "user": "Users", "client_ip": "Addresses", "path": "Endpoints", "method": "Methods", "user_agent": "User agents",
	reserved.Country: "Countries", reserved.ASN: "Networks", "domain": "Domains", "policy": "Policies", "hour": "Hours",
}

type usageView struct {
	suggestions
	By     string // "" for the overview
	Tabs   []usageTab
	Hours  *chart.Chart
	Tables []*usageTable
	More   string

	clients []*directory.Clients // of the domains that are shown
}

type usageTab struct{ By, Title string }

func usageTabOf(by string) usageTab { return usageTab{by, cmp.Or(usageTitles[by], by)} }

// A usageTable is usage by one thing.
type usageTable struct {
	usageTab
	*weirv1.GetUsageResponse
	Window    watch.Window
	Attribute bool // the counts are estimates
	Watched   bool
	NeedsGeo  bool
}

// Exact reports whether the counts are those of all checks.
func (t *usageTable) Exact() bool { return !t.Attribute && render.Complete(t.GetUsageResponse) }

// Most returns the checks of the busiest row.
func (t *usageTable) Most() (most uint64) {
	for _, r := range t.GetRows() {
		most = max(most, r.GetChecks())
	}
	return most
}

// usageTableOf returns a table without rows. Attributes are kept for a day, and hours are shown for at least one.
func usageTableOf(q *request, by string) *usageTable {
	watched := q.cfg.Watch.Attributes()
	if !slices.Contains(watched, by) && reserved.OfPlace("geo."+by) {
		by = "geo." + by
	}
	t := &usageTable{usageTab: usageTabOf(by), Window: q.Window, Attribute: by != "domain" && by != "policy" && by != "hour"}
	t.Watched = !t.Attribute || slices.Contains(watched, by)
	t.NeedsGeo = reserved.OfPlace(by) && q.cfg.Limiter.Facts().Geography == nil
	if t.Attribute && q.Window == watch.Week || by == "hour" && q.Window != watch.Week {
		t.Window = watch.Day
	}
	return t
}

// ask returns a function that fills the table.
func (t *usageTable) ask(ctx context.Context, q *request, limit uint32) func() error {
	if t.By == "hour" {
		limit = 0
	}
	in := &weirv1.GetUsageRequest{By: t.By, Window: t.Window.Name, Domain: q.Query.Get("domain"), Limit: limit}
	return into(ctx, &t.GetUsageResponse, q.cfg.Watch.GetUsage, in)
}

func loadUsage(ctx context.Context, q *request) (any, error) {
	keys, err := newKeyCollector(ctx, q, q.Query.Get("domain"))
	if err != nil {
		return nil, err
	}
	v := &usageView{suggestions: suggest(ctx, q), Tabs: []usageTab{{"", "Overview"}}}
	for _, domain := range keys.domains(func(p *policy.CompiledPolicy) bool { return q.cfg.Records().HasClients(p.Domain) }) {
		v.clients = append(v.clients, q.clients(domain))
	}
	for _, by := range slices.Concat(q.cfg.Watch.Attributes(), []string{"domain", "policy", "hour"}) {
		v.Tabs = append(v.Tabs, usageTabOf(by))
	}
	if by := q.Query.Get("by"); by == "" {
		v.overview(ctx, q)
	} else if err := v.one(ctx, q, by); err != nil {
		return nil, err
	}
	lookedAt := 1.0
	for _, t := range v.Tables {
		lookedAt = min(lookedAt, cmp.Or(t.GetLookedAt(), 1))
	}
	sampled(q, lookedAt)
	return v, nil
}

// overview shows checks over time, clients, endpoints and countries. Clients go by three attributes, of which those are shown
// that checks have.
func (v *usageView) overview(ctx context.Context, q *request) {
	var stats *weirv1.GetStatsResponse
	in := &weirv1.GetStatsRequest{Window: q.Window.Name, Domain: q.Query.Get("domain"), Limit: 1}
	questions := []func() error{into(ctx, &stats, q.cfg.Watch.GetStats, in)}
	var tables []*usageTable
	for _, by := range []string{"client", "user", "client_ip", "path", reserved.Country} {
		t := usageTableOf(q, by)
		if tables = append(tables, t); t.Watched {
			questions = append(questions, t.ask(ctx, q, overviewRows))
		}
	}
	q.together(questions...)
	if !q.Unwatched() {
		v.Hours = rateChart(stats, q.Now())
	}
	v.Tables = slices.DeleteFunc(slices.Clone(tables[:3]), func(t *usageTable) bool { return len(t.GetRows()) == 0 })
	if len(v.Tables) == 0 {
		v.Tables = append(v.Tables, tables[0])
	}
	v.Tables = append(v.Tables, tables[3:]...)
}

func (v *usageView) one(ctx context.Context, q *request, by string) error {
	limit, err := ranks(q)
	if err != nil {
		return err
	}
	t := usageTableOf(q, by)
	q.Window = t.Window
	if t.Watched || !t.NeedsGeo {
		if err := t.ask(ctx, q, limit)(); err != nil {
			return err
		}
	}
	if v.By, v.Tables = t.By, []*usageTable{t}; t.By == "hour" {
		v.Hours = hourChart(t, q.Now())
		slices.Reverse(t.GetRows())
	} else {
		v.More = moreRanks(q, len(t.GetRows()), limit)
	}
	return nil
}

// hourChart shows the hours of a table's window up to the present one.
func hourChart(t *usageTable, now time.Time) *chart.Chart {
	start, n := now.Truncate(time.Hour).Add(-t.Window.Length+time.Hour), int(t.Window.Length/time.Hour)
	checks := chart.Series{Name: "Checks", Class: "allowed", Filled: true, Values: make([]float64, n)}
	denied := chart.Series{Name: "Denied", Class: "denied", Filled: true, Values: make([]float64, n)}
	for _, r := range t.GetRows() {
		at, err := time.Parse(time.RFC3339, r.GetValue())
		if i := int(at.Sub(start) / time.Hour); err == nil && i >= 0 && i < n {
			checks.Values[i], denied.Values[i] = float64(r.GetChecks()), float64(r.GetDenied())
		}
	}
	return chart.New(chart.Spec{
		Title: "Checks per hour, last " + t.Window.Name, Start: start, Step: time.Hour, Format: chart.Short, Series: []chart.Series{checks, denied},
	})
}

// RowAddress returns the address of the page that says more of a row, "" if there is none.
func (t *usageTable) RowAddress(value, domain string) string {
	window := t.Window.Name
	if t.Window == watch.Week {
		window = watch.Day.Name // keys are kept for no longer
	}
	switch t.By {
	case "hour":
		return ""
	case "domain":
		return address(Path+"keys", url.Values{}, []string{"domain", value, "window", window})
	case "policy":
		domain, name, _ := strings.Cut(value, "/")
		return address(Path+"keys", url.Values{}, []string{"domain", domain, "policy", name, "window", window})
	}
	return address(Path+"violations", url.Values{}, []string{"domain", domain, "attribute", t.By + ":" + value, "window", window})
}

// Customer returns the name of the customer whose id is a value of an attribute, unless domains differ about it.
func (v *usageView) Customer(by, value string) (name string) {
	for _, clients := range v.clients {
		switch own := clients.NameIn(map[string]string{by: value}, nil); {
		case name == "":
			name = own
		case own != "" && own != name:
			return ""
		}
	}
	return name
}

// exportUsage answers with the rows of a table as CSV, as many as the service gives.
func exportUsage(ctx context.Context, q *request) (any, error) {
	t := usageTableOf(q, cmp.Or(q.Query.Get("by"), "domain"))
	if err := t.ask(ctx, q, mostRanks)(); err != nil {
		return nil, err
	}
	watchapi.WriteCSV(q.w, t.GetUsageResponse)
	return nil, nil
}
