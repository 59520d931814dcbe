package exchange

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/wire"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

// frame returns the header of a frame that waits a second for its answers.
func frame(number, done wire.Number) *wire.Header {
	return &wire.Header{Number: number, Done: done, Hop: time.Second}
}

func TestInboxRemembersAnswers(t *testing.T) {
	var b Inbox
	r, fate, _ := b.Begin(frame(1, 0), 0, "a")
	if fate != New {
		t.Fatalf("the first frame: fate %d, want New", fate)
	}
	b.Add(r, []byte("first part"))
	again, fate, parts := b.Begin(frame(1, 0), 0, "b")
	if fate != Known || again != r || len(parts) != 1 || string(parts[0]) != "first part" {
		t.Errorf("sent again: fate %d, parts %q", fate, parts)
	}
	if r.Stream != "b" {
		t.Errorf("later parts go to stream %v, want the one that the frame came on last", r.Stream)
	}
	b.Add(r, []byte("second part"))
	if _, fate, parts := b.Begin(frame(1, 0), 0, "a"); fate != Known || len(parts) != 2 {
		t.Errorf("sent a third time: fate %d, parts %q", fate, parts)
	}
	if _, fate, _ := b.Begin(frame(2, 1), 0, "a"); fate != New {
		t.Errorf("the next frame: fate %d, want New", fate)
	}
	if _, fate, _ := b.Begin(frame(1, 1), 0, "a"); fate != Stale {
		t.Errorf("a frame that its sender is done with: fate %d, want Stale", fate)
	}
}

func TestInboxForgetsAnswers(t *testing.T) {
	t.Run("UndoTime after the frame's time", func(t *testing.T) {
		var b Inbox
		b.Begin(frame(1, 0), 0, nil)
		if _, fate, _ := b.Begin(frame(1, 0), time.Second+UndoTime-1, nil); fate != Known {
			t.Errorf("before: fate %d, want Known", fate)
		}
		if _, fate, _ := b.Begin(frame(1, 0), time.Second+UndoTime, nil); fate != Stale {
			t.Errorf("then: fate %d, want Stale", fate)
		}
	})
	t.Run("the oldest of too many frames", func(t *testing.T) {
		var b Inbox
		for n := wire.Number(1); n <= maxRemembered+1; n++ {
			b.Begin(frame(n, 0), 0, nil)
		}
		if _, fate, _ := b.Begin(frame(1, 0), 0, nil); fate != Stale {
			t.Errorf("the oldest: fate %d, want Stale", fate)
		}
		if _, fate, _ := b.Begin(frame(3, 0), 0, nil); fate != Known {
			t.Errorf("one of the newest: fate %d, want Known", fate)
		}
	})
	t.Run("the oldest of too many bytes", func(t *testing.T) {
		var b Inbox
		for n := wire.Number(1); n <= 3; n++ {
			r, _, _ := b.Begin(frame(n, 0), 0, nil)
			b.Add(r, make([]byte, maxAnswers/2))
		}
		b.Begin(frame(4, 0), 0, nil)
		if _, fate, _ := b.Begin(frame(1, 0), 0, nil); fate != Stale {
			t.Errorf("the oldest of three halves: fate %d, want Stale", fate)
		}
	})
}

// The inbox counts the bytes that it keeps, whatever comes late, twice or not at all.
func TestInboxIsBounded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var b Inbox
		var all []*Received
		now := time.Duration(0)
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			now += time.Duration(rapid.IntRange(0, 300).Draw(t, "ms")) * time.Millisecond
			if len(all) > 0 && rapid.Bool().Draw(t, "add") {
				r := all[rapid.IntRange(0, len(all)-1).Draw(t, "frame")]
				b.Add(r, make([]byte, rapid.IntRange(0, maxAnswers/8).Draw(t, "bytes")))
				continue
			}
			n := wire.Number(rapid.IntRange(1, 100).Draw(t, "number"))
			if r, fate, _ := b.Begin(frame(n, wire.Number(rapid.IntRange(0, int(n)-1).Draw(t, "done"))), now, nil); fate == New {
				r.Share()
				all = append(all, r)
				if b.bytes > maxAnswers || len(b.frames) > maxRemembered {
					t.Fatalf("%d bytes of %d frames are kept", b.bytes, len(b.frames))
				}
			}
			kept := 0
			for _, r := range b.frames {
				for _, part := range r.parts {
					kept += len(part)
				}
			}
			if kept != b.bytes {
				t.Fatalf("%d bytes are kept and %d counted", kept, b.bytes)
			}
		}
	})
}

func TestDelay(t *testing.T) {
	var d delay
	steps := []struct {
		diff, now, want time.Duration
	}{
		{5 * time.Second, 0, 0}, // clocks that began apart
		{5*time.Second + 3, 1, 3},
		{5*time.Second - 2, 2, 0}, // a faster frame
		{5 * time.Second, 3, 2},
		{6 * time.Second, 31 * time.Second, time.Second + 2}, // the span before counts
		{6 * time.Second, 62 * time.Second, 0},               // and then no more
		{9 * time.Second, 300 * time.Second, 0},              // nothing came for long
	}
	for i, s := range steps {
		if got := d.over(s.diff, s.now); got != s.want {
			t.Errorf("step %d: %v over the least, want %v", i, got, s.want)
		}
	}
}

func TestInboxesRefuseOlderProcesses(t *testing.T) {
	var boxes Inboxes
	process := func(boot ring.Boot) event.Process { return event.Process{ID: "n1", Boot: boot} }
	first := boxes.Open(process(3))
	if first == nil || boxes.Open(process(2)) != nil {
		t.Error("an older process is let in beside a newer one")
	}
	newer := boxes.Open(process(4))
	if newer == nil || newer == first {
		t.Error("a new process shares the memory of the old one")
	}
	if boxes.Open(process(4)) != newer {
		t.Error("two streams of one process do not share their memory")
	}
	// A node that lost its data counts from 1 again, once its last process is gone.
	boxes.Close(newer)
	boxes.Close(newer)
	if again := boxes.Open(process(1)); again == nil || again == newer {
		t.Error("a process of a lower boot is refused although no other one has a stream open")
	}
}
