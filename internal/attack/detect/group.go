package detect

import (
	"cmp"
	"math"
	"slices"

	"github.com/weir-io/weir/internal/attack/rules"
)

// A scale is a span of time over which clients are compared, and how often.
type scale struct{ span, every int64 }

var scales = [...]scale{{2 * round, round}, {minute, round}, {3 * minute, 3 * round}, {15 * minute, minute}, {hour, 3 * minute}}

// New strangers at one target are a group, to which the rules are applied, if they reach these numbers.
const (
	groupClients    = 5 // a flood needs only two
	groupRequests   = 20
	groupTimes      = 5          // times the usual requests of strangers at the target
	groupDeviations = 6          // standard deviations above those, so that chance makes no group
	maxLevel        = 4          // the usual requests of strangers rise with those of other clients, up to this factor
	mainTarget      = 0.7        // a surge is on one target if that has this share of it
	fastRate        = 2          // requests a second that people do not keep up
	newFor          = 3 * minute // how long before some requests a client may have come, and still be new
)

// A gathering is the newcomers at one target within a span.
type gathering struct {
	target         string
	hits           []*hit  // of strangers
	weight, others float64 // requests of strangers, and of the other newcomers
}

// gather sorts the hits of a span that are below a rank by target, the busiest first. The last gathering is that of
// all paths. It also returns how many times their usual requests the recognised clients have made.
func (d *Detector) gather(now, span int64, r rank) (all []*gathering, level float64) {
	whole, byTarget := &gathering{}, map[string]*gathering{}
	for _, h := range since(d.history, now-span) {
		if h.rank >= r || h.from == nil {
			continue
		}
		stranger := h.from.stranger() || span <= 2*round && h.from.strangerOrBot() // a flood may call itself a bot
		level += h.weightIf(!stranger)
		if h.path.file || h.from.regular || h.from.first < now-span-newFor || d.isQuiet(h) {
			continue
		}
		g := byTarget[h.path.shape]
		if g == nil {
			g = &gathering{target: h.path.shape}
			byTarget[g.target], all = g, append(all, g)
		}
		for _, g := range [...]*gathering{g, whole} {
			if g.others += h.weightIf(!stranger); stranger {
				g.hits, g.weight = append(g.hits, h), g.weight+h.weight
			}
		}
	}
	all = slices.DeleteFunc(all, func(g *gathering) bool { return g.weight < groupRequests || g.target == "" })
	slices.SortStableFunc(all, func(a, b *gathering) int { return int(b.weight - a.weight) })
	usual := d.usual.Recognised * float64(span/second)
	return append(all, whole), min(max(level/max(usual, 1), 1), maxLevel)
}

// compare applies the rules to the groups of each scale that is due.
func (d *Detector) compare(now int64) {
	for i, sc := range scales {
		young := !d.usual.ready() || d.usual.Seconds < float64((min(sc.span, 10*minute)/2+round)/second)
		if young || now-d.compared[i] < sc.every-round/2 {
			continue
		}
		d.compared[i] = now
		// The requests of remarks would blur other groups, so they are left out first. Then they are checked for harm.
		d.compareBelow(shapeRemark, now, sc.span)
		if slices.ContainsFunc(d.open, func(c *incident) bool { return c.rank() == shapeRemark }) {
			d.compareBelow(alarm, now, sc.span)
		}
	}
}

func (d *Detector) compareBelow(r rank, now, span int64) {
	all, level := d.gather(now, span, r)
	seconds := float64(span / second)
	usualAt := func(g *gathering) float64 { return d.usual.Strangers[g.target] * seconds * level }
	if whole := all[len(all)-1]; all[0].weight-usualAt(all[0]) < mainTarget*(whole.weight-usualAt(whole)) {
		all = append([]*gathering{whole}, all[:len(all)-1]...)
	}
	for _, g := range all {
		usual := usualAt(g)
		mixture := g.target == "" && span >= hour
		if !mixture && g.weight >= max(groupRequests, groupTimes*usual, usual+groupDeviations*math.Sqrt(usual)) {
			d.examineGroup(g, &finding{scope: rules.Group, rate: g.weight / seconds, usual: usual / seconds}, span, r)
		}
	}
}

func (d *Detector) examineGroup(g *gathering, f *finding, span int64, r rank) {
	hits := below(r, g.hits)
	if _, share := commonest(hits, func(h *hit) *source { return h.from }); share > mainTarget || len(hits)*2 < len(g.hits) {
		return // it is one source, or was found at another target
	}
	d.measure(f, hits)
	// The first few requests may be of ordinary clients, which would make a surge seem older.
	f.figures[rules.Seconds] = max(float64(hits[len(hits)-1].at-hits[len(hits)/10].at)/float64(second), 1)
	f.figures[rules.Nonstop] = f.figures[rules.Seconds]
	f.figures[rules.Crowd] = g.others / (g.others + g.weight)
	if !d.match(f) || d.isRetry(f) || r == alarm && f.severity == Info {
		return
	}
	if _, share := commonest(hits, func(h *hit) key { return h.from.key.client() }); share > mainTarget && f.kind == Flood {
		return // it is one /64, which is examined as a source
	}
	if g.target == "" && f.kind != Flood && f.figures[rules.SamePaths] > 1-mainTarget {
		return // the part that repeats a path is evaluated at its own target
	}
	if f.choose(g.target, span, d.now); len(f.members) >= groupClients || f.kind == Flood && len(f.members) > 1 {
		d.raise(f, d.now)
	}
}

// examineFast applies the alarms for floods to the clients that have become fast, and that gather leaves out because they
// are recognised or read files. Each of them may be too slow to be a flood by itself.
func (d *Detector) examineFast(now int64) {
	f, steadySince := &finding{scope: rules.Group}, int64(0)
	var hits []*hit
	for _, s := range d.active {
		fast := s.rate() >= fastRate && s.now > paceSlack*s.pace && !s.regular
		if !fast || len(s.hits) == 0 {
			continue
		}
		last := s.hits[len(s.hits)-1]
		gathered := s.stranger() && !last.path.file
		if gathered || s != last.from || last.named() {
			continue
		}
		hits, f.members = append(hits, since(s.hits, now-2*round)...), append(f.members, s)
		f.rate, f.usual = f.rate+s.rate(), f.usual+s.pace/Round.Seconds()
		steadySince += (s.steadySince - steadySince) / int64(len(f.members)) // their mean
	}
	if len(f.members) < 2 || len(hits) < leastHits || !d.usual.ready() {
		return
	}
	slices.SortStableFunc(hits, func(a, b *hit) int { return cmp.Compare(a.at, b.at) })
	d.measure(f, hits)
	f.figures[rules.Nonstop] = float64((now - steadySince) / second)
	if d.match(f) && f.kind == Flood && f.severity != Info && !d.isRetry(f) {
		d.raise(f, now)
	}
}
