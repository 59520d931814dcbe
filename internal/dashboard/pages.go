package dashboard

import (
	"context"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/watch"
)

// A page is one address of the dashboard.
type page struct {
	pattern  string // as [http.ServeMux] takes it, with a method
	title    string
	section  string         // the entry of the navigation that it belongs to
	call     string         // the API call whose rule admits it, as package access names it
	template string         // its file in templates, without .html
	windows  []watch.Window // that it offers; none = it has no window
	maxForm  int64          // bytes of its posted form; 0 = maxSmallForm
	// load returns what the template shows as .D, or nil if it has answered the request itself. After a change, it returns
	// what [request.finish] does.
	load func(ctx context.Context, q *request) (any, error)
}

// loadTime bounds one load of a page.
const loadTime = 15 * time.Second

// The windows of pages.
var (
	upToADay  = []watch.Window{watch.Minute, watch.TenMinutes, watch.Hour, watch.Day}
	upToAWeek = append(slices.Clone(upToADay), watch.Week)
)

// sections are the entries of the navigation. Each links to the first page of its section. Its icon is a path
// in a square of 24.
var sections = []struct{ name, icon string }{
	{"Overview", "M3 12h4l3-8 4 16 3-8h4"},
	{"Policies", "M4 6h9m4 0h3M4 12h3m4 0h9M4 18h11m4 0h1M15 4v4M9 10v4m8 2v4"},
	{"Customers", "M17 10.5a6.5 6.5 0 1 1-13 0 6.5 6.5 0 0 1 13 0M15.5 15.5L21 21"},
	{"Keys", "M12 12a4 4 0 1 0-8 0 4 4 0 0 0 8 0h9v4m-4-4v3"},
	{"Violations", "M5.6 5.6l12.8 12.8M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0"},
	{"Security", "M12 3l8 3v6c0 4-3 7.5-8 9-5-1.5-8-5-8-9V6z"},
	{"Usage", "M5 20v-7m7 7V4m7 16V9"},
	{"Billing", "M6 3h12v18l-3-2-3 2-3-2-3 2zm3 5h6m-6 4h6"},
	{"Cluster", "M4 4h16v6H4zm0 10h16v6H4zm4-7h.01M8 17h.01"},
	{"Alerts", "M6 17v-6a6 6 0 0 1 12 0v6l2 1H4zm4 4h4"},
	{"Cost", "M3 6h18v12H3zm11 6a2 2 0 1 1-4 0 2 2 0 0 1 4 0M6.5 12h.01m10.99 0h.01"},
	{"Access", "M16 8a4 4 0 1 1-8 0 4 4 0 0 1 8 0M5 20a7 5 0 0 1 14 0"},
	{"Audit", "M6 3h9l4 4v14H6zm4 9h5m-5 4h5"},
}

func allPages() []*page {
	return slices.Concat(
		overviewPages(),
		policyPages(),
		clusterPages(),
		accessPages(),
		auditPages(),
		customerPages(),
		keyPages(),
		violationPages(),
		securityPages(),
		usagePages(),
		billingPages(),
		alertPages(),
		costPages(),
	)
}

// CallsByPattern returns the API call whose role each page needs, by the page's pattern.
func CallsByPattern() map[string]string {
	calls := map[string]string{}
	for _, p := range allPages() {
		calls[p.pattern] = p.call
	}
	return calls
}
