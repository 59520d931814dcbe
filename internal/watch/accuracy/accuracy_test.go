package accuracy

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"
	"unsafe"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/oracle"
)

const (
	tokens = "{algorithm: token_bucket, rate: 20/s, burst: 40}"
	window = "{algorithm: fixed_window, rate: 200/10s}"
)

// Each admits about 20 hits a second.
var algorithms = []string{
	tokens, window,
	"{algorithm: token_bucket, rate: 1200/1m}",
	"{algorithm: leaky_bucket, rate: 20/s, burst: 40, max_wait: 1s}",
	"{algorithm: fixed_window, rate: 1200/minute, zone: Asia/Kolkata}",
	"{algorithm: sliding_window, rate: 200/10s}",
	"{rate: 300/15s}",
	"{algorithm: sliding_window, rate: 60/3s}",
	"{algorithm: sliding_log, rate: 200/10s}",
	"{algorithm: concurrency, permits: 100, ttl: 5s}",
}

func (r *rig) wantExact(least int64) tally {
	r.t.Helper()
	got := r.counted()
	if r.t.Log(got); got.over != 0 || got.under != 0 || got.judged < least {
		r.t.Errorf("got %v; want nothing wrong, and at least %d judged", got, least)
	}
	return got
}

// wantAlarm has the condition of the alert WeirInexact.
func (r *rig) wantAlarm() {
	r.t.Helper()
	got := r.counted()
	if r.t.Log(got); float64(got.over) <= 0.001*float64(got.judged) {
		r.t.Errorf("got %v; want more than 0.1 %% over", got)
	}
}

func TestExactOwners(t *testing.T) {
	for _, limits := range algorithms {
		t.Run(limits, func(t *testing.T) {
			t.Parallel()
			r, asked := newRig(t, limits), int64(0)
			r.nodes[1].ahead, r.nodes[2].ahead = 7*time.Millisecond, -3*time.Millisecond
			r.run(90*time.Second, 30, func() {
				q := request("7")
				q.Hits = 1 + r.random.Int64N(3)
				r.any().check(q)
				asked++
			})
			got := r.wantExact(asked / 2)
			for _, n := range got.leftOut {
				got.judged += n
			}
			if got.judged > asked {
				t.Errorf("%d checks are counted, and %d were made", got.judged, asked)
			}
		})
	}
}

func TestBurstsAtASlidingWindow(t *testing.T) {
	window := oracle.Limit{Count: 300, Period: 5 * time.Second}
	for _, c := range oracle.Callers {
		r, due, hits := newRig(t, "{rate: 300/5s}"), int64(0), int64(0)
		r.run(150*time.Second, 100, func() {
			now := r.buckets.Now()
			if now < due {
				return
			}
			if hits > 0 {
				q := request("7")
				q.Hits = hits
				r.any().check(q)
			}
			var wait time.Duration
			wait, hits = c.Next(window, now)
			due = now + int64(wait)
		})
		r.wantExact(10)
	}
}

func TestOneInFiftyTooMany(t *testing.T) {
	for name, seed := range map[string]func(*rig){"lenient": (*rig).lenient, "forgetful": (*rig).forgetful} {
		for _, limits := range algorithms {
			if name == "forgetful" && limits == algorithms[len(algorithms)-1] {
				continue // permits are not given back by number
			}
			t.Run(name+limits, func(t *testing.T) {
				t.Parallel()
				r := newRig(t, limits)
				seed(r)
				r.run(90*time.Second, 60, r.oneUser)
				r.wantAlarm()
			})
		}
	}
}

// Few of many keys reach their limit, and the sample finds them.
func TestFaultAmongManyKeys(t *testing.T) {
	t.Parallel()
	r := newRig(t, "{algorithm: token_bucket, rate: 10/s}")
	zipf := rand.NewZipf(r.random, 1.1, 1, 1_000_000)
	r.forgetful()
	r.run(time.Minute, 800, func() { r.any().check(request(strconv.FormatUint(zipf.Uint64(), 10))) })
	r.wantAlarm()
}

// The notes of busy keys merge. They stay within the memory, and are good for judging.
func TestBusyKeys(t *testing.T) {
	for _, limits := range []string{"{algorithm: token_bucket, rate: 500/s}", "{algorithm: fixed_window, rate: 2500/5s}"} {
		for _, faulty := range []bool{false, true} {
			t.Run(fmt.Sprint(limits, faulty), func(t *testing.T) {
				t.Parallel()
				r := newRig(t, limits)
				if faulty {
					r.forgetful()
				}
				r.run(40*time.Second, 1000, func() {
					if r.nodes[1].check(request("7")); r.nodes[0].meter.Bytes() > keyBytes {
						t.Fatalf("one key takes %d bytes, want at most %d", r.nodes[0].meter.Bytes(), keyBytes)
					}
				})
				if faulty {
					r.wantAlarm()
				} else if got := r.wantExact(5000); got.leftOut[byOverflow] == 0 {
					t.Error("no note was merged")
				}
			})
		}
	}
	if size := unsafe.Sizeof(note{}); size > noteBytes {
		t.Errorf("a note has %d bytes, and %d are counted", size, noteBytes)
	}
}

func TestBatches(t *testing.T) {
	for _, limits := range []string{tokens, window, "{algorithm: sliding_log, rate: 200/10s}"} {
		for _, faulty := range []bool{false, true} {
			t.Run(fmt.Sprint(limits, faulty), func(t *testing.T) {
				t.Parallel()
				r := newRig(t, limits)
				if faulty {
					r.forgetful()
				}
				r.run(time.Minute, 4, func() {
					var batch []limiter.Request
					for range 2 * manyVerdicts {
						q := request(strconv.Itoa(r.random.IntN(3)))
						q.Hits, q.Peek = 1+r.random.Int64N(8)/7, r.random.IntN(20) == 0
						batch = append(batch, q)
					}
					r.any().check(batch...)
				})
				if faulty {
					r.wantAlarm()
				} else {
					r.wantExact(3000)
				}
			})
		}
	}
}

func TestWrongDenials(t *testing.T) {
	for _, limits := range []string{tokens, window, "{algorithm: sliding_log, rate: 100/5s}"} {
		r, n := newRig(t, limits), 0
		r.fault = func(b *charge.Batch) {
			n++
			b.Items[0].Peek = n%50 == 0
			if r.buckets.Decide(t.Context(), b); n%50 == 0 {
				b.Items[0].Allowed, b.Statuses[0].Allowed = false, false
			}
		}
		r.run(time.Minute, 10, r.oneUser)
		if got := r.counted(); got.under == 0 || got.under > 12 || got.over != 0 {
			t.Errorf("%s: got %v; want some of 12 denials under", limits, got)
		}
	}
}

func TestReleasedPermits(t *testing.T) {
	r := newRig(t, "{algorithm: concurrency, permits: 5, ttl: 3s}")
	var held [][]byte
	r.run(time.Minute, 40, func() {
		if v := r.any().check(request("7")); v.Allowed {
			held = append(held, v.Limits[0].AppendPermit(nil))
		}
		if len(held) > 0 && r.random.IntN(2) == 0 {
			if _, err := r.any().limiter.Release(t.Context(), held[:1]); err != nil {
				t.Fatal(err)
			}
			held = held[1:]
		}
	})
	r.wantExact(1500)
}

func TestBookedTurns(t *testing.T) {
	r := newRig(t, tokens)
	r.run(25*time.Second, 40, r.oneUser)
	r.run(10*time.Second, 40, func() {
		q := request("7")
		q.MaxWait = time.Minute
		r.any().check(q)
	})
	r.run(45*time.Second, 40, r.oneUser)
	r.wantExact(1000)
}

func TestRenewedPermits(t *testing.T) {
	r := newRig(t, "{algorithm: concurrency, permits: 1, ttl: 3s}")
	held := [][]byte{r.any().check(request("7")).Limits[0].AppendPermit(nil)}
	for range 30 {
		r.run(time.Second, 20, r.oneUser)
		_, err := r.any().limiter.Renew(t.Context(), held)
		r.must(err)
	}
	r.run(time.Minute, 20, r.oneUser)
	r.wantExact(300)
}

// behindTheBack resets the key where no meter sees it, as the loss of a node does.
func (r *rig) behindTheBack() {
	found, err := r.nodes[0].limiter.Inspect(context.Background(), request("7"), "")
	if err != nil {
		r.t.Fatal(err)
	}
	r.must(r.buckets.Reset(context.Background(), []bucket.Charge{{Hash: found.Limits[0].Hash, Rule: found.Limits[0].Limit.Rule}}))
}

func (r *rig) must(err error) {
	if r.t.Helper(); err != nil {
		r.t.Fatal(err)
	}
}

// once makes one check, whose outcome change falsifies.
func (r *rig) once(hits int64, change func(*charge.Batch)) {
	r.fault = func(b *charge.Batch) {
		r.buckets.Decide(context.Background(), b)
		change(b)
	}
	q := request("7")
	q.Hits = hits
	r.any().check(q)
	r.fault = nil
}

// makeRoom lets time pass with few checks, after which 30 hits fit.
func (r *rig) makeRoom() { r.run(8*time.Second, 2, r.oneUser) }

func (r *rig) adjust(intent bucket.Intent) {
	q := request("7")
	q.Intent, q.Hits = intent, 30
	r.any().check(q)
}

// settle reserves hits as soon as they fit, and settles them a little later.
func (r *rig) settle(reserved, final int64) {
	q := request("7")
	q.Reserve, q.Hits = true, reserved
	var reservation []byte
	for reservation == nil {
		r.run(100*time.Millisecond, 10, func() {
			if v := r.any().check(q); v.Allowed {
				reservation = v.AppendReservation(nil)
			}
		})
	}
	r.run(500*time.Millisecond, 60, r.oneUser)
	r.must(r.any().limiter.Settle(context.Background(), reservation, final))
}

// Each event makes an exact owner look wrong to a judge that does not know of it.
func TestWhatIsLeftOut(t *testing.T) {
	for _, tt := range []struct {
		name  string
		why   reason
		event func(r *rig)
	}{
		{"nothing explains it", 0, (*rig).behindTheBack},
		{"reset", byAdjustment, func(r *rig) {
			_, err := r.any().limiter.Reset(context.Background(), request("7"), "")
			r.must(err)
		}},
		{"refund", byAdjustment, func(r *rig) { r.adjust(bucket.Return) }},
		{"report", byAdjustment, func(r *rig) { r.adjust(bucket.Report) }},
		{"settled for less", byAdjustment, func(r *rig) { r.settle(30, 1) }},
		{"settled for more", byAdjustment, func(r *rig) { r.settle(1, 30) }},
		{"pause", byAdjustment, func(r *rig) {
			_, err := r.any().limiter.Pause(context.Background(), request("7"), "user", 8)
			r.must(err)
		}},
		{"higher limit", byPolicy, func(r *rig) { r.apply("{algorithm: token_bucket, rate: 30/s, burst: 90}") }},
		{"degraded", byDegraded, func(r *rig) {
			r.once(1, func(b *charge.Batch) { b.Statuses[0].Degraded = bucket.Replica })
			r.behindTheBack()
		}},
		{"error after the take", byError, func(r *rig) {
			r.makeRoom()
			r.once(30, func(b *charge.Batch) { b.Items[0].Err = context.DeadlineExceeded })
		}},
		{"another owner refused", byOtherLimit, func(r *rig) {
			r.makeRoom()
			r.once(30, func(b *charge.Batch) { b.Statuses[0].Receipt = 0 })
		}},
		{"new owner", byMembers, func(r *rig) { r.epoch++; r.behindTheBack() }},
		{"a crash that is noticed late", byMembers, func(r *rig) {
			r.behindTheBack()
			r.run(5*time.Second, 60, r.oneUser)
			r.epoch++
		}},
		{"silent member", byMembers, func(r *rig) { r.silence(2) }},
		{"silent judge", byMembers, func(r *rig) { r.silence(0) }},
		{"a clock jumps", byClock, func(r *rig) { r.nodes[1].ahead = 100 * time.Millisecond }},
		{"slow call", byDelay, func(r *rig) {
			r.makeRoom()
			slow := limiter.Batch{Requests: []limiter.Request{request("7")}}
			slow.Requests[0].Hits = 30
			r.fault = func(b *charge.Batch) {
				r.buckets.Decide(context.Background(), b)
				r.fault = nil
				r.run(7*time.Second, 60, r.oneUser)
			}
			r.any().limiter.Check(context.Background(), &slow)
		}},
	} {
		for _, limits := range []string{tokens, window} {
			t.Run(tt.name+limits, func(t *testing.T) {
				t.Parallel()
				r := newRig(t, limits)
				r.run(25*time.Second, 40, r.oneUser)
				before := r.counted()
				tt.event(r)
				r.run(35*time.Second, 40, r.oneUser)
				if tt.why == 0 {
					r.wantAlarm()
				} else if got := r.wantExact(before.judged + 400); got.leftOut[tt.why] <= before.leftOut[tt.why] {
					t.Errorf("got %v; want more left out as %s", got, reasonNames[tt.why])
				}
			})
		}
	}
}

// silence cuts a node off for a while, in which it refunds.
func (r *rig) silence(i int) {
	r.nodes[i].silent = true
	r.run(14*time.Second, 40, func() {
		q := request("7")
		q.Intent = bucket.Return
		r.nodes[i].check(q)
		r.oneUser()
	})
	r.nodes[i].silent = false
}

func TestUnusualLimits(t *testing.T) {
	for limits, least := range map[string]int64{
		"{algorithm: token_bucket, rate: 20/s, block: 1s}":                    100,
		"{algorithm: fixed_window, rate: 100/day, anchor: {hour: '10:01'}}":   0,
		"{algorithm: fixed_window, rate: 1/1ms}":                              0,
		"{algorithm: token_bucket, rate: 0/s}":                                1000,
		"{algorithm: token_bucket, rate: 1_000_000_000/s}":                    1000,
		"{algorithm: token_bucket, rate: 3/1h}":                               1000,
		tokens + ", " + window + ", {algorithm: sliding_log, rate: 15/500ms}": 1000,
	} {
		t.Run(limits, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, limits)
			r.run(70*time.Second, 40, r.oneUser)
			if got := r.wantExact(least); least == 0 && (got.judged > 0 || got.leftOut[byUnsupported] == 0) {
				t.Errorf("got %v; want all left out as unsupported", got)
			}
		})
	}
}

// Clients that bring different limits for one key are not judged by either.
func TestInlineLimitsThatDiffer(t *testing.T) {
	r := newRig(t, tokens)
	ask := func(count int64) {
		l := bucket.Limit{Algorithm: bucket.FixedWindow, Count: count, Period: 5 * time.Second}
		if v := r.any().check(limiter.Request{Domain: "jobs", Inline: &limiter.Inline{Name: "a", Key: "k", Limit: l}}); v.Err != nil {
			t.Fatal(v.Err)
		}
	}
	r.run(30*time.Second, 40, func() { ask(50) })
	r.run(30*time.Second, 40, func() { ask(50 + 50*r.random.Int64N(2)) })
	if got := r.wantExact(500); got.leftOut[byPolicy] < 1000 {
		t.Errorf("got %v; want the second half left out", got)
	}
}

func TestTotalsByWindow(t *testing.T) {
	r := newRig(t, tokens)
	r.lenient()
	r.run(40*time.Second, 40, r.oneUser)
	r.buckets.Time.Add(int64(2 * time.Minute))
	want, m := r.counted(), r.nodes[2].meter
	if got := m.Totals(t.Context(), watch.Hour); int64(got.GetJudged()) != want.judged || int64(got.GetOver()) != want.over || want.over == 0 {
		t.Errorf("the hour has %v, and the metrics %v", got, want)
	}
	if got := m.Totals(t.Context(), watch.Minute); got.GetJudged()+got.GetLeftOut() != 0 {
		t.Errorf("a minute without checks has %v", got)
	}
}

// warm returns a batch over so many keys, some of which are sampled.
func warm(t testing.TB, keys int) (*rig, *limiter.Batch) {
	r, b := newRig(t, tokens), &limiter.Batch{}
	for i := range 1000 {
		b.Requests = append(b.Requests, request(strconv.Itoa(i%keys)))
	}
	r.run(8*time.Second, 2, func() { r.nodes[0].limiter.Check(t.Context(), b) })
	return r, b
}

func TestWarmChecksAllocateNothing(t *testing.T) {
	r, b := warm(t, 100)
	m := r.nodes[0].meter
	if keys := m.book.sample.Load().keys; keys != testMemory/keyBytes {
		t.Fatalf("%d keys are sampled, want %d", keys, testMemory/keyBytes)
	}
	view := viewOf(r, b)
	if n := testing.AllocsPerRun(1, func() {
		for range 2 * pageNotes { // so that pages are thinned
			b.At += int64(time.Millisecond)
			m.Watch(view)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkWatch(b *testing.B) {
	for _, keys := range []int{1, 10, 1000} {
		b.Run(fmt.Sprint(keys, " keys"), func(b *testing.B) {
			r, batch := warm(b, keys)
			view := viewOf(r, batch)
			for b.Loop() {
				batch.At += int64(200 * time.Microsecond)
				r.nodes[0].meter.Watch(view)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(batch.Requests)), "ns/check")
		})
	}
}
