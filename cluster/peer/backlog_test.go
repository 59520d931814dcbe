package peer

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOverloadExplainsSilenceForTwoSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Peer{begun: time.Now(), out: newOutbox(time.Now(), 0, nil)}
		p.known.Store(&State{Agrees: true})
		for _, row := range []struct {
			what                 string
			pause                time.Duration
			here, there, refuses bool
			want                 bool
		}{
			{what: "neither node is overloaded"},
			{what: "this node is overloaded", here: true, want: true},
			{what: "the connection is refused", here: true, there: true, refuses: true},
			{what: "the peer is overloaded", pause: 1999 * time.Millisecond, there: true, want: true},
			{what: "it has been silent for 2 s", pause: time.Millisecond, here: true, there: true},
		} {
			time.Sleep(row.pause)
			p.overloaded.Store(row.there)
			p.refuses.Store(row.refuses)
			if got := p.Delayed(row.here); got != row.want {
				t.Errorf("%s: Delayed = %t, want %t", row.what, got, row.want)
			}
		}
	})
}
