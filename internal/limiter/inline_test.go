package limiter_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
)

func inline(name, key string, l bucket.Limit) limiter.Request {
	return limiter.Request{Domain: "redis", Inline: &limiter.Inline{Name: name, Key: key, Limit: l}}
}

func window(count int64) bucket.Limit {
	return bucket.Limit{Algorithm: bucket.FixedWindow, Count: count, Period: time.Hour}
}

// A request may bring its limit along. The newest numbers decide, and used stays used.
func TestInlineLimits(t *testing.T) {
	w := newWorld(t)
	for _, s := range []struct {
		name    string
		request limiter.Request
		allowed bool
		left    int64
	}{
		{"the first", inline("a", "k", window(10)), true, 9},
		{"another key", inline("a", "\xff\x00", window(10)), true, 9},
		{"another name", inline("b", "k", window(10)), true, 9},
		{"a higher limit", inline("a", "k", window(20)), true, 18},
		{"a lower one", inline("a", "k", window(2)), false, 0},
		{"another algorithm", inline("b", "k", bucket.Limit{Algorithm: bucket.TokenBucket, Count: 10, Period: time.Hour, Burst: 100}), true, 98},
	} {
		v := w.check(t, s.request)
		if v.Err != nil || v.Allowed != s.allowed || len(v.Limits) != 1 || v.Limits[0].Remaining != s.left {
			t.Errorf("%s: %+v, want %v and %d left", s.name, v, s.allowed, s.left)
		} else if v.Limits[0].Policy.Name != limiter.InlinePolicy || v.Limits[0].Limit.Name != s.request.Inline.Name {
			t.Errorf("%s: limit %q of policy %q", s.name, v.Limits[0].Limit.Name, v.Limits[0].Policy.Name)
		}
	}
	r := inline("a", "k", window(10))
	r.Intent, r.Hits = bucket.Return, 100
	if v := w.check(t, r); v.Limits[0].Remaining != 10 {
		t.Errorf("a refund: %+v", v.Limits)
	}
	r = inline("a", "k", window(10))
	r.Reserve, r.Hits = true, 8
	if err := w.Settle(t.Context(), w.check(t, r).AppendReservation(nil), 3); err != nil {
		t.Error(err)
	}
	if v := w.check(t, inline("a", "k", window(10))); v.Limits[0].Remaining != 6 {
		t.Errorf("8 reserved, 3 spent, 1 more: %d are left, want 6", v.Limits[0].Remaining)
	}

	bad := map[string]limiter.Request{
		"limit.name": inline("a b", "k", window(1)),
		"limit.key":  inline("a", "", window(1)),
		"limit":      inline("a", "k", window(-1)),
		"attributes": inline("a", "k", window(1)),
	}
	attributes := bad["attributes"]
	attributes.Attributes = []policy.Attribute{{Key: "a", Value: "b"}}
	bad["attributes"] = attributes
	for field, r := range bad {
		if v := w.check(t, r); v.Err == nil || v.Err.Field != field || v.Err.Code != limiter.InvalidArgument {
			t.Errorf("%s: %+v", field, v.Err)
		}
	}
}

func TestInlineLimitsAreSwitchedOff(t *testing.T) {
	w := newWorld(t)
	l := limiter.New(limiter.Config{Policies: w.snapshot.Load, Decider: w.local, Keys: w.local, Clock: w.local})
	b := &limiter.Batch{Requests: []limiter.Request{inline("a", "k", window(1))}}
	if l.Check(t.Context(), b); b.Verdicts[0].Err == nil || !strings.Contains(b.Verdicts[0].Err.Message, "inline_limits") {
		t.Errorf("%+v", b.Verdicts[0])
	}
}

// Clients cannot fill a node's memory with limits, and no request is refused for their number.
func TestInlineLimitsAreBounded(t *testing.T) {
	w := newWorld(t)
	b := &limiter.Batch{}
	failed := 0
	for i := 0; i < limiter.MaxInline+10; {
		b.Reset()
		for ; i < limiter.MaxInline+10 && len(b.Requests) < 5000; i++ {
			b.Requests = append(b.Requests, inline(fmt.Sprint("n", i), "k", window(10)))
		}
		w.Check(t.Context(), b)
		for k := range b.Verdicts {
			if b.Verdicts[k].Err != nil {
				failed++
			}
		}
	}
	if known := w.InlineLimits(); failed != 0 || known > limiter.MaxInline {
		t.Errorf("%d requests refused and %d limits known, want 0 and at most %d", failed, known, limiter.MaxInline)
	}
}
