package exchange

import (
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/internal/test/errtest"
)

// abandoned returns an outbox that has sent a take, which its caller has left, and the frame of it.
func abandoned(t *testing.T) (*Outbox, *wire.Frame) {
	o, c := NewOutbox(0), new(Call)
	c.Add(wire.Ask{Kind: wire.Take}, 0)
	c.Charge(bucket.Charge{Rule: &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 9, Period: time.Hour}}, Hits: 1}, 0)
	c.Ready(0, time.Millisecond)
	o.Put(c)
	take := nextFrame(t, o, 0)
	o.Abandon(c, time.Millisecond)
	return o, take
}

func nextFrame(t *testing.T, o *Outbox, now time.Duration) *wire.Frame {
	t.Helper()
	b, _, _ := o.Next(now)
	f := new(wire.Frame)
	if err := f.Read(b, new(bucket.RuleReader)); err != nil || len(f.Items) != 1 {
		t.Fatalf("a frame of %d items, want one: %v", len(f.Items), err)
	}
	return f
}

// arrive has a new frame arrive, and returns what its item asks for then.
func arrive(t *testing.T, in *Inbox, f *wire.Frame) (*Received, wire.Kind) {
	t.Helper()
	r, fate, _ := in.Begin(&f.Header, 0, nil)
	if fate != New {
		t.Fatalf("frame %d has fate %d", f.Number, fate)
	}
	in.Cancel(f, 0)
	return r, f.Items[0].Kind
}

func TestCancelGivesBackOnce(t *testing.T) {
	for want, status := range map[wire.Kind]bucket.Status{
		wire.Refund:   {Allowed: true, Receipt: 77},
		wire.Withdraw: {Allowed: true, Receipt: 77, Degraded: bucket.Replica},
		wire.Cancel:   {}, // denied: there is nothing to give back
	} {
		var in Inbox
		o, take := abandoned(t)
		r, _ := arrive(t, &in, take)
		part := wire.AppendAnswer(wire.AppendPart(nil, take.Number, 1), &wire.Answer{Outcome: wire.Decided, Allowed: status.Allowed, Statuses: []bucket.Status{status}})
		in.Add(r, part)
		if _, err := o.Answer(part); err != nil { // too late for its caller, and no reason to forget the frame
			t.Fatal(err)
		}
		cancel := nextFrame(t, o, time.Millisecond)
		again := *cancel
		again.Number, again.Items = cancel.Number+1, slices.Clone(cancel.Items)
		if _, got := arrive(t, &in, cancel); got != want || cancel.Receipts[0] != status.Receipt {
			t.Errorf("%+v: the cancel becomes kind %d with receipt %d, want kind %d", status, got, cancel.Receipts[0], want)
		}
		if _, got := arrive(t, &in, &again); got != wire.Cancel {
			t.Errorf("%+v: a second cancel becomes kind %d", status, got)
		}
		if finished, _ := o.Answer(cancel.AnswerAll(1, wire.Late)); len(finished) > 0 || o.done() != cancel.Number {
			t.Errorf("after the cancel's answer %d callers are woken, and frames up to %d are done", len(finished), o.done())
		}
	}
}

func TestTakeAfterItsCancelIsRefused(t *testing.T) {
	var in Inbox
	o, take := abandoned(t)
	arrive(t, &in, nextFrame(t, o, time.Millisecond))
	if _, got := arrive(t, &in, take); got != wire.Cancel {
		t.Errorf("the take has kind %d, want it cancelled", got)
	}
	take.Items[0].Kind, take.Items[0].Cancels = wire.Refund, wire.Ref{Frame: take.Number}
	if in.Cancel(take, 0); take.Items[0].Kind != wire.Refund {
		t.Error("the refund that a cancelled take became is cancelled too")
	}
}

func TestCancelsAreBounded(t *testing.T) {
	var in Inbox
	for frame := range wire.Number(3 * maxRemembered) {
		in.strike(wire.Ref{Frame: frame + 1}, 0)
	}
	if _, fate, _ := in.Begin(&wire.Header{Number: 1}, 0, nil); len(in.cancelled) > maxRemembered || fate != Stale {
		t.Errorf("cancels of %d frames are kept, and a frame whose cancel is forgotten has fate %d", len(in.cancelled), fate)
	}
	o, _ := abandoned(t)
	if frame, _, _ := o.Next(time.Minute); frame != nil || o.free != MaxQueued {
		t.Errorf("a minute later the cancel is sent, or takes room: %d free", o.free)
	}
}

func TestCancelOfNoEarlierItemIsMalformed(t *testing.T) {
	_, take := abandoned(t)
	for _, ref := range []wire.Ref{{}, {Frame: 5}, {Frame: 6}, {Frame: 4, Place: wire.MaxCharges}} {
		var enc wire.Encoder
		enc.Begin()
		enc.Add(wire.Ask{Kind: wire.Cancel, Cancels: ref}, 0, take.Charges, nil)
		if err := new(wire.Frame).Read(enc.Append(nil, &wire.Header{Number: 5}), new(bucket.RuleReader)); !errtest.Contains(err, "frame 5 cancels item") {
			t.Errorf("frame 5 may cancel %+v, or the error is wrong: %v", ref, err)
		}
	}
}

func TestCancelOutlastsItsCallerAndHoldsNoFrameBack(t *testing.T) {
	o, take := abandoned(t)
	if cancel := nextFrame(t, o, time.Millisecond); cancel.Items[0].Hop != UndoTime {
		t.Errorf("the cancel may take %v, want %v", cancel.Items[0].Hop, UndoTime)
	}
	answer(t, o, answerTo(take, 0, 1))
	c := new(Call)
	c.Add(wire.Ask{Kind: wire.Peek}, 0)
	c.Charge(take.Charges[0], 0)
	c.Ready(2*time.Millisecond, time.Millisecond)
	o.Put(c)
	if f := nextFrame(t, o, 2*time.Millisecond); f.Done >= take.Number {
		t.Errorf("frames up to %d are done while the cancel of frame %d has no answer", f.Done, take.Number)
	}
}

func TestOnlyCancelsFollowAnOverdueFrame(t *testing.T) {
	const now = 2 * time.Millisecond
	for name, free := range map[string]func(*Outbox, *wire.Frame) time.Duration{
		"until an answer":    func(o *Outbox, f *wire.Frame) time.Duration { answer(t, o, answerTo(f, 0, 1)); return now },
		"until a new stream": func(o *Outbox, _ *wire.Frame) time.Duration { o.Resend(now); return now },
		"for a second":       func(*Outbox, *wire.Frame) time.Duration { return now + stuckTime },
	} {
		o, first := NewOutbox(0), newCall(0, time.Millisecond, 1, 1)
		o.Put(first)
		overdue := nextFrame(t, o, 0)
		o.Put(newCall(0, time.Minute, 1, 1))
		o.Abandon(first, time.Millisecond)
		if f := nextFrame(t, o, time.Millisecond); f.Items[0].Kind != wire.Cancel || next(t, o, now) != nil {
			t.Errorf("%s: a take follows the overdue frame", name)
		}
		if next(t, o, free(o, overdue)) == nil {
			t.Errorf("%s: the take still waits", name)
		}
	}
}

func TestHopCountsFromTheSending(t *testing.T) {
	const ms = time.Millisecond
	for sent, want := range map[time.Duration]time.Duration{0: 250 * ms, 150 * ms: 400 * ms, 240 * ms: 425 * ms} {
		o, c := NewOutbox(0), newCall(0, 250*ms, 1, 1)
		c.Latest = 425 * ms
		o.Put(c)
		f := next(t, o, sent)
		next(t, o, want-1) // forgets frames that no caller waits for
		if got := o.Due(c); got != want || len(answer(t, o, answerTo(f, 0, 1))) != 1 {
			t.Errorf("sent at %v: due at %v, want its answer taken until %v", sent, got, want)
		}
	}
}

// The caller looks at a call only when it has done waiting for another peer.
func TestTakeIsCancelledAsLateAsItsCallerWaits(t *testing.T) {
	const ms = time.Millisecond
	o, c := NewOutbox(0), newCall(0, 250*ms, 1, 1)
	c.Latest = 425 * ms
	o.Put(c)
	next(t, o, 0)
	next(t, o, c.Latest) // forgets frames that no caller waits for
	if o.Abandon(c, c.Latest); o.Idle() {
		t.Error("no cancel waits to be sent")
	}
}

// The callers of one frame leave one by one. Their cancels must not wait for the answer to the first, which
// is held up behind the overdue one.
func TestCancelsWaitForNoAnswer(t *testing.T) {
	const ms = time.Millisecond
	o := NewOutbox(0)
	calls := make([]*Call, MaxFlights)
	for i := range calls {
		calls[i] = newCall(0, 250*ms, 1, 1)
		o.Put(calls[i])
	}
	next(t, o, 0)
	o.Put(newCall(0, time.Minute, 1, 1))
	sent := 0
	for _, c := range calls {
		o.Abandon(c, 100*ms)
		if f := next(t, o, 100*ms); f != nil {
			if sent++; len(f.Items) != 1 || f.Items[0].Kind != wire.Cancel {
				t.Fatalf("%+v overtakes, want one cancel", f.Items)
			}
		}
	}
	if want := MaxFlights/2 - 1; sent != want {
		t.Fatalf("%d cancels left at once, want %d", sent, want)
	}
	if f := next(t, o, 250*ms); f == nil || len(f.Items) != len(calls)-sent {
		t.Errorf("when the first frame is overdue, %+v follows, want the other cancels and no take", f)
	}
}
