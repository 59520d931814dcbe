package fairqueue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const deadline = 500 * time.Millisecond

// A source sends calls at a steady pace. Each keeps its turn for a microsecond for every 10 bytes, so the three
// seats of one processor serve about 900 calls of 32 KiB a second.
type source struct {
	flow       Flow
	size, rate int

	mu                   sync.Mutex
	served, prompt, shed int // prompt calls waited less than 20 ms
	longest              time.Duration
}

func (s *source) call(q *Queue) {
	began := time.Now()
	turn, ok := q.Enter(context.Background(), s.size, func() Flow { return s.flow })
	waited := time.Since(began)
	if ok {
		time.Sleep(time.Duration(s.size/10) * time.Microsecond)
		turn.Leave()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.longest = max(s.longest, waited)
	switch {
	case !ok:
		s.shed++
	case waited < 20*time.Millisecond:
		s.prompt++
		fallthrough
	default:
		s.served++
	}
}

// run lets sources send for two seconds of virtual time.
func run(t *testing.T, memory int64, sources ...*source) {
	synctest.Test(t, func(t *testing.T) {
		q := New(Config{Processors: 1, Memory: memory, Timeout: deadline})
		var wg sync.WaitGroup
		for _, s := range sources {
			wg.Go(func() {
				for range 2 * s.rate {
					wg.Go(func() { s.call(q) })
					time.Sleep(time.Second / time.Duration(s.rate))
				}
			})
		}
		wg.Wait()
		for _, l := range []*lane{&q.small, &q.large} {
			l.mu.Lock()
			if l.running != [2]int64{} || l.waiting.bytes != 0 || len(l.waiting.parts) != 0 {
				t.Errorf("an idle lane has turns %v and %d bytes in %d groups", l.running, l.waiting.bytes, len(l.waiting.parts))
			}
			l.mu.Unlock()
		}
	})
}

func TestOverloadKeepsTheCapacityAndServesTheNewest(t *testing.T) {
	s := &source{size: seat, rate: 4000}
	run(t, 1<<30, s)
	if s.served < 1800 || s.prompt < 1500 || s.longest > deadline/3 {
		t.Errorf("%d calls were served, %d promptly, and the longest wait was %v; want 1800, 1500 and at most %v",
			s.served, s.prompt, s.longest, deadline/3)
	}
}

func TestModestCallersAreServedDuringAFlood(t *testing.T) {
	for _, memory := range []int64{1 << 30, 1 << 20} { // calls are refused for their age, or for memory
		flood := &source{flow: Flow{"shop", "shop", "a"}, size: seat, rate: 3000}
		modest := map[string]*source{
			"another domain": {flow: Flow{"bank", "bank", "a"}, size: seat, rate: 200},
			"another caller": {flow: Flow{"shop", "shop", "b"}, size: seat, rate: 100},
			"small calls":    {flow: flood.flow, size: 50, rate: 500},
		}
		run(t, memory, append(slices.Collect(maps.Values(modest)), flood)...)
		for name, s := range modest {
			if s.prompt != 2*s.rate {
				t.Errorf("%s with %d bytes: %d of %d calls were served promptly", name, memory, s.prompt, 2*s.rate)
			}
		}
		if flood.shed == 0 {
			t.Error("the flood was never refused")
		}
	}
}

func TestGroupsGetEqualBytes(t *testing.T) {
	one := &source{flow: Flow{Group: "bank"}, size: seat, rate: 1000}
	all := []*source{one}
	for i := range 10 {
		all = append(all, &source{flow: Flow{Group: "shop", Caller: fmt.Sprint(i)}, size: 4 * seat, rate: 100})
	}
	run(t, 1<<30, all...)
	many := 0
	for _, s := range all[1:] {
		many += s.served * s.size
	}
	if ratio := float64(many) / float64(one.served*one.size); ratio < 0.9 || ratio > 1.1 {
		t.Errorf("ten callers with large calls got %.2f times the bytes of one caller in another group, want 1", ratio)
	}
}

func TestWaits(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct {
		name                      string
		deadline, roundTrip, want time.Duration
		admitted                  bool
	}{
		{"turns that hang stop counting", deadline, 0, 80 * ms, true},
		{"a short deadline", 30 * ms, 0, 10 * ms, false},
		{"distant owners", deadline, 20 * ms, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := New(Config{Processors: 1, Memory: 1 << 20, RoundTrip: func() time.Duration { return tt.roundTrip }})
			for range seatsPerProcessor {
				q.Enter(t.Context(), seat, nil)
			}
			ctx, cancel := context.WithTimeout(t.Context(), tt.deadline)
			defer cancel()
			_, admitted := q.Enter(ctx, seat, func() Flow { return Flow{} })
			if admitted != tt.admitted || q.now() != tt.want {
				t.Errorf("%s: admitted = %v after %v, want %v after %v", tt.name, admitted, q.now(), tt.admitted, tt.want)
			}
		})
	}
}

func TestAFreeTurnAllocatesNothing(t *testing.T) {
	q := New(Config{Processors: 1})
	if n := testing.AllocsPerRun(200, func() {
		turn, _ := q.Enter(t.Context(), 50, nil)
		turn.Leave()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
