package admission

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/shed"
)

// A stream waits for memory that its own connection holds. If others hold it, the first batch is
// refused at once and the next one waits.
func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(100)
		b.Shed = new(shed.Counts)
		c, other := b.Client(func() {}), b.Client(func() {})
		await := func(what string, wait time.Duration, refused bool) Hold {
			began := time.Now()
			h, err := c.Await(t.Context(), 60)
			if took := time.Since(began); took != wait || (err == errNoMemory) != refused || (h.client == nil) != refused {
				t.Errorf("%s: %v after %v, want refused %t after %v", what, err, took, refused, wait)
			}
			return h
		}
		first := await("all is free", 0, false)
		time.AfterFunc(time.Millisecond, first.Release)
		second := await("behind its own batch", time.Millisecond, false)
		second.Release()
		theirs, _ := other.Reserve(60)
		await("behind another client", 0, true)
		await("after a refusal", AnswerTimeout, true)
		time.AfterFunc(awaitPeriod/2, theirs.Release)
		await("until the other is done", awaitPeriod, false)
		if got := b.Shed.At(shed.RequestMemory); got != 2 {
			t.Errorf("%d refusals are counted, want 2", got)
		}
	})
}

// A client that announces a message and does not send it loses its connection, and so the memory.
func TestMessageThatNeverArrives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(100)
		var c *Client
		c = b.Client(func() { c.Close() })
		h, _ := c.Reserve(10)
		h.Arriving()
		h.Arrived()
		time.Sleep(2 * AnswerTimeout)
		kept := b.Used()
		h.Arriving()
		time.Sleep(2 * AnswerTimeout)
		if kept != 10 || b.Used() != 0 {
			t.Errorf("%d bytes are held after a message arrived and %d after one did not, want 10 and 0", kept, b.Used())
		}
	})
}

// A connection gets one large batch at a time until it has read an answer.
func TestLargeBatchesWaitForTheFirstAnswer(t *testing.T) {
	synctest.Test(t, testLargeBatchesWaitForTheFirstAnswer)
}

func testLargeBatchesWaitForTheFirstAnswer(t *testing.T) {
	c := NewBudget(256 << 20).Client(func() {})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	admits := func(n int64) bool {
		_, err := c.Await(ended, n)
		return err == nil
	}
	first, _ := c.Await(t.Context(), 20<<20)
	first.Resize(4 << 20)
	first.Sent()
	if large, small := admits(20<<20), admits(1<<20); large || !small {
		t.Errorf("before an answer is read: large batch admitted %t, small one %t", large, small)
	}
	first.Release()
	for i := range 3 {
		if !admits(20 << 20) {
			t.Errorf("large batch %d waits although an answer was read", i)
		}
	}
}

func TestFirstLargeBatchesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(100 * largeCost)
		await := func(c *Client, n int64, want time.Duration) Hold {
			t.Helper()
			began := time.Now()
			h, err := c.Await(t.Context(), n)
			if err != nil {
				t.Fatal(err)
			}
			if err, got := h.AwaitTrial(t.Context()), time.Since(began); err != nil || got != want {
				t.Fatalf("a batch of cost %d waited %v, want %v: %v", n, got, want, err)
			}
			return h
		}
		reader := b.Client(func() {})
		h := await(reader, largeCost, 0)
		h.Sent()
		h.Release()
		await(b.Client(nil), largeCost, 0) // the answer before it was read; its own is not
		await(b.Client(nil), largeCost-1, 0)
		await(reader, largeCost, 0)
		await(b.Client(nil), largeCost, trialTime)
	})
}
