package bucket_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// BenchmarkCapture takes with capture on, which is read now and then as a replica does.
func BenchmarkCapture(b *testing.B) {
	for _, on := range []bool{false, true} {
		b.Run(fmt.Sprint("warm/capture=", on), func(b *testing.B) {
			s := newStore()
			s.Capture(key(1).Partition(), 0, on)
			takeWarm(b, s, oneOfEach[0])
		})
	}
	b.Run("million keys", func(b *testing.B) {
		s, r := million(b, oneOfEach[0])
		for p := range bucket.Partitions {
			s.Capture(p, 0, true)
		}
		charges, status := []bucket.Charge{{Rule: r, Hits: 1}}, make([]bucket.Status, 1)
		i, now := uint64(1), at
		b.ReportAllocs()
		for b.Loop() {
			if i = next(i); i%perReading == 1 {
				now += int64(time.Microsecond)
			}
			charges[0].Hash = nth((i >> 33) % millionKeys)
			s.Take(now, charges, status)
		}
	})
}

// BenchmarkChanges reads changed buckets out of partitions that hold 1,000 each.
func BenchmarkChanges(b *testing.B) {
	s, r := million(b, oneOfEach[0])
	var buf []byte
	for p := range bucket.Partitions {
		s.Capture(p, 0, true)
		for more := true; more; {
			buf, more = s.Changes(at, p, 0, buf[:0], 1<<20)
		}
	}
	b.Run("none", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			buf, _ = s.Changes(at, i%bucket.Partitions, 0, buf[:0], 1<<17)
		}
	})
	b.Run("one", func(b *testing.B) {
		charges, status := []bucket.Charge{{Rule: r, Hits: 1}}, make([]bucket.Status, 1)
		bytes, i := 0, uint64(1)
		b.ReportAllocs()
		for b.Loop() {
			i = next(i)
			charges[0].Hash = nth((i >> 33) % millionKeys)
			s.Take(at, charges, status)
			buf, _ = s.Changes(at, charges[0].Hash.Partition(), 0, buf[:0], 1<<17)
			bytes += len(buf)
		}
		b.ReportMetric(float64(bytes)/float64(b.N), "bytes/bucket")
	})
}

// BenchmarkFill copies a whole partition into another store, and compares the two.
func BenchmarkFill(b *testing.B) {
	for _, n := range []uint64{1_000, 100_000} {
		from, r := bucket.NewStore(bucket.Config{Memory: 1 << 30}), rule(1, oneOfEach[0], 1, bucket.FailLocal)
		for i := range n {
			k := nth(i)
			take(from, at, bucket.Hash{Hi: k.Hi, Lo: k.Lo << 10}, r, 1)
		}
		to := bucket.NewStore(bucket.Config{Memory: 1 << 30})
		var buf []byte
		b.Run(fmt.Sprintf("%d buckets", n), func(b *testing.B) {
			bytes := 0
			for b.Loop() {
				to.Clear(0)
				to.SetState(0, bucket.Shadow)
				from.Capture(0, 0, true)
				for more := true; more; {
					buf, more = from.Changes(at, 0, 0, buf[:0], 128<<10)
					bytes += len(buf)
					if err := to.Import(0, buf); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(n), "ns/bucket")
			b.ReportMetric(float64(bytes)/float64(b.N)/float64(n), "bytes/bucket")
		})
		b.Run(fmt.Sprintf("digest of %d", n), func(b *testing.B) {
			for b.Loop() {
				from.Digest(0, at)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(n), "ns/bucket")
		})
		from.Capture(0, 0, false)
	}
}

// BenchmarkReplicate copies a million buckets of which two in five have changed, as one flush under full load does.
func BenchmarkReplicate(b *testing.B) {
	from, r := million(b, bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1e9, Period: 24 * time.Hour})
	to := bucket.NewStore(bucket.Config{Memory: 1 << 30})
	var buf []byte
	flush := func(now int64) {
		for p := range bucket.Partitions {
			buf, _ = from.Changes(now, p, 0, buf[:0], 1<<20)
			if err := to.Import(p, buf); err != nil {
				b.Fatal(err)
			}
		}
	}
	for p := range bucket.Partitions {
		from.Capture(p, 0, true)
		to.SetState(p, bucket.Shadow)
	}
	flush(at)
	const changed = millionKeys * 2 / 5
	charges, status := []bucket.Charge{{Rule: r, Hits: 1}}, make([]bucket.Status, 1)
	for now := at; b.Loop(); {
		b.StopTimer()
		for i := range uint64(changed) {
			charges[0].Hash, now = nth(i), now+int64(time.Microsecond)
			from.Take(now, charges, status)
		}
		b.StartTimer()
		flush(now)
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N)/changed, "ns/bucket")
}
