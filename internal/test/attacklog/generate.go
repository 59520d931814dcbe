package attacklog

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Times within the generator are seconds from the start of the log.
const (
	minute = 60.0
	hour   = 60 * minute
	day    = 24 * hour
)

// maxOrdinary is the most ordinary lines of a log whose size is left to the seed.
const maxOrdinary = 230_000

// Options say what a log is made of. The seed chooses what is zero.
type Options struct {
	Rate   float64       // ordinary requests a second on average; the seed chooses 0.5 to 20
	Length time.Duration // at least 3 hours; the seed chooses up to 3 days
	Calm   bool          // leave the attacks out; all other lines stay the same
}

// A generator makes one log.
type generator struct {
	dice
	site
	start  int64   // seconds since the Unix epoch
	length float64 // seconds
	rate   float64 // ordinary requests a second
	outage span
	busy   []float64 // when look-alikes begin

	label Label // of the lines that are added now
	lines []Line
}

// A span is a time within the log.
type span struct{ from, to float64 }

func (s span) has(t float64) bool { return s.from <= t && t < s.to }

// Generate returns the log of a seed. It has every look-alike, and an attack of every kind.
func Generate(seed uint64, o Options) *Log {
	g := &generator{dice: dice{rand.New(rand.NewPCG(seed, 1))}}
	g.start = time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC).Unix() + int64(g.IntN(200*day))
	g.length = pick(g.dice, 3*hour, 4*hour, 6*hour, 12*hour, 30*hour, 2*day, 2.5*day, 3*day)
	if o.Length > 0 {
		g.length = max(o.Length.Seconds(), 3*hour)
	}
	most := max(0.5, min(20, maxOrdinary/g.length))
	g.rate = cmp.Or(o.Rate, g.spread(max(0.5, most/6), most))
	g.site = newSite(g.dice)
	g.lines = make([]Line, 0, int(g.rate*g.length*1.5)+100_000)

	g.ordinary()
	g.lookAlikes()
	log := &Log{Name: fmt.Sprintf("seed %d (%.1f/s for %.0f h)", seed, g.rate, g.length/hour)}
	if !o.Calm {
		log.Attacks = g.attacks()
	}
	log.Lines = inOrder(g.lines)
	return log
}

// Lay returns a real log with attacks of every kind laid into it. The real lines may be in any order, and are
// labelled [Ordinary]. The attacks use their pages and user agents, and go on through the gaps of the log.
// A log shorter than 3 hours gets attacks after its end.
func Lay(seed uint64, lines []Line) *Log {
	log := &Log{Name: fmt.Sprintf("seed %d (real log)", seed)}
	if len(lines) == 0 {
		return log
	}
	g := &generator{dice: dice{rand.New(rand.NewPCG(seed, 2))}, lines: inOrder(lines)}
	g.start = g.lines[0].At
	g.length = max(float64(g.lines[len(lines)-1].At-g.start), 3*hour)
	g.site = newSite(g.dice)

	var pages, browsers []string
	minutes := 0
	for i := range g.lines {
		l := &g.lines[i]
		l.Label = Ordinary
		if i == 0 || l.At/60 != g.lines[i-1].At/60 {
			minutes++
			g.busy = append(g.busy, float64(l.At-g.start))
		}
		if l.Status == 200 && !isAsset(l.Path) {
			pages = append(pages, l.Path)
		}
		if strings.HasPrefix(l.Agent, "Mozilla/5.0 (") && !strings.Contains(l.Agent, "http") {
			browsers = append(browsers, l.Agent)
		}
	}
	g.rate = float64(len(lines)) / (float64(minutes) * minute)
	if slices.Sort(pages); len(pages) > 0 {
		g.pages = slices.Compact(pages)
	}
	if len(browsers) > 0 {
		g.browsers = browsers
	}
	log.Attacks = g.attacks()
	log.Lines = inOrder(g.lines)
	return log
}

// add adds a line, unless its time is outside the log.
func (g *generator) add(t float64, c Client, r Request) {
	if t < 0 || t >= g.length {
		return
	}
	if g.outage.has(t) {
		r.Status = 503
	}
	g.lines = append(g.lines, Line{At: g.start + int64(t), Client: c, Request: r, Label: g.label})
}

// settled returns when the log has shown its usual traffic: after a day, or after a third of a short log.
func (g *generator) settled() float64 {
	if g.length >= 2*day {
		return day + hour
	}
	return g.length / 3
}

// inOrder returns the lines in the order of time. Those of one second keep their order.
func inOrder(lines []Line) []Line {
	type key struct {
		at    int64
		index int
	}
	keys := make([]key, len(lines))
	for i := range lines {
		keys[i] = key{lines[i].At, i}
	}
	slices.SortFunc(keys, func(a, b key) int { return cmp.Or(cmp.Compare(a.at, b.at), a.index-b.index) })
	sorted := make([]Line, len(lines))
	for i, k := range keys {
		sorted[i] = lines[k.index]
	}
	return sorted
}

// dice draws the random numbers of one log.
type dice struct{ *rand.Rand }

func (d dice) chance(p float64) bool            { return d.Float64() < p }
func (d dice) between(lo, hi float64) float64   { return lo + (hi-lo)*d.Float64() }
func (d dice) count(lo, hi int) int             { return lo + d.IntN(hi-lo+1) }
func (d dice) around(median float64) float64    { return median * math.Exp(0.9*d.NormFloat64()) }
func (d dice) jitter(value, by float64) float64 { return value * d.between(1-by, 1+by) }

// spread returns a number from lo to hi, with the same chance for each doubling.
func (d dice) spread(lo, hi float64) float64 { return lo * math.Pow(hi/lo, d.Float64()) }

// rank returns a number below n, about Zipf distributed with exponent 1.
func (d dice) rank(n int) int { return min(int(d.spread(1, float64(n+1)))-1, n-1) }

func pick[T any](d dice, from ...T) T { return from[d.IntN(len(from))] }

// popular picks early elements more often than late ones.
func popular[T any](d dice, from []T) T { return from[d.rank(len(from))] }

// several returns n results of one.
func several[T any](n int, one func() T) []T {
	all := make([]T, n)
	for i := range all {
		all[i] = one()
	}
	return all
}
