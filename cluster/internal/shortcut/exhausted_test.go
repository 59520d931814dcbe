package shortcut

import (
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter/charge"
	"github.com/weir-io/weir/internal/limiter/denial"
	"github.com/weir-io/weir/ring"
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

// A table that keeps all denials also meets the short and the inexact ones of a key that is exhausted.
func TestALaterDenialDoesNotEndExhaustion(t *testing.T) {
	for name, later := range map[string]bucket.Status{
		"in the last minute": {RetryAfter: 50 * time.Second},
		"cold":               {RetryAfter: time.Hour, Cold: true},
		"degraded":           {RetryAfter: time.Hour, Degraded: bucket.Replica},
	} {
		e, rule, now := New(&denial.Table{KeepsAll: true}, nil), openQuota(10), 70*time.Second+15*time.Millisecond
		learn(e, 0, batchOfKey(1, rule, bucket.Status{RetryAfter: 2 * time.Minute}))
		learn(e, int64(now), batchOfKey(1, rule, later))
		if !isRestricted(e, now, 1, rule) {
			t.Errorf("%s: the key is no longer left to its owner", name)
		}
	}
}

func TestARefundEndsOnlyTheDenialOfItsOwnKey(t *testing.T) {
	e, rule := New(new(denial.Table), nil), openQuota(10)
	b := &charge.Batch{Items: []charge.Item{{End: 1, Allowed: true}, {First: 1, End: 2}}}
	for key := range uint64(2) {
		denied := batchOfKey(key, rule, bucket.Status{RetryAfter: time.Hour})
		learn(e, 0, denied)
		b.Charges, b.Statuses = append(b.Charges, denied.Charges...), append(b.Statuses, denied.Statuses...)
	}
	b.Charges[0].Intent, b.Statuses[0] = bucket.Return, bucket.Status{Allowed: true, Remaining: 1}
	pass := &Pass{Table: &ring.Table{Members: make([]ring.Member, 2)}}
	e.After(pass, 0, b, e.Before(pass, b, nil))
	if refunded, other := isRestricted(e, 0, 0, rule), isRestricted(e, 0, 1, rule); refunded || !other {
		t.Errorf("restricted: the refunded key %v, the other %v; want false and true", refunded, other)
	}
}
