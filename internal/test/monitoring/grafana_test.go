package monitoring

import (
	"encoding/json"
	"fmt"
	"image"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

type datasource struct{ Type, UID string }

// A dashboard is what the tests read of a file in ../grafana/dashboards.
type dashboard struct {
	file       string
	UID, Title string
	Templating struct {
		List []struct {
			Name, Type, Query string
			Datasource        datasource
		}
	}
	Panels []struct {
		ID                 int
		Title, Description string
		GridPos            struct{ X, Y, W, H int }
		Datasource         datasource
		Targets            []struct{ Expr, LegendFormat string }
	}
}

func dashboards(t *testing.T) (all []dashboard) {
	t.Helper()
	for _, file := range glob(t, "../grafana/dashboards/*.json") {
		d := dashboard{file: filepath.Base(file)}
		if err := json.Unmarshal([]byte(read(t, file)), &d); err != nil || len(d.Panels) == 0 {
			t.Fatalf("%s has %d panels: %v", file, len(d.Panels), err)
		}
		all = append(all, d)
	}
	return all
}

// queries returns the PromQL of panels and variables. A variable's label_values is given as an aggregation.
func (d *dashboard) queries() (all []string) {
	for _, v := range d.Templating.List {
		if inner, ok := strings.CutPrefix(v.Query, "label_values("); ok {
			series, label, _ := strings.CutLast(inner, ", ")
			all = append(all, fmt.Sprintf("count by (%s (%s)", label, series))
		}
	}
	for _, p := range d.Panels {
		for _, target := range p.Targets {
			all = append(all, target.Expr)
		}
	}
	return all
}

func TestPanelsFitTheGridAndDoNotOverlap(t *testing.T) {
	const columns = 24
	for _, d := range dashboards(t) {
		var places []image.Rectangle
		for i, p := range d.Panels {
			at := p.GridPos
			place := image.Rect(at.X, at.Y, at.X+at.W, at.Y+at.H)
			if at.W < 1 || at.H < 1 || at.X < 0 || at.Y < 0 || place.Max.X > columns {
				t.Errorf("%s: %q is at %+v, outside the grid", d.file, p.Title, at)
			}
			for j, other := range d.Panels[:i] {
				if place.Overlaps(places[j]) || p.ID == other.ID {
					t.Errorf("%s: %q and %q overlap, or have one id", d.file, other.Title, p.Title)
				}
			}
			if p.Title == "" || p.Description == "" || len(p.Targets) == 0 {
				t.Errorf("%s: panel %d lacks a title, a description or a query", d.file, p.ID)
			}
			places = append(places, place)
		}
	}
}

// Provisioning does not fill in the __inputs of an exported dashboard, so the data source is a variable.
func TestDashboardsDeclareTheirVariables(t *testing.T) {
	variable := datasource{"prometheus", "${datasource}"}
	uids := map[string]bool{"": true}
	for _, d := range dashboards(t) {
		if uids[d.UID] {
			t.Errorf("%s has the uid %q, which is empty or taken", d.file, d.UID)
		}
		uids[d.UID] = true
		declared := []string{"__rate_interval", "__all"}
		for _, v := range d.Templating.List {
			declared = append(declared, v.Name)
			if (v.Name == "datasource") != (v.Type == "datasource") || v.Type == "query" && v.Datasource != variable {
				t.Errorf("%s: the variable %s has the type %s and the data source %v", d.file, v.Name, v.Type, v.Datasource)
			}
		}
		for _, name := range captures(`\$\{?(\w+)`, read(t, "../grafana/dashboards/"+d.file)) {
			if !slices.Contains(declared, name) {
				t.Errorf("%s uses the variable %s, and does not declare it", d.file, name)
			}
		}
		for _, p := range d.Panels {
			if p.Datasource != variable {
				t.Errorf("%s: %q has the data source %v, want %v", d.file, p.Title, p.Datasource, variable)
			}
		}
	}
}

func TestProvisioningParses(t *testing.T) {
	for _, file := range glob(t, "../grafana/provisioning/*/*.yaml") {
		var got struct {
			APIVersion             int `yaml:"apiVersion"`
			Providers, Datasources []struct{ Name, Type string }
		}
		if readYAML(t, file, &got); got.APIVersion != 1 || len(got.Providers)+len(got.Datasources) != 1 {
			t.Errorf("%s has %+v, want version 1 with one provider or data source", file, got)
		}
	}
}

// The queries become recording rules, which promtool parses and checks for types. All other variables stand in quotes.
func TestPromtoolAcceptsTheQueries(t *testing.T) {
	t.Parallel()
	text := "groups:\n"
	for _, d := range dashboards(t) {
		text += fmt.Sprintf("  - name: %s\n    rules:\n", d.file)
		for i, q := range d.queries() {
			text += fmt.Sprintf("      - {record: %q, expr: %q}\n",
				fmt.Sprint(strings.TrimSuffix(d.file, ".json"), ":", i), strings.ReplaceAll(q, "$__rate_interval", "1m"))
		}
	}
	file := filepath.Join(t.TempDir(), "queries.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "check", "rules", file)
}
