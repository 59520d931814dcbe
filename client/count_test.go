package client

import (
	"bytes"
	"encoding/json"
	"flag"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

var rewriteSteps = flag.Bool("rewrite-steps", false, "write sdk/test/count-steps.jsonl from its seed")

// stepsFile has one countStep a line. The SDKs replay it too.
const stepsFile = "../sdk/test/count-steps.jsonl"

// A countStep is one thing that happens to a count at a time, and what the count says afterwards. Times are seconds.
type countStep struct {
	// Op is "new" for an unused count, "renumber", "learn" or "take". Cost is negative for hits that are given back.
	Op    string        `json:"op"`
	At    float64       `json:"at"`
	Cost  float64       `json:"cost"`
	Asked float64       `json:"asked,omitempty"`
	Given *stepsVerdict `json:"given,omitempty"`
	// Want has remaining, reset, and the retry times of the costs 1 and 3.
	Want [4]float64 `json:"want"`
}

type stepsVerdict struct {
	Algorithm  string  `json:"algorithm"`
	Limit      uint64  `json:"limit"`
	Window     float64 `json:"window"`
	Allowed    bool    `json:"allowed"`
	Remaining  uint64  `json:"remaining"`
	Reset      float64 `json:"reset"`
	RetryAfter float64 `json:"retry_after"`
}

// stepSeconds returns a time as the JSON of a verdict has it.
func stepSeconds(d time.Duration) float64 {
	if d == Never {
		return -1
	}
	return d.Round(time.Microsecond).Seconds()
}

func (s *countStep) apply(c *count) [4]float64 {
	switch g := s.Given; s.Op {
	case "new":
		*c = count{}
		fallthrough
	case "renumber":
		c.renumber(g.Algorithm, float64(g.Limit), g.Window)
	case "learn":
		c.learn(&LimitStatus{
			Allowed: g.Allowed, Algorithm: g.Algorithm, Limit: g.Limit, Window: duration(g.Window), Remaining: g.Remaining,
			Reset: duration(g.Reset), RetryAfter: duration(g.RetryAfter),
		}, s.Cost, s.Asked, s.At)
	case "take":
		c.take(s.Cost, s.At)
	}
	var status LimitStatus
	c.describe(&status, s.At)
	return [4]float64{float64(status.Remaining), stepSeconds(status.Reset), stepSeconds(c.retryAfter(1, s.At)), stepSeconds(c.retryAfter(3, s.At))}
}

// seededSteps returns the steps of one key. Its verdicts come from the node's own arithmetic.
func seededSteps(random *rand.Rand, algorithm limit.Algorithm, least int64) (steps []countStep) {
	l := limit.Limit{Algorithm: algorithm, Count: least + random.Int64N(9), Period: time.Minute}
	if l.Drains() {
		l.Burst = 2 + random.Int64N(9)
	}
	var state limit.State
	place := &limit.Place{Heap: &limit.Heap{Budget: limit.NewBudget(1 << 20)}}
	var c count
	now := int64(time.Hour)
	for i := range 24 {
		now += random.Int64N(12_000) * int64(time.Millisecond)
		s := countStep{Op: "take", At: stepSeconds(time.Duration(now)), Cost: float64(1 + random.IntN(3))}
		numbers := stepsVerdict{Algorithm: algorithm.String(), Limit: uint64(l.Most()), Window: stepSeconds(l.Window(now))}
		switch draw := random.IntN(12); {
		case i == 0:
			s.Op, s.Given = "new", &numbers
		case draw == 0:
			numbers.Limit++
			s.Op, s.Given = "renumber", &numbers
		case draw < 5:
			var told limit.Status
			l.Step(&told, &state, place, now, int64(s.Cost), true)
			numbers.Allowed, numbers.Remaining = told.Allowed, uint64(told.Remaining)
			numbers.Reset, numbers.RetryAfter = stepSeconds(told.Reset), stepSeconds(told.RetryAfter)
			s.Op, s.Given, s.Asked = "learn", &numbers, math.Floor(s.At)-float64(random.IntN(8))
		case draw == 5:
			s.Cost = -s.Cost
		}
		s.Want = s.apply(&c)
		steps = append(steps, s)
	}
	return steps
}

func writeSteps(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 9))
	var text bytes.Buffer
	var steps []countStep
	for range 4 {
		for _, algorithm := range []limit.Algorithm{limit.TokenBucket, limit.LeakyBucket, limit.FixedWindow, limit.SlidingWindow} {
			steps = append(steps, seededSteps(random, algorithm, 2)...)
		}
	}
	for _, s := range append(steps, seededSteps(random, limit.SlidingWindow, 500)...) { // whose hits share slots
		if err := json.NewEncoder(&text).Encode(s); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(stepsFile, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCountReplaysTheSharedSteps(t *testing.T) {
	if *rewriteSteps {
		writeSteps(t)
	}
	text, err := os.ReadFile(stepsFile)
	if err != nil || len(text) == 0 {
		t.Fatalf("%d bytes of steps, %v", len(text), err)
	}
	var c count
	for line := range bytes.Lines(text) {
		var s countStep
		if err := json.Unmarshal(line, &s); err != nil {
			t.Fatal(err)
		}
		for i, got := range s.apply(&c) {
			if math.Abs(got-s.Want[i]) > 1e-4 {
				t.Fatalf("number %d is %v after %s", i, got, line)
			}
		}
	}
}

// Without a node, no period of a sliding window has more than its count, and a caller 1 % below that is not denied.
func TestCountKeepsThePromiseOfASlidingWindow(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, most := range []int{20, 100, 1000} {
		var c count
		c.renumber("sliding_window", float64(most), 60)
		var admitted []float64 // of the last period
		for now := 1.0; now < 400; now += random.ExpFloat64() * 3 / float64(most) {
			for len(admitted) > 0 && admitted[0] <= now-60 {
				admitted = admitted[1:]
			}
			allowed := c.retryAfter(1, now) == 0
			if allowed {
				c.take(1, now)
				admitted = append(admitted, now)
			}
			if len(admitted) > most || (!allowed && len(admitted) < most*99/100) {
				t.Fatalf("%d of %d hits in the period up to %v s; allowed = %t", len(admitted), most, now, allowed)
			}
		}
	}
}

// A nodeWindow is a sliding window of 100 hits a minute at a node, and a client's count of it.
type nodeWindow struct {
	count
	state limit.State
	place limit.Place
}

// check decides one hit at the node. The client learns the verdict if the request is its own.
func (w *nodeWindow) check(now float64, own bool) bool {
	if w.place.Heap == nil {
		w.place.Heap = &limit.Heap{Budget: limit.NewBudget(1 << 20)}
	}
	l := limit.Limit{Algorithm: limit.SlidingWindow, Count: 100, Period: time.Minute}
	var s limit.Status
	l.Step(&s, &w.state, &w.place, int64(duration(now)), 1, true)
	if own {
		w.learn(&LimitStatus{
			Allowed: s.Allowed, Algorithm: "sliding_window", Limit: 100, Window: time.Minute, Remaining: uint64(s.Remaining),
			Reset: s.Reset, RetryAfter: s.RetryAfter,
		}, 1, now, now)
	}
	return s.Allowed
}

// The periods across the beginning of an outage have no more than the count either, whenever the client has begun to see verdicts.
func TestCountOfASlidingWindowGoesOnFromItsVerdicts(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for range 200 {
		var w nodeWindow
		var admitted []float64 // of the last period
		perSecond, outage := 0.5+4*random.Float64(), 10+200*random.Float64()
		started := (outage - 5) * random.Float64()
		for now := 1.0; now < outage+130; now += random.ExpFloat64() / perSecond {
			admitted = slices.DeleteFunc(admitted, func(at float64) bool { return at <= now-60+1e-3 })
			var allowed bool
			if now < outage || !w.told {
				allowed = w.check(now, now >= started)
			} else if allowed, perSecond = w.retryAfter(1, now) == 0, 20; allowed {
				w.take(1, now)
			}
			if allowed {
				admitted = append(admitted, now)
			}
			if len(admitted) > 100 {
				t.Fatalf("%d hits in the minute up to %v s, with verdicts from %v to %v s", len(admitted), now, started, outage)
			}
		}
	}
}

// A caller 5 % below a sliding window is not denied in an outage, also if its requests are spread over several processes.
func TestCountOfASlidingWindowDeniesNoSteadyCaller(t *testing.T) {
	for _, processes := range []int{1, 2, 5} {
		for outage := 10.0; outage < 200; outage += 7 {
			var w nodeWindow
			for i := range 500 {
				switch now, own := 1+float64(i)*60/94, i%processes == 0; {
				case now < outage:
					w.check(now, own)
				case !own:
				case w.retryAfter(1, now) != 0:
					t.Fatalf("%d processes, no node from %v s: denied at %v s", processes, outage, now)
				default:
					w.take(1, now)
				}
			}
		}
	}
}
