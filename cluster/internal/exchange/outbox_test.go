package exchange

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/test/errtest"
)

const start = time.Hour // the time at which tests begin

// newCall returns a call of items with a number of charges each, whose caller waits for hop.
func newCall(now, hop time.Duration, items, charges int) *Call {
	c := &Call{Items: make([]Item, 0, items), Charges: make([]bucket.Charge, 0, items*charges), Receipts: make([]bucket.Receipt, 0, items*charges)}
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Period: 24 * time.Hour}, Hash: bucket.Hash{Hi: 1}, Version: 1}
	for i := range items {
		c.Add(wire.Ask{Kind: wire.Take}, int32(i))
		for j := range charges {
			c.Charge(bucket.Charge{Hash: bucket.Hash{Hi: uint64(i), Lo: uint64(j)}, Rule: rule, Hits: 1}, 0)
		}
	}
	c.Ready(now, hop)
	return c
}

// next returns the next frame as its receiver reads it, nil if none may be sent.
func next(t *testing.T, o *Outbox, now time.Duration) *wire.Frame {
	t.Helper()
	b, items, _ := o.Next(now)
	if b == nil {
		return nil
	}
	f := new(wire.Frame)
	if err := f.Read(b, &bucket.RuleReader{}); err != nil || len(f.Items) != items {
		t.Fatalf("a frame of %d bytes: %d items read, %d sent, %v", len(b), len(f.Items), items, err)
	}
	return f
}

// answerTo allows the items from to before to of a frame.
func answerTo(f *wire.Frame, from, to int) []byte {
	b := wire.AppendPart(nil, f.Number, 1)
	for i := from; i < to; i++ {
		statuses := make([]bucket.Status, f.Items[i].End-f.Items[i].First)
		b = wire.AppendAnswer(b, &wire.Answer{Place: uint32(i), Outcome: wire.Decided, Allowed: true, Statuses: statuses})
	}
	return b
}

// answer hands a part of an answer over and returns the finished calls.
func answer(t *testing.T, o *Outbox, b []byte) []*Call {
	t.Helper()
	finished, err := o.Answer(b)
	if err != nil {
		t.Fatal(err)
	}
	return slices.Clone(finished)
}

// Calls gather while a frame waits for its answer, and the next frame takes all of them.
func TestNaturalBatching(t *testing.T) {
	o := NewOutbox(7)
	o.Put(newCall(start, time.Second, 1, 1))
	first := next(t, o, start)
	if first == nil || len(first.Items) != 1 || first.Hop != time.Second || first.Number != 8 || first.Done != 7 {
		t.Fatalf("an idle stream: %+v, want a frame of one item at once", first)
	}
	o.Put(newCall(start, time.Second, 2, 1))
	o.Put(newCall(start, time.Second, 3, 1))
	if b, _, wait := o.Next(start); b != nil || wait != time.Second {
		t.Fatalf("while the first is out: %d bytes, wait %v", len(b), wait)
	}
	if o.Size() != 5 {
		t.Errorf("%d charges wait, want 5", o.Size())
	}
	if finished := answer(t, o, answerTo(first, 0, 1)); len(finished) != 1 {
		t.Fatalf("%d calls finished, want 1", len(finished))
	}
	second := next(t, o, start)
	if second == nil || len(second.Items) != 5 || second.Number != first.Number+1 || second.Done != first.Number {
		t.Fatalf("after the answer: %+v, want a frame of all five items", second)
	}
	// The next frame may leave after the first part of an answer.
	last := newCall(start, time.Second, 1, 1)
	o.Put(last)
	answer(t, o, answerTo(second, 0, 1))
	third := next(t, o, start)
	if third == nil || len(third.Items) != 1 || third.Done != first.Number {
		t.Fatalf("after a part of the answer: %+v, want the next frame, and the second one not done", third)
	}
	if finished := answer(t, o, answerTo(third, 0, 1)); len(finished) != 1 || finished[0] != last {
		t.Errorf("%d calls finished, want the last one", len(finished))
	}
}

// Each charge travels with its own receipt, also beside charges that have none: a refund by
// the receipt of another one would give back what was not taken.
func TestReceiptsStayWithTheirCharges(t *testing.T) {
	rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Period: 24 * time.Hour}, Hash: bucket.Hash{Hi: 1}, Version: 1}
	o, c := NewOutbox(0), new(Call)
	want := []bucket.Receipt{0, 7, 0, 9, 0}
	for i, receipt := range want {
		if i != 2 { // charges 1 and 2 are one item
			c.Add(wire.Ask{Kind: wire.Refund}, int32(i))
		}
		c.Charge(bucket.Charge{Hash: bucket.Hash{Lo: uint64(i)}, Rule: rule, Hits: 1}, receipt)
	}
	c.Ready(start, time.Second)
	o.Put(c)
	if f := next(t, o, start); !slices.Equal(f.Receipts, want) {
		t.Errorf("receipts %v, want %v", f.Receipts, want)
	}
}

// Frames are bounded, hold whole items, and together carry every item once.
func TestFramesAreBounded(t *testing.T) {
	o := NewOutbox(0)
	c := newCall(start, time.Second, 5000, 3)
	o.Put(c)
	var finished []*Call
	for seen := uint64(0); seen < 5000; {
		f := next(t, o, start)
		if f == nil {
			t.Fatalf("no frame after %d items", seen)
		}
		if len(f.Charges) > wire.MaxCharges {
			t.Fatalf("a frame of %d charges", len(f.Charges))
		}
		if f.Charges[0].Hash.Hi != seen {
			t.Fatalf("the frame begins with item %d, want %d", f.Charges[0].Hash.Hi, seen)
		}
		seen += uint64(len(f.Items))
		finished = answer(t, o, answerTo(f, 0, len(f.Items)))
	}
	if len(finished) != 1 || finished[0] != c {
		t.Errorf("%d calls finished by the last answer, want 1", len(finished))
	}
	if o.free != MaxQueued {
		t.Errorf("room for %d charges, want %d", o.free, MaxQueued)
	}
}

// If the queue is full, calls wait for room in their order, and leave when their callers do.
func TestQueueIsBounded(t *testing.T) {
	o := NewOutbox(0)
	o.Put(newCall(start, time.Minute, MaxQueued+1, 1)) // takes all the room there is
	gone, large, small := newCall(start, time.Minute, 1, 1), newCall(start, time.Minute, MaxQueued, 1), newCall(start, time.Minute, 1, 1)
	for _, c := range []*Call{gone, large, small} {
		if o.Put(c); c.Queued() {
			t.Error("a call found room in a full queue")
		}
	}
	if left := o.Abandon(gone, 0); left != 1 {
		t.Errorf("the abandoned call has %d items without an answer, want 1", left)
	}
	for range 100 {
		f := next(t, o, start)
		if f == nil {
			break
		}
		if small.Queued() && !large.Queued() {
			t.Fatal("the later call found room first")
		}
		answer(t, o, answerTo(f, 0, len(f.Items)))
	}
	if gone.Queued() || !large.Queued() || !small.Queued() || o.free != MaxQueued || len(o.waiting) != 0 {
		t.Errorf("queued: gone %t, large %t, small %t; room for %d, %d waiting", gone.Queued(), large.Queued(), small.Queued(), o.free, len(o.waiting))
	}
}

// After any sequence of calls that are sent, answered, abandoned or given up, the queue
// counts as much room taken as the charges in it need, and every call was finished once.
func TestRoomIsNotLost(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := NewOutbox(0)
		now := start
		open := map[*Call]bool{} // without an outcome
		finish := func(finished []*Call) {
			for _, c := range finished {
				if !open[c] {
					t.Fatal("a call is finished twice")
				}
				delete(open, c)
			}
		}
		var frames [][]byte
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "what") {
			case 0, 1, 2, 3:
				items, charges := rapid.SampledFrom([]int{1, 1, 1, 2, 2, 2, 100, 100, 3000, 30_000}).Draw(t, "items"), rapid.IntRange(1, 3).Draw(t, "charges")
				c := newCall(now, time.Duration(rapid.IntRange(1, 500).Draw(t, "hop"))*time.Millisecond, items, charges)
				open[c] = true
				finish(o.Put(c))
			case 4, 5:
				if b, _, _ := o.Next(now); b != nil {
					frames = append(frames, slices.Clone(b)) // as the receiver has it
				}
			case 6, 7:
				if len(frames) > 0 {
					var f wire.Frame
					if err := f.Read(frames[0], &bucket.RuleReader{}); err != nil {
						t.Fatal(err)
					}
					finished, err := o.Answer(answerTo(&f, rapid.IntRange(0, len(f.Items)).Draw(t, "from"), len(f.Items)))
					if err != nil {
						t.Fatal(err)
					}
					finish(finished)
					frames = frames[1:]
				}
			case 8:
				_, finished := o.Resend(now)
				finish(finished)
			case 9:
				now += 200 * time.Millisecond
				for c := range open {
					if now >= c.Until {
						o.Abandon(c, 0)
						delete(open, c)
					}
				}
			}
			taken := 0
			for _, q := range o.queue {
				taken += min(len(q.call.Charges), MaxQueued) - min(int(q.call.Items[q.next].First), MaxQueued)
			}
			if o.free != MaxQueued-taken {
				t.Fatalf("room for %d charges, want %d", o.free, MaxQueued-taken)
			}
		}
		finish(o.Close())
		if len(open) != 0 || o.free != MaxQueued {
			t.Fatalf("%d calls are left after Close, room for %d charges", len(open), o.free)
		}
	})
}

// Calls whose callers have gone are not sent, and their room is free again.
func TestAbandonedCallsAreDropped(t *testing.T) {
	o := NewOutbox(0)
	c := newCall(start, time.Second, 3, 2)
	o.Put(c)
	if left := o.Abandon(c, 0); left != 3 {
		t.Errorf("%d items without an answer, want 3", left)
	}
	if next(t, o, start) != nil {
		t.Error("the call was sent")
	}
	if o.free != MaxQueued {
		t.Errorf("room for %d charges, want %d", o.free, MaxQueued)
	}
}

// Answers that come late, twice or for no known frame change nothing.
func TestUnexpectedAnswers(t *testing.T) {
	o := NewOutbox(0)
	c := newCall(start, time.Second, 2, 1)
	o.Put(c)
	f := next(t, o, start)
	for range 3 {
		if finished := answer(t, o, answerTo(f, 0, 1)); len(finished) != 0 {
			t.Error("finished after one of two items")
		}
	}
	for _, b := range [][]byte{
		wire.AppendAnswer(wire.AppendPart(nil, f.Number+1, 1), &wire.Answer{Outcome: wire.Decided}),
		wire.AppendAnswer(wire.AppendPart(nil, f.Number, 1), &wire.Answer{Place: 99, Outcome: wire.Decided}),
	} {
		if finished := answer(t, o, b); len(finished) != 0 {
			t.Error("an answer to nothing finished a call")
		}
	}
	// An answer with another number of statuses than charges counts as silence.
	odd := wire.AppendAnswer(wire.AppendPart(nil, f.Number, 1), &wire.Answer{Place: 1, Outcome: wire.Decided, Statuses: make([]bucket.Status, 2)})
	if finished := answer(t, o, odd); len(finished) != 1 {
		t.Error("not finished after both items")
	}
	if c.Items[1].Outcome != wire.Silent || c.Items[0].Outcome != wire.Decided {
		t.Errorf("outcomes %d and %d", c.Items[0].Outcome, c.Items[1].Outcome)
	}
	if _, err := o.Answer([]byte{0xff}); !errtest.Contains(err, "part: malformed") {
		t.Errorf("no error for bytes that are no message, or the error is wrong: %v", err)
	}
}

// A frame whose stream broke is sent once more, unchanged, and then given up.
func TestResend(t *testing.T) {
	o := NewOutbox(0)
	c := newCall(start, time.Second, 1, 1)
	o.Put(c)
	sent, _, _ := o.Next(start)
	if frames, finished := o.Resend(start); len(frames) != 1 || !slices.Equal(frames[0], sent) || len(finished) != 0 {
		t.Fatalf("%d frames to send again, %d calls finished; want the same frame", len(frames), len(finished))
	}
	if frames, finished := o.Resend(start); len(frames) != 0 || len(finished) != 1 {
		t.Errorf("%d frames to send a third time, %d calls finished; want it given up", len(frames), len(finished))
	}
	if it := &c.Items[0]; it.Outcome != wire.Silent || !it.Lost {
		t.Errorf("given up with outcome %d", it.Outcome)
	}
	o.Put(newCall(start, time.Second, 1, 1))
	o.Next(start)
	if frames, _ := o.Resend(start + time.Second + Grace); len(frames) != 0 {
		t.Error("a frame whose callers have gone was sent again")
	}
}

// A closed outbox gives up what it holds, what waits for room, and what comes later.
func TestClosedOutbox(t *testing.T) {
	o := NewOutbox(0)
	flying, queued, waiting, after := newCall(start, time.Second, 1, 1), newCall(start, time.Second, MaxQueued, 1), newCall(start, time.Second, 1, 1), newCall(start, time.Second, 2, 1)
	o.Put(flying)
	o.Next(start)
	o.Put(queued)
	o.Put(waiting)
	if finished := o.Close(); len(finished) != 3 {
		t.Errorf("%d calls finished, want 3", len(finished))
	}
	if finished := o.Put(after); len(finished) != 1 {
		t.Error("a call to a closed outbox is not finished at once")
	}
	for _, c := range []*Call{flying, queued, waiting, after} {
		if it := &c.Items[len(c.Items)-1]; it.Outcome != wire.Silent || !it.Lost || !c.Queued() {
			t.Errorf("outcome %d, queued %t; want it sent and silent", it.Outcome, c.Queued())
		}
	}
}

// A traced call names its own items, also among those of others and in each frame that it takes.
func TestTracesFollowTheirItems(t *testing.T) {
	o := NewOutbox(0)
	small, large := newCall(start, time.Second, 2, 1), newCall(start, time.Second, wire.MaxCharges, 1)
	small.Parent, large.Parent = wire.Parent{1}, wire.Parent{2}
	for _, c := range []*Call{small, newCall(start, time.Second, 3, 1), large, newCall(start, time.Second, 1, 1)} {
		o.Put(c)
	}
	for _, want := range [][]wire.Trace{
		{{Parent: small.Parent, End: 2}, {Parent: large.Parent, First: 5, End: wire.MaxCharges}},
		{{Parent: large.Parent, End: 5}},
	} {
		f := next(t, o, start)
		if !slices.Equal(f.Traces, want) {
			t.Errorf("frame %d: got %v, want %v", f.Number, f.Traces, want)
		}
		answer(t, o, answerTo(f, 0, len(f.Items)))
	}
}
