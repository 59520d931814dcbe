package exchange

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/wire"
)

// An owner allows every take that its inbox lets through, and notes what became of each.
type owner struct {
	in                         Inbox
	now                        time.Duration
	taken, cancelled, refunded map[wire.Ref]bool
}

func receiptOf(r wire.Ref) bucket.Receipt {
	return bucket.Receipt(r.Frame)<<8 | bucket.Receipt(r.Place)
}

func (o *owner) serve(t *rapid.T, h wire.Header, asks []wire.Ask) {
	r, fate, _ := o.in.Begin(&h, o.now, nil)
	if fate != New {
		return
	}
	f := &wire.Frame{Header: h, Receipts: make([]bucket.Receipt, len(asks))}
	for i, ask := range asks {
		if f.Items = append(f.Items, wire.Item{Ask: ask, First: int32(i), End: int32(i + 1)}); ask.Kind == wire.Cancel {
			f.Cancels++
			o.cancelled[ask.Cancels] = true
		}
	}
	o.in.Cancel(f, o.now)
	part := wire.AppendPart(nil, h.Number, 1)
	for i, it := range f.Items {
		ref, a := wire.Ref{Frame: h.Number, Place: uint32(i)}, wire.Answer{Place: uint32(i), Outcome: wire.Late}
		switch of := it.Cancels; it.Kind {
		case wire.Take:
			if o.taken[ref] || o.cancelled[ref] {
				t.Fatalf("%+v takes: taken before %t, cancelled %t", ref, o.taken[ref], o.cancelled[ref])
			}
			o.taken[ref] = true
			a.Outcome, a.Allowed, a.Statuses = wire.Decided, true, []bucket.Status{{Allowed: true, Receipt: receiptOf(ref)}}
		case wire.Refund:
			if !o.taken[of] || o.refunded[of] || f.Receipts[i] != receiptOf(of) {
				t.Fatalf("%+v is refunded by receipt %x: taken %t, refunded before %t", of, f.Receipts[i], o.taken[of], o.refunded[of])
			}
			o.refunded[of] = true
			a.Outcome, a.Allowed, a.Statuses = wire.Decided, true, []bucket.Status{{Allowed: true}}
		}
		part = wire.AppendAnswer(part, &a)
	}
	o.in.Add(r, part)
}

// Frames arrive in any order and any number of times. No item takes twice or after its cancel, and only
// what was taken is refunded, once.
func TestCancelsInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		o := &owner{taken: map[wire.Ref]bool{}, cancelled: map[wire.Ref]bool{}, refunded: map[wire.Ref]bool{}}
		frames := [][]wire.Ask{{{Kind: wire.Take}}} // by number, from 1
		recent := func(t *rapid.T) int { return len(frames) - rapid.IntRange(0, len(frames)-1).Draw(t, "frames ago") }
		arrive := func(t *rapid.T, number, done int) {
			o.serve(t, wire.Header{Number: wire.Number(number), Done: wire.Number(done), Hop: 4 * time.Second}, frames[number-1])
		}
		write := func(t *rapid.T) {
			asks := slices.Repeat([]wire.Ask{{Kind: wire.Take}}, rapid.IntRange(1, 3).Draw(t, "items"))
			for i := range asks {
				if rapid.Bool().Draw(t, "cancels") {
					asks[i] = wire.Ask{Kind: wire.Cancel, Cancels: wire.Ref{Frame: wire.Number(recent(t)), Place: rapid.Uint32Range(0, 3).Draw(t, "place")}}
				}
			}
			frames = append(frames, asks)
		}
		t.Repeat(map[string]func(*rapid.T){
			"hold back": write,
			"send":      func(t *rapid.T) { write(t); arrive(t, len(frames), 0) },
			"arrive":    func(t *rapid.T) { arrive(t, recent(t), 0) },
			"done":      func(t *rapid.T) { arrive(t, len(frames), recent(t)-1) },
			"wait":      func(t *rapid.T) { o.now += time.Duration(rapid.IntRange(1, 7).Draw(t, "seconds")) * time.Second },
			"flood": func(t *rapid.T) {
				for range rapid.IntRange(0, maxRemembered+1).Draw(t, "frames") {
					frames = append(frames, []wire.Ask{{Kind: wire.Cancel, Cancels: wire.Ref{Frame: wire.Number(len(frames))}}})
					arrive(t, len(frames), 0)
				}
			},
		})
	})
}
