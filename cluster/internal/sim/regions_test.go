package sim

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

var regionSeeds = flag.Uint64("region-seeds", 0, "how many seeds of three regions to run")

// A spread is the percent of a client's requests that go to the first and the second region.
type spread [2]int

var (
	even      = spread{33, 33}
	skewed90  = spread{90, 8}
	oneRegion = spread{0, 100}
)

func (g *globe) regionBy(s spread) int {
	switch n := g.rand.IntN(100); {
	case n < s[0]:
		return 0
	case n < s[0]+s[1]:
		return 1
	}
	return 2
}

// A demand is the requests of some keys, with what the regions and one central limiter make of them.
type demand struct {
	rule    *bucket.Rule
	spread  spread
	keys    int
	rate    float64 // is the requests a second of one key
	lasts   time.Duration
	modest  bool // the client sends only what 90 % of its limit admits
	central int
	allowed int
	denied  int
}

func (g *globe) offer(d *demand, central *bucket.Store) {
	reference := &bucket.Rule{Limit: d.rule.Limit, Version: 1}
	if l := &reference.Limit; d.modest {
		l.Count, l.Burst = l.Count*9/10, l.Burst*9/10
	}
	end := g.now + int64(d.lasts)
	for range d.keys {
		key := g.newHash()
		var next func()
		next = func() {
			if g.now >= end {
				return
			}
			g.after(time.Duration(g.rand.ExpFloat64()/d.rate*1e9), next)
			fits, _ := central.Take(g.now, chargesOf(key, bucket.Ask, 1, reference), make([]bucket.Status, 1))
			if fits {
				d.central++
			} else if d.modest {
				return
			}
			g.request(g.regionBy(d.spread), chargesOf(key, bucket.Ask, 1, d.rule), func(allowed bool, _ []bucket.Status) {
				if allowed {
					d.allowed++
				} else {
					d.denied++
				}
			})
		}
		next()
	}
}

func (g *globe) usualRules() []*bucket.Rule {
	return []*bucket.Rule{
		g.rule(bucket.TokenBucket, 10, time.Second), g.rule(bucket.TokenBucket, 100, time.Minute),
		g.rule(bucket.LeakyBucket, 100, time.Minute), g.rule(bucket.FixedWindow, 100, time.Minute),
		g.rule(bucket.SlidingWindow, 100, time.Minute), g.rule(bucket.SlidingLog, 100, time.Minute),
	}
}

func nameOf(r *bucket.Rule) string {
	return fmt.Sprintf("%v %d/%v", r.Limit.Algorithm, r.Limit.Count, r.Limit.Period)
}

func rateOf(r *bucket.Rule) float64 { return float64(r.Limit.Count) / r.Limit.Period.Seconds() }

// figures collects one value of each seed under a name.
type figures struct {
	mu     sync.Mutex
	values map[string][]float64
}

func (f *figures) add(t *testing.T, name string, value, least, most float64) {
	t.Helper()
	if !(value >= least && value <= most) {
		t.Errorf("%s: %.3f, want %v to %v", name, value, least, most)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.values[name] = append(f.values[name], value)
}

// eachGlobe runs a trial for each seed, and prints the mean and the highest of its figures.
func eachGlobe(t *testing.T, run func(*testing.T, *globe, *figures) error) {
	if *regionSeeds == 0 {
		t.Skip("three regions take long: run make sim")
	}
	f := &figures{values: map[string][]float64{}}
	t.Cleanup(func() {
		for _, name := range slices.Sorted(maps.Keys(f.values)) {
			sum := 0.0
			for _, v := range f.values[name] {
				sum += v
			}
			t.Logf("%-60s mean %7.3f  worst %7.3f", name, sum/float64(len(f.values[name])), slices.Max(f.values[name]))
		}
	})
	for seed := range *regionSeeds {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			if err := run(t, newGlobe(seed+1), f); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestRegionsAdmitLittleMoreThanOneLimiter(t *testing.T) {
	eachGlobe(t, func(t *testing.T, g *globe, f *figures) error {
		const lasts = 100 * time.Second
		rules, second := g.usualRules(), g.rule(bucket.FixedWindow, 10, time.Second)
		central := bucket.NewStore(bucket.Config{Memory: 1 << 26})
		err := g.until("the regions are in sync", patience, g.inSync)
		offer := func(kind string, d *demand, least, most float64) {
			g.offer(d, central)
			g.after(lasts+time.Second, func() {
				f.add(t, "% too much, "+kind+", "+nameOf(d.rule), 100*float64(d.allowed-d.central)/float64(d.central), least, most)
			})
		}
		for _, r := range rules {
			offer("even", &demand{rule: r, spread: even, keys: 8, rate: 2 * rateOf(r), lasts: lasts}, -1, 1)
			offer("skewed", &demand{rule: r, spread: skewed90, keys: 8, rate: 2 * rateOf(r), lasts: lasts}, -1, 1)
			burst, most := time.Duration(3*r.Limit.Count)*time.Second/50, 5.0
			if r.Limit.Period == time.Second {
				most = 15 // only 15 hits fit, so each one more is 7 %
			}
			offer("burst", &demand{rule: r, spread: even, keys: 20, rate: 50, lasts: burst}, -1, most)
		}
		offer("even", &demand{rule: second, spread: even, keys: 2, rate: 20, lasts: lasts}, 0, 20)
		offer("flood", &demand{rule: rules[3], spread: even, keys: 4, rate: 3000, lasts: 200 * time.Millisecond}, 0, 200)
		delays := g.measureDelays(rules[3])
		err = cmp.Or(err, g.Run(lasts+2*time.Second))
		slices.Sort(*delays)
		f.add(t, "ms until a hit counts elsewhere, p99", (*delays)[len(*delays)*99/100].Seconds()*1000, 100, 250)
		return err
	})
}

// measureDelays takes single hits, and asks the next region until it counts them.
func (g *globe) measureDelays(r *bucket.Rule) *[]time.Duration {
	delays := new([]time.Duration)
	for i := range 200 {
		g.after(g.between(0, 30*time.Second), func() {
			key, began := g.newHash(), g.now
			g.request(i%3, chargesOf(key, bucket.Ask, 1, r), func(bool, []bucket.Status) {})
			var look func(bool, []bucket.Status)
			look = func(_ bool, s []bucket.Status) {
				if took := time.Duration(g.now - began); s != nil && s[0].Remaining < s[0].Limit || took > time.Second {
					*delays = append(*delays, took)
				} else {
					g.after(3*time.Millisecond, func() { g.request((i+1)%3, chargesOf(key, bucket.Ask, 0, r), look) })
				}
			}
			look(false, nil)
		})
	}
	return delays
}

// quotas are keys with a limit of each algorithm. All their hits count until the end of a run, and nobody uses them up.
type quotas struct {
	rules []*bucket.Rule
	keys  [100]quotaKey
}

type quotaKey struct {
	hash     bucket.Hash
	admitted int64       // less what was refunded
	unsure   int64       // counts the requests that ended without a verdict of an owner
	used     [5][3]int64 // is what each limit counts in each region at the end
	cold     bool        // a region says at the end that it has lost the key
}

func (g *globe) quotas() *quotas {
	q := new(quotas)
	for algorithm := bucket.TokenBucket; algorithm <= bucket.SlidingLog; algorithm++ {
		q.rules = append(q.rules, g.rule(algorithm, 256, wholeRun))
	}
	for i := range q.keys {
		q.keys[i].hash = g.newHash()
	}
	return q
}

// use charges quotas in all regions until the load stops. With refunds, every fifth hit is given back.
func (g *globe) use(q *quotas, refunds bool) {
	if g.load.stopped {
		return
	}
	g.after(g.between(0, 20*time.Millisecond), func() { g.use(q, refunds) })
	k, region := &q.keys[g.rand.IntN(len(q.keys))], g.regionBy(even)
	k.unsure++
	g.request(region, chargesOf(k.hash, bucket.Ask, 1, q.rules...), func(allowed bool, s []bucket.Status) {
		if s[0].Degraded == 0 {
			k.unsure--
		}
		if allowed {
			k.admitted++
		}
		if allowed && refunds && g.rand.IntN(5) == 0 {
			g.after(g.between(0, time.Second), func() {
				g.request(region, chargesOf(k.hash, bucket.Return, 1, q.rules...), func(bool, []bucket.Status) { k.admitted-- })
			})
		}
	})
}

// readCounts lets the regions recover, stops the load, and asks each region what it counts.
func (g *globe) readCounts(q *quotas) error {
	err := cmp.Or(g.until("the regions are in sync again", patience, g.inSync), g.Run(10*time.Second))
	g.load.stopped = true // only now: circuit breakers close by checks
	err = cmp.Or(err, g.Run(5*time.Second))
	for i := range 3 * len(q.keys) {
		k, region := &q.keys[i/3], i%3
		g.request(region, chargesOf(k.hash, bucket.Ask, 0, q.rules...), func(_ bool, statuses []bucket.Status) {
			for j, s := range statuses {
				k.used[j][region], k.cold = s.Limit-s.Remaining, k.cold || s.Cold
			}
		})
	}
	return cmp.Or(err, g.Run(time.Second))
}

func TestRegionsThroughACutWithARollingRestart(t *testing.T) {
	eachGlobe(t, func(t *testing.T, g *globe, f *figures) error {
		rules, quotas, central := g.usualRules(), g.quotas(), bucket.NewStore(bucket.Config{Memory: 1 << 26})
		err := g.until("the regions are in sync", patience, g.inSync)
		var modest, local []*demand
		for _, r := range rules {
			for _, s := range []spread{even, skewed90} {
				modest = append(modest, &demand{rule: r, spread: s, keys: 8, rate: 2 * rateOf(r), lasts: time.Hour, modest: true})
			}
		}
		for _, r := range quotas.rules {
			local = append(local, &demand{rule: r, spread: oneRegion, keys: 2, rate: 10, lasts: time.Hour})
		}
		for _, d := range slices.Concat(modest, local) {
			g.offer(d, central)
		}
		g.use(quotas, true)
		err = cmp.Or(err, g.Run(g.between(5*time.Second, 30*time.Second)))
		g.cutOff = g.rand.IntN(3)
		for _, n := range slices.Clone(g.nodes) {
			err = cmp.Or(err, g.restart(n))
		}
		g.cutOff = -1
		err = cmp.Or(err, g.restart(g.pick()), g.readCounts(quotas))
		for _, k := range quotas.keys {
			if all := [3]int64{k.admitted, k.admitted, k.admitted}; k.used != [5][3]int64{all, all, all, all, all} {
				t.Errorf("the regions count %v, want %d in each", k.used, k.admitted)
			}
		}
		for _, d := range modest {
			f.add(t, "% false denials, "+nameOf(d.rule), 100*float64(d.denied)/float64(d.central), 0, 0.1)
		}
		for _, d := range local {
			f.add(t, "hits too many in one region", float64(int64(d.allowed)-int64(d.keys)*d.rule.Limit.Count), 0, 0)
		}
		return err
	})
}

// Crashes, pauses and splits within the regions may lose hits, as they do without regions. None may count twice.
func TestRegionsThroughFaultsOfNodes(t *testing.T) {
	eachGlobe(t, func(t *testing.T, g *globe, f *figures) error {
		quotas := g.quotas()
		err := g.until("the regions are in sync", patience, g.inSync)
		g.use(quotas, false)
		single, end := g.cfg.Seed%2 == 1, g.now+int64(faultsFor) // repeated faults leave nearly all keys cold
		for i, kind := range []fault{killFaults, pauseFaults, cutFaults} {
			if w := g.regions[i]; single {
				w.after(g.between(3*time.Second, faultsFor/2), func() { w.disturb(kind, end) })
			} else {
				w.Disturb(kind)
			}
		}
		g.after(g.between(0, faultsFor), func() { g.cutOff = g.rand.IntN(3) })
		err = cmp.Or(err, g.Run(faultsFor))
		g.cutOff = -1
		err = cmp.Or(err, g.readCounts(quotas))
		if single && !slices.ContainsFunc(quotas.keys[:], func(k quotaKey) bool { return !k.cold }) {
			t.Error("single faults have left every key cold")
		}
		for _, k := range quotas.keys {
			kept := k.used[bucket.FixedWindow-1][0]
			for i, r := range quotas.rules {
				least, most := slices.Min(k.used[i][:]), slices.Max(k.used[i][:])
				// A token bucket may still count a hit that its own region has lost.
				if most > k.admitted+k.unsure || !k.cold && (least < kept || most > kept && !r.Limit.Drains()) {
					t.Errorf("%s: %+v", nameOf(r), k)
				}
			}
			if !k.cold {
				f.add(t, "hits lost of a key", float64(max(k.admitted-kept, 0)), 0, float64(k.unsure+4))
			}
		}
		return err
	})
}
