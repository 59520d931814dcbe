package peer

import (
	"net"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/core/event"
	"github.com/weir-io/weir/cluster/exchange"
	"github.com/weir-io/weir/cluster/wire"
)

// A frameSink is a connection that keeps the frames which are written to it. Like a socket with room, it never blocks.
type frameSink struct {
	net.Conn
	frames chan []byte
}

func (s frameSink) SetWriteDeadline(time.Time) error { return nil }

func (s frameSink) Write(b []byte) (int, error) {
	s.frames <- slices.Clone(b[4:]) // without its length
	return len(b), nil
}

func TestCallersThatComeTogetherShareAFrame(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		const callers, rounds = 8, 40
		sink, frames := frameSink{frames: make(chan []byte, callers)}, 0
		o := newOutbox(time.Now(), 0, func(int) {})
		o.use(newStream(sink, event.Process{}))
		rule := &bucket.Rule{Limit: bucket.Limit{Algorithm: bucket.FixedWindow, Count: 1, Period: time.Hour}, Version: 1}
		for range rounds {
			for range callers {
				c := new(exchange.Call)
				c.Add(wire.Ask{Kind: wire.Take}, 0)
				c.Charge(bucket.Charge{Rule: rule, Hits: 1}, 0)
				c.Ready(o.now(), time.Second)
				go o.put(c)
			}
			synctest.Wait()
			for items := 0; items < callers; frames++ {
				var f wire.Frame
				if err := f.Read(<-sink.frames, new(bucket.RuleReader)); err != nil {
					t.Fatal(err)
				}
				if err := o.answer(f.AnswerAll(1, wire.Stale)); err != nil {
					t.Fatal(err)
				}
				items += len(f.Items)
			}
		}
		// The scheduler sometimes resumes the goroutine that gathers ahead of the others.
		if most := rounds * 3 / 2; frames > most {
			t.Errorf("%d rounds of %d callers took %d frames, want at most %d", rounds, callers, frames, most)
		}
	})
}
