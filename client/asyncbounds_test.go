package client

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

// Callers choose paths and addresses: the memory for them is bounded, and a request that finds no room passes
// and is reported.
func TestAsyncIsBounded(t *testing.T) { bubble.Run(t, testAsyncIsBounded) }

func testAsyncIsBounded(t *testing.T) {
	c, err := Dial("127.0.0.1:1") // nothing listens
	if err != nil {
		t.Fatal(err)
	}
	lost := make(chan error, 100)
	a := NewAsync(c, AsyncOptions{OnError: func(err error) { lost <- err }})
	for i := range 3 * maxAsyncKeys {
		_, _ = a.Check(t.Context(), Request{Domain: "site", Attributes: []Attribute{{"path", fmt.Sprint(i, strings.Repeat("x", 2000))}}}) // an error is one of a report
	}
	a.mu.Lock()
	size := 0
	for text := range a.keys {
		size += len(text)
	}
	if len(a.keys) > maxAsyncKeys || size > maxAsyncBytes || size != a.size || len(a.due) > maxAsyncKeys {
		t.Errorf("%d keys of %d bytes (%d counted), %d due: more than the bounds", len(a.keys), size, a.size, len(a.due))
	}
	a.mu.Unlock()
	if err := errors.Join(a.Close(), c.Close()); err != nil {
		t.Error(err)
	}
	close(lost)
	told := false
	for err := range lost {
		told = told || strings.Contains(err.Error(), "were not counted")
	}
	if !told {
		t.Error("uncounted requests were not reported")
	}
}

// Requests are known by all that a node tells them apart by.
func TestAsyncKeysAreInjective(t *testing.T) {
	limit := func(change func(*Limit)) Request {
		l := &Limit{Name: "pace", Key: []byte("ann"), Algorithm: "token_bucket", Count: 5, Period: time.Second, Burst: 5}
		change(l)
		return Request{Domain: "site", Limit: l}
	}
	seen := map[string]int{}
	for i, r := range []Request{
		{Domain: "site"}, {Domain: "other"},
		{Domain: "site", Attributes: []Attribute{{"a", "bc"}}}, {Domain: "site", Attributes: []Attribute{{"ab", "c"}}},
		{Domain: "site", Attributes: []Attribute{{"a", "b"}, {"c", "d"}}},
		limit(func(*Limit) {}), limit(func(l *Limit) { l.Key = []byte("bob") }), limit(func(l *Limit) { l.Name = "day" }),
		limit(func(l *Limit) { l.Count = 6 }), limit(func(l *Limit) { l.Period = time.Minute }), limit(func(l *Limit) { l.Burst = 6 }),
		limit(func(l *Limit) { l.Algorithm = "sliding_log" }),
	} {
		text := string(appendKey(nil, &r, false))
		if before, ok := seen[text]; ok {
			t.Errorf("request %d has the key of request %d", i, before)
		}
		seen[text] = i
	}
	a := &Async{client: &Client{memory: newMemory(newKnowledge())}, keys: map[string]*asyncKey{}}
	r := limit(func(*Limit) {})
	if k := a.add("k", &r, 0); k.request.Limit == nil || string(k.request.Limit.Key) != "ann" || k.request.Limit == r.Limit {
		t.Errorf("what is reported has the limit %+v, want a copy of the request's", k.request.Limit)
	}
}
