//go:build slow

package compat

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/frontend/ui"
)

// pagesFile has the routes of the dashboards of all releases, a line each. No line is ever removed.
const pagesFile = "testdata/pages.txt"

// The dashboard has every route that a release had. Its pages take API keys, so programs may call them.
func TestDashboardRoutes(t *testing.T) {
	present := dashboardRoutes()
	for _, route := range releasedRoutes(t) {
		if !slices.Contains(present, route) {
			t.Errorf("the dashboard of a release has the route %q, and this tree does not", route)
		}
	}
}

// dashboardRoutes returns the patterns of this tree's pages, without the names of their parameters. A node cannot be asked
// for them, because the dashboard answers every path and method.
func dashboardRoutes() (routes []string) {
	for pattern := range maps.Keys(ui.CallsByPattern()) {
		routes = append(routes, pathParameter.ReplaceAllString(pattern, "{}"))
	}
	return routes
}

func releasedRoutes(t *testing.T) []string {
	text, err := os.ReadFile(pagesFile)
	must(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// recordDashboardRoutes adds the routes of this tree, which has just been released, to pagesFile.
func recordDashboardRoutes(t *testing.T) {
	routes := slices.Concat(releasedRoutes(t), dashboardRoutes())
	slices.Sort(routes)
	must(t, os.WriteFile(pagesFile, []byte(strings.Join(slices.Compact(routes), "\n")+"\n"), 0o666))
}
