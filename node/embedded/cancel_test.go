package embedded_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/memnet"
)

// A caller is cancelled while the owner's response is under way. It still gets that response, which says what to return.
func TestCancelledCallerCanReturnItsReservation(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const delay = 60 * time.Millisecond // a node may notice a cancellation 20 ms late
		n := startCopy(t, 1, perDay(100))
		startCopy(t, 2, perDay(100))
		time.Sleep(10 * time.Second) // both own keys by then
		bubble.Network().Add(memnet.Fault{Port: 7071, Direction: memnet.Responses, Delay: delay})
		cancelled := 0
		for i := range 20 {
			r := user(fmt.Sprint(i))
			ctx, cancel := context.WithCancel(t.Context())
			timer := time.AfterFunc(delay/2, cancel)
			reservation, err := n.Client().Reserve(ctx, r)
			if !timer.Stop() {
				cancelled++
			}
			cancel()
			if err != nil {
				t.Fatalf("user %d: Reserve = %v, want the reservation", i, err)
			}
			if v := reservation.Verdict; v.Degraded || v.Remaining != 99 {
				t.Fatalf("user %d: got %+v, want the owner's verdict", i, v)
			}
			if err := reservation.Cancel(t.Context()); err != nil {
				t.Fatalf("user %d: Cancel = %v", i, err)
			}
			wantRemaining(t, n, r, 99)
		}
		if cancelled == 0 {
			t.Error("no caller was cancelled during its check")
		}
	})
}
