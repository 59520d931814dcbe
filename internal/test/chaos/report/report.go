// Package report holds what a chaos run showed, and writes it as text, as a plot and as one HTML page
// that needs no other file.
package report

import (
	"bytes"
	_ "embed" // the page
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// A Result is what a run showed.
type Result struct {
	Number   int
	Title    string
	Driver   string
	Commands []string // that repeat the run
	Calls    int
	// Void says that the machine was too busy for the run. Only firm bounds count then.
	Void     bool
	Measures []Measure
	Marks    []Mark
	Panels   []Panel
	Findings []string // of the oracle and of the traces, some of them
}

// A Mark is a step of a run.
type Mark struct {
	At   float64 // seconds since the clients began
	Text string
}

// A Figure is something that runs measure.
type Figure struct {
	Name  string
	Unit  string // of its values and bounds; empty for a count
	Least bool   // its bound is the least that it may be, not the most
	Firm  bool   // its bound holds however slow the machine is
}

// format writes a value with its unit.
func (f Figure) format(v float64) string {
	scale := 100.0
	if f.Unit == "%" {
		scale = 1000
	}
	return strings.TrimSpace(strconv.FormatFloat(math.Round(v*scale)/scale, 'f', -1, 64) + " " + f.Unit)
}

// A Measure is the value of a figure in one run, with its bound if it has one.
type Measure struct {
	Figure
	Value float64
	Bound *float64 `json:",omitempty"`
}

// Missed reports whether the value is beyond its bound.
func (m Measure) Missed() bool {
	return m.Bound != nil && (!m.Least && m.Value > *m.Bound || m.Least && m.Value < *m.Bound)
}

// Cells returns the row of a table: figure, value, bound and verdict.
func (m Measure) Cells() [4]string {
	cells := [4]string{m.Name, m.format(m.Value)}
	if m.Bound == nil {
		return cells
	}
	cells[2], cells[3] = "≤ "+m.format(*m.Bound), "held"
	if m.Least {
		cells[2] = "≥ " + m.format(*m.Bound)
	}
	if m.Missed() {
		cells[3] = "MISSED"
	}
	return cells
}

// Failed reports whether a bound was missed that counts. With firmOnly, and in a void run, only firm ones do.
func (r *Result) Failed(firmOnly bool) bool {
	return slices.ContainsFunc(r.Measures, func(m Measure) bool { return m.Missed() && (m.Firm || !firmOnly && !r.Void) })
}

// Outcome says in a few words how the run ended.
func (r *Result) Outcome() string {
	switch {
	case r.Failed(true):
		return "BROKEN"
	case r.Void:
		return "void: the machine was too busy"
	case r.Failed(false):
		return "a bound was missed"
	}
	return "all bounds held"
}

// Text returns the figures and the findings for a terminal.
func (r *Result) Text() string {
	var b strings.Builder
	for _, m := range r.Measures {
		c := m.Cells()
		fmt.Fprintln(&b, strings.TrimRight(fmt.Sprintf("  %-62s %-12s %-12s %s", c[0], c[1], c[2], c[3]), " "))
	}
	for _, f := range r.Findings {
		fmt.Fprintln(&b, " ", f)
	}
	return b.String()
}

// Row returns a row of a Markdown table with the figures that show selects, and all that missed their bounds.
func (r *Result) Row(show func(Figure) bool) string {
	var figures []string
	for _, m := range r.Measures {
		if c := m.Cells(); m.Missed() {
			figures = append(figures, fmt.Sprintf("**%s: %s (%s)**", c[0], c[1], c[2]))
		} else if show(m.Figure) {
			figures = append(figures, fmt.Sprintf("%s: %s (%s)", c[0], c[1], c[2]))
		}
	}
	return fmt.Sprintf("| %d | %s | %d | %s | %s |", r.Number, r.Title, r.Calls, strings.Join(figures, "<br>"), r.Outcome())
}

//go:embed page.html
var pageText string

var page = template.Must(template.New("page").Parse(pageText))

// Save writes report.html, run.svg and result.json into a folder.
func (r *Result) Save(dir string) error {
	var html bytes.Buffer
	if err := page.Execute(&html, r); err != nil {
		return fmt.Errorf("make the report: %w", err)
	}
	data, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("make the report: %w", err)
	}
	write := func(name string, content []byte) error { return os.WriteFile(filepath.Join(dir, name), content, 0o644) }
	return errors.Join(write("report.html", html.Bytes()), write("run.svg", []byte(r.Plot())), write("result.json", data))
}
