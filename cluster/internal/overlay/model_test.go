package overlay_test

import (
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/overlay"
)

// A hit is n hits that were admitted at a time.
type hit struct{ at, n int64 }

// A model says what a limit of most hits a period makes of a list of hits, in exact fractions.
type model struct {
	algorithm    bucket.Algorithm
	most, period int64
}

func (m model) drains() bool { return m.algorithm <= bucket.LeakyBucket }

func floor(r *big.Rat) int64 { return new(big.Int).Div(r.Num(), r.Denom()).Int64() }

// level returns how full a token or leaky bucket is at now, and the hits since it was last empty.
func (m model) level(hits []hit, now int64) (level *big.Rat, since int64) {
	level, last := new(big.Rat), int64(0)
	for _, h := range append(slices.Clone(hits), hit{at: now}) {
		drained := new(big.Rat).Mul(big.NewRat(h.at-last, m.period), big.NewRat(m.most, 1))
		if level.Sub(level, drained).Sign() <= 0 {
			level.SetInt64(0)
			since = 0
		}
		level.Add(level, big.NewRat(h.n, 1))
		last, since = h.at, since+h.n
	}
	return level, since
}

// used returns what a list of hits, in order of time, counts at now.
func (m model) used(hits []hit, now int64) *big.Rat {
	if m.drains() {
		level, _ := m.level(hits, now)
		return level
	}
	sum, start := new(big.Rat), now-now%m.period
	for _, h := range hits {
		if h.at >= start || (m.algorithm != bucket.FixedWindow && h.at > now-m.period) {
			sum.Add(sum, big.NewRat(h.n, 1))
		}
	}
	return sum
}

func (m model) room(used *big.Rat) int64 {
	return max(floor(new(big.Rat).Sub(big.NewRat(m.most, 1), used)), 0)
}

// A side is a node that decides during a cut: the owner, or one on its right.
type side struct {
	model
	overlay  *overlay.Overlay // nil for the owner
	admitted []hit
}

// healed returns what the owner, which is the first side, counts after the heal.
func healed(sides []*side, now int64) *big.Rat {
	sum := sides[0].used(sides[0].admitted, now)
	for _, s := range sides[1:] {
		if !s.drains() {
			sum.Add(sum, s.used(s.admitted, now))
		} else if _, since := s.level(s.admitted, now); since > 0 { // as if they had all come with the last one
			sum.Add(sum, sides[0].used([]hit{{s.admitted[len(s.admitted)-1].at, since}}, now))
		}
	}
	return sum
}

// Each side of a cut admits what its model does. Afterwards the owner counts the sum, in whichever order
// and however often the chunks come.
func TestCutAndHealAgainstTheModel(t *testing.T) {
	owners, blind := [2]*bucket.Store{newStore(), newStore()}, newStore()
	for _, a := range algorithms {
		t.Run(a.String(), rapid.MakeCheck(func(t *rapid.T) {
			largest := int64(400)
			if a == bucket.SlidingWindow {
				largest = 199 // up to which it is exact
			}
			most := rapid.Int64Range(65, largest).Draw(t, "limit")
			period := rapid.Int64Range(1, 100).Draw(t, "seconds") * int64(time.Second)
			r, sides := ruleOf(a, most, time.Duration(period)), []*side{{model: model{a, most, period}}}
			for range rapid.IntRange(1, 3).Draw(t, "senders") {
				sides = append(sides, &side{model: model{a, rapid.Int64Range(1, most/3).Draw(t, "right"), period}, overlay: overlay.New(blind, 1<<20)})
			}
			owners[0].Clear(0)
			owners[1].Clear(0)
			step := period / 10
			now := noon + rapid.Int64Range(0, 19).Draw(t, "start")*period/20
			for range 40 {
				now += rapid.Int64Range(0, 8).Draw(t, "pause") * step / 8
				s, c := rapid.SampledFrom(sides).Draw(t, "side"), hits(r, rapid.Int64Range(1, 12).Draw(t, "hits"))
				var got bucket.Status
				if s.overlay != nil {
					got = onRight(s.overlay, now, c, s.most)
				} else {
					got, _ = take(owners[0], now, c), take(owners[1], now, c)
				}
				room := s.room(s.used(s.admitted, now))
				if got.Allowed != (c.Hits <= room) {
					t.Fatalf("%d hits on a right of %d: %+v, the model has room for %d", c.Hits, s.most, got, room)
				}
				if got.Allowed {
					s.admitted = append(s.admitted, hit{now, c.Hits})
				}
			}
			var chunks []*bucket.Chunk
			var twice []int
			for i, s := range sides[1:] {
				chunks, twice = append(chunks, &bucket.Chunk{Number: 1, Tallies: s.overlay.Close(now, 0)}), append(twice, i, i)
			}
			var later [2][]bucket.Status
			for o, owner := range owners {
				for _, i := range rapid.Permutation(twice).Draw(t, "order") {
					if _, err := owner.Heal(now, fmt.Sprint(i), now, chunks[i]); err != nil && !errors.Is(err, bucket.ErrCounted) {
						t.Fatal(err)
					}
				}
				for at := now; at < now+2*period; at += period / 7 {
					later[o] = append(later[o], take(owner, at, hits(r, 0)))
				}
			}
			if got, want := later[0][0].Remaining, sides[0].room(healed(sides, now)); got != want {
				t.Errorf("%d remain after the heal, want %d", got, want)
			}
			if !slices.Equal(later[0], later[1]) {
				t.Errorf("two orders give two states:\n%+v\n%+v", later[0], later[1])
			}
		}))
	}
}

// A score counts how the answers after heals differ from those of a meter that saw every admitted hit.
type score struct{ asked, wrongAllows, falseDenials int }

func (s *score) note(allowed, fits bool) {
	if s.asked++; allowed && !fits {
		s.wrongAllows++
	} else if !allowed && fits {
		s.falseDenials++
	}
}

func (s score) String() string {
	return fmt.Sprintf("%.2f %% wrong allows, %.2f %% false denials", 100*float64(s.wrongAllows)/float64(s.asked), 100*float64(s.falseDenials)/float64(s.asked))
}

// The heal of a token or leaky bucket is no exact sum, since the sides drained apart. This test prints
// how far it is off: after each of 3,000 cuts it asks for every number of hits up to the burst.
func TestErrorOfHealedBuckets(t *testing.T) {
	const burst, period = 20, int64(10 * time.Second)
	random, owner := rand.New(rand.NewPCG(1, 2)), newStore()
	o := overlay.New(newStore(), 1<<20)
	var store, modelled score
	now := noon
	for run := range 3000 {
		a := algorithms[run%2]
		r, sides := ruleOf(a, burst, time.Duration(period)), []*side{{model: model{a, burst, period}}, {model: model{a, 4 + random.Int64N(5), period}}}
		owner.Clear(0)
		now += 2 * period
		var all []hit
		pause := period / burst * (4 + random.Int64N(16)) / 4 // twice the mean: 0.4 to 2 times the rate is offered
		for range 5 + random.IntN(40) {
			now += random.Int64N(pause)
			s := sides[random.IntN(5)/3]
			if s == sides[0] && take(owner, now, hits(r, 1)).Allowed || s == sides[1] && onRight(o, now, hits(r, 1), s.most).Allowed {
				s.admitted, all = append(s.admitted, hit{now, 1}), append(all, hit{now, 1})
			}
		}
		deliver(t, o, owner, now)
		m := sides[0].model
		exact, got, want := m.room(m.used(all, now)), take(owner, now, hits(r, 0)).Remaining, m.room(healed(sides, now))
		for n := int64(1); n <= burst; n++ {
			store.note(n <= got, n <= exact)
			modelled.note(n <= want, n <= exact)
		}
	}
	if t.Logf("store: %v; model: %v", store, modelled); store != modelled || store.wrongAllows*100 > store.asked {
		t.Error("want the model's figures, and less than 1 % of wrong allows")
	}
}
