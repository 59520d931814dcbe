package report

import (
	"fmt"
	"html"
	"html/template"
	"math"
	"strings"
)

// A Panel is curves that share an axis.
type Panel struct {
	Title  string
	Curves []Curve
}

// A Curve has a value for each of a row of equal intervals.
type Curve struct {
	Name, Colour string
	Dashed       bool
	From, Step   float64 // seconds: the start of the first interval, and the length of each
	Values       []float64
}

// Sizes of the plot, in pixels.
const (
	width       = 1000
	margin      = 50
	panelHeight = 130
	panelGap    = 50
	lineHeight  = 16
)

// A canvas is a plot that is being drawn.
type canvas struct {
	strings.Builder
	seconds float64 // of the time axis
}

func (c *canvas) x(second float64) float64 {
	return margin + min(max(second/c.seconds, 0), 1)*(width-2*margin)
}

func (c *canvas) text(x, y float64, anchor, colour, text string) {
	fmt.Fprintf(&c.Builder, `<text x="%.0f" y="%.0f" text-anchor="%s" fill="%s">%s</text>`+"\n", x, y, anchor, colour, html.EscapeString(text))
}

// Plot returns an SVG of the panels over one time axis, which ends at the last mark. The other marks are
// numbered lines across the panels, and are listed below them.
func (r *Result) Plot() template.HTML {
	steps := r.Marks[:len(r.Marks)-1]
	c := &canvas{seconds: r.Marks[len(steps)].At}
	bottom := float64(len(r.Panels) * (panelHeight + panelGap))
	fmt.Fprintf(&c.Builder, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%.0f" viewBox="0 0 %[1]d %.0[2]f" font-family="sans-serif" font-size="12">`+"\n", width, bottom+float64(margin+len(steps)*lineHeight))
	c.WriteString(`<rect width="100%" height="100%" fill="#fff"/>` + "\n")
	label := 0.0
	for i, m := range steps {
		fmt.Fprintf(&c.Builder, `<path d="M%.0f 18V%.0f" stroke="#bbb" stroke-dasharray="3"/>`, c.x(m.At), bottom)
		label = max(label+lineHeight, c.x(m.At))
		c.text(label, 14, "middle", "#555", fmt.Sprint(i+1))
		c.text(margin, bottom+float64(margin+i*lineHeight), "start", "#555", fmt.Sprintf("%d: at %.1f s, %s", i+1, m.At, m.Text))
	}
	for i, p := range r.Panels {
		c.panel(float64(panelGap+i*(panelHeight+panelGap)), p)
	}
	for s := 0.0; s <= c.seconds; s += tick(c.seconds / 15) {
		c.text(c.x(s), bottom+lineHeight, "middle", "#222", fmt.Sprintf("%g s", s))
	}
	return template.HTML(c.String() + "</svg>\n")
}

// tick returns the least of 1, 2, 5, 10, 20 and so on that is at least v.
func tick(v float64) float64 {
	for power := 1.0; ; power *= 10 {
		for _, digit := range []float64{1, 2, 5} {
			if digit*power >= v {
				return digit * power
			}
		}
	}
}

func (c *canvas) panel(top float64, p Panel) {
	most := 1.0
	for _, curve := range p.Curves {
		for _, v := range curve.Values {
			most = max(most, v)
		}
	}
	step := tick(most / 4)
	most = step * math.Ceil(most/step)
	y := func(v float64) float64 { return top + panelHeight*(1-v/most) }
	for v := 0.0; v <= most; v += step {
		fmt.Fprintf(&c.Builder, `<path d="M%d %.0fH%d" stroke="#e4e4e4"/>`, margin, y(v), width-margin)
		c.text(margin-6, y(v)+4, "end", "#222", fmt.Sprint(v))
	}
	c.text(margin, top-8, "start", "#222", p.Title)
	for i, curve := range p.Curves {
		c.text(float64(width-margin-100*(len(p.Curves)-1-i)), top-8, "end", curve.Colour, curve.Name)
		dashes := "none"
		if curve.Dashed {
			dashes = "6"
		}
		fmt.Fprintf(&c.Builder, `<polyline fill="none" stroke="%s" stroke-width="1.5" stroke-dasharray="%s" points="`, curve.Colour, dashes)
		for j, v := range curve.Values {
			from := curve.From + float64(j)*curve.Step
			fmt.Fprintf(&c.Builder, "%.0f,%.0f %.0f,%.0[2]f ", c.x(from), y(v), c.x(from+curve.Step))
		}
		c.WriteString(`"/>` + "\n")
	}
}
