package shortcut

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/denial"
)

func openQuota(count int64) *bucket.Rule {
	l := bucket.Limit{Algorithm: bucket.FixedWindow, Count: count, Period: time.Hour}
	return &bucket.Rule{Limit: l, Version: 1, PartitionMode: bucket.PartitionOpen, FailMode: bucket.FailLocal}
}

func batchOfKey(key uint64, rule *bucket.Rule, s bucket.Status) *charge.Batch {
	c := bucket.Charge{Hash: bucket.Hash{Hi: key << 32, Lo: key}, Rule: rule, Hits: 1} // all keys are in one set
	return &charge.Batch{Items: []charge.Item{{End: 1}}, Charges: []bucket.Charge{c}, Statuses: []bucket.Status{s}}
}

func learn(e *Shortcuts, now int64, b *charge.Batch) { e.record(now, b, &b.Items[0]) }

func isRestricted(e *Shortcuts, now time.Duration, key uint64, rule *bucket.Rule) bool {
	return len(e.restrict(int64(now), batchOfKey(key, rule, bucket.Status{}), []int32{0})) > 0
}

func TestExhaustedKeysAreLeftToTheirOwners(t *testing.T) {
	denied := bucket.Status{RetryAfter: time.Hour}
	for name, tt := range map[string]struct {
		said  []bucket.Status // by the owner, in turn
		later time.Duration
		rule  *bucket.Rule
		want  bool
	}{
		"a long denial":             {[]bucket.Status{denied}, 0, openQuota(10), true},
		"after its retry time":      {[]bucket.Status{denied}, time.Hour, openQuota(10), false},
		"after an edit":             {[]bucket.Status{denied}, 0, openQuota(20), false},
		"after an allowed check":    {[]bucket.Status{denied, {Allowed: true}}, 0, openQuota(10), false},
		"a short denial":            {[]bucket.Status{{RetryAfter: time.Second}}, 0, openQuota(10), false},
		"a denial that leaves some": {[]bucket.Status{{RetryAfter: time.Hour, Remaining: 1}}, 0, openQuota(10), false},
		"a degraded denial":         {[]bucket.Status{{RetryAfter: time.Hour, Degraded: bucket.Replica}}, 0, openQuota(10), false},
	} {
		e := New(new(denial.Table), nil)
		for _, s := range tt.said {
			learn(e, 0, batchOfKey(1, openQuota(10), s))
		}
		if got := isRestricted(e, tt.later, 1, tt.rule); got != tt.want {
			t.Errorf("%s: restricted = %v, want %v", name, got, tt.want)
		}
	}
}

func TestAFloodOfShorterDenialsEvictsNoQuota(t *testing.T) {
	e := New(new(denial.Table), nil)
	rule := openQuota(10)
	learn(e, 0, batchOfKey(1, rule, bucket.Status{RetryAfter: 30 * 24 * time.Hour}))
	for key := uint64(2); key < 100; key++ {
		learn(e, int64(key), batchOfKey(key, rule, bucket.Status{RetryAfter: time.Hour}))
	}
	if !isRestricted(e, time.Minute, 1, rule) || !isRestricted(e, time.Minute, 99, rule) {
		t.Error("the quota or the newest denial was evicted")
	}
}

func TestAnOwnerRemembersItsOwnLongDenials(t *testing.T) {
	e := New(new(denial.Table), nil)
	rule, denied := openQuota(10), bucket.Status{RetryAfter: time.Hour}
	e.recordOwn(0, batchOfKey(1, rule, denied), nil)
	e.recordOwn(0, batchOfKey(2, rule, denied), []int32{0}) // its status is that of an earlier batch
	if own, other := isRestricted(e, 0, 1, rule), isRestricted(e, 0, 2, rule); !own || other {
		t.Errorf("restricted: the decided key %v, the other %v; want true and false", own, other)
	}
}
