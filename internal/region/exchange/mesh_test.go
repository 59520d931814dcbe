package exchange

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	long  = 300 * 24 * time.Hour
	start = int64(69*long + time.Hour)
)

var (
	names = []string{"eu", "us", "ap"}
	key   = bucket.Hash{Hi: 7} // lies in partition 0
)

// A mesh is three regions of one store each, whose frames arrive at once. Only partition 0 serves.
type mesh struct {
	t       testing.TB
	time    Time
	rule    *bucket.Rule
	stores  [3]*bucket.Store
	senders [3][3]*Sender
}

func globalRule(a bucket.Algorithm, count int64, period time.Duration) *bucket.Rule {
	r := &bucket.Rule{
		Limit: bucket.Limit{Algorithm: a, Count: count, Period: period}, Hash: bucket.Hash{Hi: 1, Lo: 2},
		Version: 1, Domain: 9, Global: true, ColdStart: bucket.ColdFresh, FailMode: bucket.FailLocal,
	}
	if r.Limit.Drains() {
		r.Limit.Burst, r.Limit.MaxWait = count, -1
	}
	return r
}

func newMesh(t testing.TB, rule *bucket.Rule) *mesh {
	m := &mesh{t: t, time: Time{Now: start}, rule: rule}
	for i := range m.stores {
		m.replace(i, 1<<26)
	}
	m.tick()
	return m
}

// replace gives a region a new, empty store.
func (m *mesh) replace(region int, memory int64) {
	m.stores[region] = bucket.NewStore(bucket.Config{Memory: memory})
	for p := 1; p < bucket.Partitions; p++ {
		m.stores[region].SetState(p, bucket.Shadow)
	}
	for to, name := range names {
		m.senders[region][to] = NewSender(m.time, m.stores[region], bucket.RegionOf(name), uint32(m.time.Mono))
	}
	m.setRule(region, m.rule)
}

func (m *mesh) setRule(region int, r *bucket.Rule) {
	others := []bucket.RegionID{bucket.RegionOf(names[(region+1)%3]), bucket.RegionOf(names[(region+2)%3])}
	m.stores[region].SetRegions(others, map[bucket.Hash]*bucket.Rule{r.Hash: r})
}

func (m *mesh) pass(d time.Duration) { m.time = Time{m.time.Mono + d, m.time.Now + int64(d)} }

func (m *mesh) frame(from, to int) *weirv1.RegionFrame {
	f, _ := m.senders[from][to].Frame(m.time, true)
	if f != nil {
		f.Region = names[from]
	}
	return f
}

func (m *mesh) take(to int, f *weirv1.RegionFrame) *weirv1.RegionReply {
	reply, err := Take(m.stores[to], m.time.Now, f)
	if err != nil {
		m.t.Fatal(err)
	}
	return reply
}

// tick carries all frames that are due.
func (m *mesh) tick() {
	for from := range 3 {
		for _, to := range []int{(from + 1) % 3, (from + 2) % 3} {
			for f := m.frame(from, to); f != nil; f = m.frame(from, to) {
				if err := m.senders[from][to].Answered(m.time, m.take(to, f)); err != nil {
					m.t.Fatal(err)
				}
			}
		}
	}
}

// settle leaves broken series the time to begin again.
func (m *mesh) settle() {
	for range 7 {
		m.pass(bucket.RegionBeat)
		m.tick()
	}
}

// cut closes all streams.
func (m *mesh) cut() {
	for from := range m.senders {
		for _, s := range m.senders[from] {
			s.Closed(m.time)
		}
	}
}

func (m *mesh) charge(s *bucket.Store, c bucket.Charge) bucket.Status {
	var status [1]bucket.Status
	s.Take(m.time.Now, []bucket.Charge{c}, status[:])
	return status[0]
}

func (m *mesh) hit(region int, n int64) bucket.Status {
	return m.charge(m.stores[region], bucket.Charge{Hash: key, Rule: m.rule, Hits: n})
}

func (m *mesh) wantRemaining(when string, want ...int64) {
	m.t.Helper()
	if got := []int64{m.hit(0, 0).Remaining, m.hit(1, 0).Remaining, m.hit(2, 0).Remaining}; !slices.Equal(got, want) {
		m.t.Errorf("%s: remaining %v, want %v", when, got, want)
	}
}

// copyOf returns a store with a copy of a region's partition.
func (m *mesh) copyOf(region int) *bucket.Store {
	s := bucket.NewStore(bucket.Config{Memory: 1 << 26})
	s.SetState(0, bucket.Shadow)
	if err := s.Import(0, slices.Concat(m.stores[region].Export(m.time.Now, 0)...)); err != nil {
		m.t.Fatal(err)
	}
	return s
}
