package bucket_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// copiers copy a partition for a replica, for a snapshot and as a whole. They return the sections of the copy.
var copiers = []func(s *bucket.Store, now int64, partition int) [][]byte{
	func(s *bucket.Store, now int64, partition int) [][]byte {
		changes, _ := s.Changes(now, partition, 0, nil, 1<<20)
		return [][]byte{changes}
	},
	func(s *bucket.Store, now int64, partition int) [][]byte {
		changes, _, _ := s.ColdChanges(now, partition, nil, 1<<20)
		return [][]byte{changes}
	},
	(*bucket.Store).Export,
}

// holds reports whether a store that has imported a copy would free a permit.
func holds(t *testing.T, sections [][]byte, c *bucket.Charge, permit bucket.Receipt) bool {
	t.Helper()
	s, partition := newStore(), c.Hash.Partition()
	s.SetState(partition, bucket.Shadow)
	for _, section := range sections {
		if err := s.Import(partition, section); err != nil {
			t.Fatal(err)
		}
	}
	s.SetState(partition, bucket.Serving)
	return serving(s.Release(at, c, permit)) > 0
}

func TestNoCopyHasAPermitThatWasReleasedUncopied(t *testing.T) {
	r := rule(1, bucket.Limit{Algorithm: bucket.Concurrency, Count: 40, TTL: time.Hour}, 1, bucket.FailLocal)
	c := bucket.Charge{Hash: key(1), Rule: r}
	uncopied, copied := 0, 0
	for seed := range uint64(4) {
		random, s, partition := rand.New(rand.NewPCG(seed, 0)), newStore(), c.Hash.Partition()
		s.Capture(partition, 0, true)
		s.Capture(partition, bucket.ColdCopy, true)
		var held []bucket.Receipt
		var newest [][]byte // a permit that any copy has, and that is still held, is in the newest one too
		copyAtTimes := func() {
			if random.IntN(10<<seed) != 0 {
				return
			}
			if sections := copiers[random.IntN(len(copiers))](s, at, partition); len(slices.Concat(sections...)) > 0 {
				newest = sections
			}
		}
		for step := range 300 {
			copyAtTimes()
			if len(held) == 0 || random.IntN(5) < 3 {
				if got := take(s, at, c.Hash, r, 1); got.Allowed {
					held = append(held, got.Receipt)
				}
				continue
			}
			i := random.IntN(len(held))
			permit, before := held[i], newest
			held = slices.Delete(held, i, i+1)
			s.Release(at, &c, permit)
			copyAtTimes()
			switch isUncopied, isHeld := s.ReleasedUncopied(&c, permit), holds(t, before, &c, permit); {
			case isUncopied && isHeld:
				t.Fatalf("seed %d, step %d: a copy has a permit that was released uncopied", seed, step)
			case isUncopied:
				uncopied++
			case isHeld:
				copied++
			}
		}
	}
	if uncopied < 50 || copied < 50 {
		t.Errorf("%d permits were released uncopied and %d after a copy, want at least 50 of each", uncopied, copied)
	}
}

func TestPermitsThatEndWithoutAReleaseLeaveNoRecord(t *testing.T) {
	s, r := newStore(), rule(1, bucket.Limit{Algorithm: bucket.Concurrency, Count: 1, TTL: time.Hour}, 1, bucket.FailLocal)
	c := bucket.Charge{Hash: key(1), Rule: r, Hits: 1}
	s.Capture(c.Hash.Partition(), 0, true)
	for range 100 {
		s.Refund(at, &c, take(s, at, c.Hash, r, 1).Receipt)
		s.Changes(at, c.Hash.Partition(), 0, nil, 1<<20)
	}
	permit := take(s, at, c.Hash, r, 1).Receipt
	if serving(s.Release(at, &c, permit)) != 1 || !s.ReleasedUncopied(&c, permit) {
		t.Error("a permit that no copy has had was not released uncopied")
	}
}
