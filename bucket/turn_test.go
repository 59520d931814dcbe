package bucket_test

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

func leakyRule(perSecond int64, version bucket.PolicyVersion) *bucket.Rule {
	l := bucket.Limit{Algorithm: bucket.LeakyBucket, Count: perSecond, Period: time.Second, Burst: perSecond, MaxWait: -1}
	return rule(1, l, version, bucket.FailLocal)
}

// A bookedTurn is a charge that waits, and what its bucket said.
type bookedTurn struct {
	bucket.Charge
	bucket.Status
}

// bookTurns books n turns of one key, and fails the test unless the first comes after want.
func bookTurns(t *testing.T, s *bucket.Store, r *bucket.Rule, n int, want time.Duration) []bookedTurn {
	t.Helper()
	all, status := make([]bookedTurn, n), make([]bucket.Status, 1)
	for i := range all {
		c := bucket.Charge{Hash: key(1), Rule: r, Hits: 1, Extra: &bucket.Extra{MaxWait: 10 * time.Minute}}
		s.Take(at, []bucket.Charge{c}, status)
		all[i] = bookedTurn{c, status[0]}
	}
	if !all[0].Allowed || all[0].Wait != want {
		t.Fatalf("allowed %v with a wait of %v, want a turn in %v", all[0].Allowed, all[0].Wait, want)
	}
	return all
}

// undo refunds a turn as a node does if another owner has denied its request.
func (b *bookedTurn) undo(s *bucket.Store) { s.Refund(at, &b.Charge, b.Receipt) }

func TestAnUndoneTurnIsNotGivenTwice(t *testing.T) {
	s, r := newStore(), leakyRule(10, 1)
	bookTurns(t, s, r, 5, 0)[2].undo(s)
	bookTurns(t, s, r, 1, 200*time.Millisecond)[0].undo(s)
	bookTurns(t, s, r, 1, 200*time.Millisecond)
	bookTurns(t, s, r, 1, 500*time.Millisecond)
}

func TestAResetForgetsFreeTurns(t *testing.T) {
	s, r := newStore(), leakyRule(10, 1)
	turns := bookTurns(t, s, r, 5, 0)
	turns[2].undo(s)
	s.Reset(at, &turns[0].Charge)
	bookTurns(t, s, r, 5, 0)
	turns[3].undo(s)
	bookTurns(t, s, r, 1, 500*time.Millisecond)
}

func TestANewOwnerKnowsOfBookedTurns(t *testing.T) {
	old, s, partition := newStore(), newStore(), key(1).Partition()
	turns := bookTurns(t, old, leakyRule(10, 1), 100, 0)
	s.SetState(partition, bucket.Shadow)
	for _, section := range old.Export(at, partition) {
		if err := s.Import(partition, section); err != nil {
			t.Fatal(err)
		}
	}
	s.SetState(partition, bucket.Serving)
	turns[50].undo(s)
	bookTurns(t, s, leakyRule(10, 1), 1, 5*time.Second)
	bookTurns(t, s, leakyRule(8, 2), 1, 10025*time.Millisecond)
}

// At half the rate, the time of one earlier turn must not count as that of two.
func TestATurnOfAnotherFactorStaysTaken(t *testing.T) {
	s, r := newStore(), leakyRule(10, 1)
	r.Signal = 7
	turns := bookTurns(t, s, r, 5, 0)
	s.SetFactors(map[bucket.Signal]bucket.Factor{7: bucket.Unscaled / 2})
	later := bookTurns(t, s, r, 2, 500*time.Millisecond)
	turns[3].undo(s)
	later[0].undo(s)
	bookTurns(t, s, r, 1, 500*time.Millisecond)
}

func TestFreeTurnsAreBounded(t *testing.T) {
	const most = 1024
	s, r := newStore(), leakyRule(10, 1)
	turns := bookTurns(t, s, r, 4000, 0)
	for i := 1; i < len(turns)-1; i += 2 {
		turns[i].undo(s)
	}
	bookTurns(t, s, r, most, 100*time.Millisecond)
	bookTurns(t, s, r, 1, 400*time.Second)
}
