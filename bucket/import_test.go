package bucket_test

import (
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
)

// FuzzImport gives a replica any section. A malformed one changes nothing. The buckets of any other can be
// charged, and copied to the next replica.
func FuzzImport(f *testing.F) {
	k := key(1)
	p := k.Partition()
	var rules []*bucket.Rule
	for i, l := range []bucket.Limit{
		{Algorithm: bucket.TokenBucket, Count: 3, Period: time.Second, Burst: 10},
		{Algorithm: bucket.LeakyBucket, Count: 2, Period: time.Second, Burst: 6, MaxWait: -1},
		{Algorithm: bucket.FixedWindow, Count: 3, Period: time.Minute, Block: time.Hour},
		{Algorithm: bucket.SlidingWindow, Count: 100, Period: time.Minute},
		{Algorithm: bucket.SlidingLog, Count: 8, Period: time.Minute},
		{Algorithm: bucket.Concurrency, Count: 7, TTL: time.Minute},
	} {
		rules = append(rules, rule(uint64(i), l, 1, bucket.FailLocal))
		s := newStore()
		s.Capture(p, 0, true)
		take(s, at-1000, k, rules[i], 2)
		take(s, at, k, rules[i], 2)
		take(s, at, bucket.Hash{Hi: 1, Lo: k.Lo}, rules[i], 1)
		section, _ := s.Changes(at, p, 0, nil, 1<<20)
		f.Add(section[4:]) // without its length, which few mutations would keep right
		f.Add(section[4 : len(section)-1])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		s, next := newStore(), newStore()
		s.SetState(p, bucket.Shadow)
		next.SetState(p, bucket.Shadow)
		if err := s.Import(p, append(binary.LittleEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			if buckets, _ := s.Digest(p, at); buckets != 0 && !errors.Is(err, bucket.ErrNoRoom) {
				t.Fatalf("%d buckets after %v, want none", buckets, err)
			}
			return
		}
		s.SetState(p, bucket.Serving)
		s.Capture(p, 0, true)
		changes, _ := s.Changes(at, p, 0, nil, 1<<30)
		err := next.Import(p, changes)
		_, want := s.Digest(p, at)
		if _, got := next.Digest(p, at); err != nil || got != want {
			t.Fatalf("the next copy has digest %x, error %v; want %x", got, err, want)
		}
		for _, r := range rules {
			if got := take(s, at, k, r, 1); got.Remaining < 0 || got.Remaining > got.Limit {
				t.Fatalf("%v: %+v", r.Limit.Algorithm, got)
			}
		}
	})
}
