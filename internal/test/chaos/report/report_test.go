package report_test

import (
	"encoding/xml"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/chaos/report"
)

func TestPageStandsAlone(t *testing.T) {
	r := report.Result{
		Commands: []string{"make chaos SCENARIO=4"},
		Measures: []report.Measure{{Figure: report.Figure{Name: "answered", Unit: "%", Least: true}, Value: 98, Bound: new(99.9)}},
		Marks:    []report.Mark{{At: 1, Text: "kill <n1>"}, {At: 2}},
		Panels:   []report.Panel{{Curves: []report.Curve{{Step: 1, Values: []float64{0, 4}}}}},
	}
	dir := t.TempDir()
	if err := r.Save(dir); err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(dir, "report.html"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"<td>98 %</td><td>≥ 99.9 %</td><td>MISSED", "kill &lt;n1&gt;", `points="50,180 500,180 500,50 950,50 "`, r.Commands[0]} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	if asset := regexp.MustCompile(`src=|href=|url\(|@import`).Find(page); asset != nil {
		t.Errorf("the page loads something by %s", asset)
	}
	if err := xml.Unmarshal([]byte(r.Plot()), new(struct{})); err != nil {
		t.Errorf("the plot is no XML: %v", err)
	}
}

func TestOnlyFirmBoundsCountOnABusyMachine(t *testing.T) {
	for _, tt := range []struct{ firm, void, firmOnly, want bool }{
		{want: true},
		{void: true},
		{firmOnly: true},
		{firm: true, void: true, firmOnly: true, want: true},
	} {
		r := report.Result{Void: tt.void, Measures: []report.Measure{{Figure: report.Figure{Firm: tt.firm}, Value: 1, Bound: new(0.0)}}}
		if got := r.Failed(tt.firmOnly); got != tt.want {
			t.Errorf("%+v: failed %v", tt, got)
		}
	}
}
