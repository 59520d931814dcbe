package alert

import (
	"slices"
	"sort"
	"strconv"
	"time"

	dto "github.com/prometheus/client_model/go"
)

// sampleEvery is how often a node reads its metrics.
const sampleEvery = 15 * time.Second

// maxGroups bounds the series of one query. Metrics have labels for 1,000 policies and their domains.
const maxGroups = 4096

// readings are what a node answers to each query, by the query's name.
type readings map[string]vector

// A history turns samples of a node's metrics into readings. The zero history has seen nothing.
type history struct {
	counters map[string]float64           // the latest value of each series
	tracks   map[string]map[labels]*track // by the name of a query
}

// A track follows the sum of some counters.
type track struct {
	first, last time.Time // when it was sampled
	total       float64
	points      []point // the oldest first; only steps whose total differs from that before
}

// A point is the total at the first sample of a step.
type point struct {
	step  int64
	total float64
}

// at returns the total at the start of a step.
func (t *track) at(step int64) float64 {
	if i := sort.Search(len(t.points), func(i int) bool { return t.points[i].step > step }); i > 0 {
		return t.points[i-1].total
	}
	return 0
}

// mark notes the total for a step, and drops the points that no step from oldest on needs.
func (t *track) mark(step, oldest int64) {
	if t.total != t.at(step) {
		t.points = append(t.points, point{step, t.total})
	}
	if i := slices.IndexFunc(t.points, func(p point) bool { return p.step > oldest }); i > 1 {
		t.points = slices.Delete(t.points, 0, i-1)
	} else if i < 0 && len(t.points) > 1 {
		t.points = []point{t.points[len(t.points)-1]}
	}
}

// A series is one value of a metric.
type series struct {
	labels map[string]string
	value  float64 // of a gauge, or what a counter has gained since the sample before
}

// sample takes the metrics of a moment, and returns the answers to the queries.
func (h *history) sample(now time.Time, families []*dto.MetricFamily, queries []query) readings {
	all, counters := map[string][]series{}, make(map[string]float64, len(h.counters))
	for _, f := range families {
		if slices.ContainsFunc(queries, func(q query) bool { return q.metric == f.GetName() }) {
			all[f.GetName()] = h.seriesOf(f, counters)
		}
	}
	if h.counters = counters; h.tracks == nil {
		h.tracks = map[string]map[labels]*track{}
	}
	out := readings{}
	for _, q := range queries {
		v := q.fold(all[q.metric])
		if q.over > 0 {
			v = h.increases(now, q, v)
		}
		if len(v) > 0 {
			out[q.name()] = v
		}
	}
	return out
}

// seriesOf returns the series of a metric, and notes the values of counters. A histogram has one for each bucket.
func (h *history) seriesOf(f *dto.MetricFamily, counters map[string]float64) (all []series) {
	for _, m := range f.GetMetric() {
		id, named := f.GetName(), make(map[string]string, len(m.GetLabel()))
		for _, l := range m.GetLabel() {
			id, named[l.GetName()] = id+separator+l.GetValue(), l.GetValue()
		}
		gain := func(id string, value float64) float64 {
			if counters[id] = value; value < h.counters[id] {
				return value // it began again
			}
			return value - h.counters[id]
		}
		switch {
		case m.GetCounter() != nil:
			all = append(all, series{named, gain(id, m.GetCounter().GetValue())})
		case m.GetHistogram() != nil:
			add := func(le string, count uint64) {
				all = append(all, series{map[string]string{"path": named["path"], "le": le}, gain(id+separator+le, float64(count))})
			}
			for _, b := range m.GetHistogram().GetBucket() {
				add(strconv.FormatFloat(b.GetUpperBound(), 'g', -1, 64), b.GetCumulativeCount())
			}
			add("+Inf", m.GetHistogram().GetSampleCount())
		default:
			all = append(all, series{named, m.GetGauge().GetValue()})
		}
	}
	return all
}

// increases adds the gains of a sample to the tracks of a query, and returns their increases over its window.
// Those of 0 are left out, except for the buckets of histograms.
func (h *history) increases(now time.Time, q query, gains vector) vector {
	tracks := h.tracks[q.name()]
	if tracks == nil {
		tracks = map[labels]*track{}
		h.tracks[q.name()] = tracks
	}
	stepOf := func(t time.Time) int64 { return t.UnixNano() / int64(q.step()) }
	step, end := stepOf(now), stepOf(now.Add(-q.offset))
	start, out := end-int64(q.over/q.step()), vector{}
	for l := range gains {
		if tracks[l] == nil && len(tracks) < maxGroups {
			tracks[l] = &track{first: now}
		}
	}
	for l, t := range tracks {
		if gain, present := gains[l]; present {
			begins := stepOf(t.last) != step
			if t.total, t.last = t.total+gain, now; begins {
				t.mark(step, start)
			}
		} else if now.Sub(t.last) > q.over+q.offset {
			delete(tracks, l)
			continue
		}
		if increase := t.at(end) - t.at(start); now.Sub(t.first) >= q.age && (increase > 0 || slices.Contains(q.by, "le")) {
			out[l] = increase
		}
	}
	return out
}
