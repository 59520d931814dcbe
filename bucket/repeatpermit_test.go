package bucket

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"
)

// A permitModel has the permits of one bucket, and the checks that took them.
type permitModel struct {
	limit  Limit
	ends   map[Receipt]int64 // of the permits that are held
	checks map[uint64]*modelTake
}

type modelTake struct {
	receipt  Receipt
	at       int64
	byRepeat bool
	attempts int
}

// agrees applies an attempt, and reports whether it got the right answer.
func (m *permitModel) agrees(now int64, c *Charge, got Status) bool {
	maps.DeleteFunc(m.ends, func(_ Receipt, end int64) bool { return end <= now })
	switch take := m.checks[c.CheckID]; {
	case take == nil:
	case m.ends[take.receipt] != 0:
		take.attempts++
		return got.Allowed && got.Receipt == take.receipt
	case (take.byRepeat || c.CheckAge > 0) && now < take.at+int64(m.limit.TTL):
		return !got.Allowed && got.Receipt == 0 && got.RetryAfter == m.limit.TTL-time.Duration(now-take.at)
	case got.Receipt == take.receipt:
		return false
	}
	delete(m.checks, c.CheckID)
	if int64(len(m.ends)) == m.limit.Count {
		return !got.Allowed
	}
	m.ends[got.Receipt] = now + int64(m.limit.TTL)
	m.checks[c.CheckID] = &modelTake{got.Receipt, now, c.CheckAge > 0, 1}
	return got.Allowed
}

func (m *permitModel) undo(id uint64, receipt Receipt) {
	take := m.checks[id]
	if take == nil || take.receipt != receipt {
		return
	}
	take.attempts--
	if take.attempts == 0 {
		delete(m.ends, receipt)
		delete(m.checks, id)
	}
}

func TestRepeatGetsNoPermitThatHasEnded(t *testing.T) {
	rule := &Rule{Limit: Limit{Algorithm: Concurrency, Count: 2, TTL: 10 * time.Second}, Version: 1}
	roomy := &Rule{Limit: Limit{Algorithm: FixedWindow, Count: 1000, Period: time.Hour}, Hash: Hash{Hi: 1}, Version: 1}
	for seed := range uint64(300) {
		random, b := rand.New(rand.NewPCG(seed, 0)), newBooks(t)
		m := permitModel{rule.Limit, map[Receipt]int64{}, map[uint64]*modelTake{}}
		answers := map[uint64][]Receipt{} // that were not undone, by check
		for step := range 40 {
			c := Charge{Hash: Hash{Hi: 7}, Rule: rule, Hits: 1, CheckID: 1 + random.Uint64N(3)}
			own := answers[c.CheckID]
			switch event := random.IntN(10); {
			case event < 5 || len(own) == 0:
				c.CheckAge = time.Duration(random.IntN(2)) * time.Second
				var got [2]Status
				charges := []Charge{c, {Rule: roomy, Hits: 1}}
				b.Take(b.now, charges[:1+seed%2], got[:])
				if !m.agrees(b.now, &c, got[0]) {
					t.Fatalf("seed %d, step %d: check %d of age %v got %+v beside %v", seed, step, c.CheckID, c.CheckAge, got[0], m.ends)
				}
				if got[0].Allowed {
					answers[c.CheckID] = append(own, got[0].Receipt)
				}
			case event == 5:
				b.Release(b.now, &c, own[len(own)-1])
				delete(m.ends, own[len(own)-1])
			case event == 6:
				c.Intent = Renew
				b.Release(b.now, &c, own[0])
				if m.ends[own[0]] > b.now {
					m.ends[own[0]] = b.now + int64(rule.Limit.TTL)
				}
			case event == 7:
				b.Refund(b.now, &c, own[0])
				m.undo(c.CheckID, own[0])
				answers[c.CheckID] = own[1:]
			case random.IntN(8) == 0:
				b.Reset(b.now, &c)
				clear(m.ends)
			default:
				b.now += int64(5 * time.Second)
			}
		}
	}
}
