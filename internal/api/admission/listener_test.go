package admission

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A pipeListener accepts one end of a pipe.
type pipeListener struct {
	net.Listener
	end net.Conn
}

func (l pipeListener) Accept() (net.Conn, error) { return l.end, nil }

func TestClientThatSendsAheadIsReadSlowly(t *testing.T) {
	for name, c := range map[string]struct {
		waits, hasRead bool
		want           time.Duration
	}{
		"no stream waits":    {},
		"a stream waits":     {waits: true, want: time.Second},
		"an answer was read": {waits: true, hasRead: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var wg sync.WaitGroup
			defer wg.Wait()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			ours, theirs := net.Pipe()
			accepted, _ := NewBudget(proof).Listen(pipeListener{end: ours}).Accept()
			defer func() { _ = accepted.Close() }()
			client := accepted.(*conn).client
			if h, _ := client.Reserve(proof); c.hasRead {
				h.Sent()
				h.Release()
				_, _ = client.Reserve(proof)
			}
			if c.waits {
				wg.Go(func() { _, _ = client.Await(ctx, 1) })
			}
			synctest.Wait()
			sent := make([]byte, intakeBurst+intakeRate)
			wg.Go(func() { _, _ = theirs.Write(sent) })
			began := time.Now()
			_, err := io.ReadFull(accepted, make([]byte, len(sent)))
			if took := time.Since(began).Round(time.Millisecond); err != nil || took != c.want {
				t.Errorf("%s: read in %v, want %v: %v", name, took, c.want, err)
			}
		})
	}
}
