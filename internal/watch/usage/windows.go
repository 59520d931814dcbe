package usage

import (
	"context"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/sketch"
)

// finest is the time that an open sketch covers, in nanoseconds.
const finest = int64(10 * time.Second)

// A window ends now and begins at a multiple of its step, so it is up to one step longer than its name says.
type window struct {
	watch.Window
	step int64 // nanoseconds; a multiple of the step before
}

var windows = [...]window{
	{watch.Minute, finest},
	{watch.TenMinutes, int64(time.Minute)},
	{watch.Hour, int64(5 * time.Minute)},
	{watch.Day, int64(time.Hour)},
}

// maxSteps is the most steps that a window touches.
const maxSteps = 25

func (w window) start(now int64) int64 {
	from := now - int64(w.Length)
	return from - (from%w.step+w.step)%w.step
}

// WindowStart returns when the counts of keys and values in a window begin, at a time. The window is at most a day.
func WindowStart(w watch.Window, now time.Time) time.Time {
	at := slices.IndexFunc(windows[:], func(o window) bool { return o.Window == w })
	return time.Unix(0, windows[at].start(now.UnixNano()))
}

// A share says how much of some checks was looked at.
type share struct {
	checks, looked uint64
	weight         uint64 // the highest of a sample
}

func (s *share) add(o share) {
	s.checks, s.looked, s.weight = s.checks+o.checks, s.looked+o.looked, max(s.weight, o.weight)
}

// looks are the shares of a node, for each step of each window.
type looks [len(windows)][maxSteps]struct {
	start int64
	share
}

func (l *looks) add(at int64, s share) {
	if s.checks == 0 {
		return
	}
	for i := range windows {
		n := at / windows[i].step
		slot := &l[i][n%maxSteps]
		if start := n * windows[i].step; start > slot.start {
			slot.start, slot.share = start, share{}
		}
		slot.add(s)
	}
}

func (l *looks) since(window int, start int64) (sum share) {
	for _, slot := range l[window] {
		if slot.start >= start {
			sum.add(slot.share)
		}
	}
	return sum
}

// Run merges and drops old sketches until ctx ends.
func (c *Counter) Run(ctx context.Context) {
	await.Loop(ctx, clock.Beat, time.Duration(finest), c.tidy)
}

// all returns the groups, with all checks so far. They stay in the Counter while the caller has the turn.
func (c *Counter) all() []*group {
	c.flushAll()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.largest)
}

func (c *Counter) tidy() {
	now := c.cfg.Clock.Now()
	for _, g := range c.all() { // only tidy removes groups
		c.turn <- struct{}{}
		c.compact(g, c.expire(g, now), now)
		<-c.turn
	}
}

// expire drops what is older than all windows and the room of an idle group, and returns the closed spans.
func (c *Counter) expire(g *group, now int64) []span {
	c.mu.Lock()
	defer c.mu.Unlock()
	if g.end+finest <= now {
		if g.close(); g.open.Bytes() > new(sketch.Table).Bytes() {
			g.open = &sketch.Table{Distincts: g.values}
		}
	}
	start := windows[len(windows)-1].start(now)
	g.closed = slices.DeleteFunc(g.closed, func(s span) bool { return s.end <= start })
	if len(g.closed) == 0 && g.end <= start {
		c.remove(g)
		return nil
	}
	c.measure(g)
	c.trim()
	return slices.Clone(g.closed)
}

// stepOf returns the end of the step that a span lies in, in the shortest window that has the span.
func stepOf(s span, now int64) (window int, end int64) {
	for window < len(windows)-1 && s.end <= windows[window].start(now) {
		window++
	}
	step := windows[window].step
	return window, (s.end + step - 1) / step * step
}

// compact merges the neighbours among a group's spans that no window tells apart any more.
func (c *Counter) compact(g *group, spans []span, now int64) {
	for len(spans) > 0 {
		window, end := stepOf(spans[0], now)
		n := 1
		for ; n < len(spans); n++ {
			if w, e := stepOf(spans[n], now); w != window || e != end {
				break
			}
		}
		if n > 1 {
			sum := &sketch.Table{Distincts: g.values}
			for _, s := range spans[:n] {
				sum.Merge(s.table, sketchSize)
			}
			c.replace(g, spans[:n], sum.Copy())
		}
		spans = spans[n:]
	}
}

// replace puts one sketch in the place of some spans, unless one of those has been shrunk meanwhile.
func (c *Counter) replace(g *group, old []span, by *sketch.Table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(g.closed, old[0]); i >= 0 && i+len(old) <= len(g.closed) && slices.Equal(g.closed[i:i+len(old)], old) {
		g.closed = slices.Replace(g.closed, i, i+len(old), span{old[len(old)-1].end, by})
		c.measure(g)
		c.trim()
	}
}

// appendSince appends the sketches of a group that end after a time, the oldest first. They do not change.
func (c *Counter) appendSince(tables []*sketch.Table, g *group, start int64) []*sketch.Table {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range g.closed {
		if s.end > start {
			tables = append(tables, s.table)
		}
	}
	if g.end > start && !g.open.Empty() {
		tables = append(tables, g.open.Copy())
	}
	return tables
}

// Forget erases the entries of this node that have a label, in some domains or with nil in all.
func (c *Counter) Forget(domains []string, attribute, text string) (erased int) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	inKey := func(b []byte) bool { return label.Set(b).Has(attribute, text) }
	isValue := func(b []byte) bool { return string(b) == text }
	var tables []*sketch.Table
	for _, g := range c.all() {
		if !watch.Covers(domains, g.domain) && g.domain != otherDomains || g.values && g.name != attribute {
			continue
		}
		match := inKey
		if g.values {
			match = isValue
		}
		tables = c.appendSince(tables[:0], g, 0)
		if slices.ContainsFunc(tables, func(t *sketch.Table) bool { return t.Has(match) }) {
			erased += c.erase(g, match)
		}
	}
	return erased
}

// erase takes the lock for one sketch at a time. Meanwhile sketches may be closed or shrunk, so it goes on
// until it finds no entry in any.
func (c *Counter) erase(g *group, match func([]byte) bool) (erased int) {
	c.mu.Lock()
	erased = g.open.Erase(match)
	until := g.end // later sketches have only checks that came after the call
	c.mu.Unlock()
	for clean := map[*sketch.Table]bool{}; ; {
		c.mu.Lock()
		i := slices.IndexFunc(g.closed, func(s span) bool { return s.end <= until && !clean[s.table] })
		if i < 0 {
			c.mu.Unlock()
			return erased
		}
		if t := &g.closed[i].table; (*t).Has(match) {
			*t = (*t).Copy()
			erased += (*t).Erase(match)
			c.measure(g)
		}
		clean[g.closed[i].table] = true
		c.mu.Unlock()
	}
}
