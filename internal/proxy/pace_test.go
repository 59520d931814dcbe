package proxy

import (
	"bytes"
	"net"
	"testing"
	"testing/synctest"
)

// pacedSender returns a connection whose client has sent some bytes.
func pacedSender(t *testing.T, l *pacedListener, size int) *pacedConn {
	server, client := net.Pipe()
	t.Cleanup(func() { _ = server.Close() })
	go func() { _, _ = client.Write(bytes.Repeat([]byte("a"), size)) }() // ends with the read, or with Close
	return &pacedConn{Conn: server, listener: l}
}

func TestReadsWaitForTheHandlers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &pacedListener{budget: new(bodyBudget)}
		l.budget.waiting.Store(maxWaiting + 1)
		c, read := pacedSender(t, l, 1), make(chan error, 1)
		go func() {
			_, err := c.Read(make([]byte, 1))
			read <- err
		}()
		synctest.Wait()
		if len(read) > 0 {
			t.Error("the read did not wait while the queue was long")
		}
		l.budget.mu.Lock()
		l.budget.leaveQueueLocked()
		l.budget.mu.Unlock()
		if err := <-read; err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyLargeSendersTakeTurns(t *testing.T) {
	for _, tt := range []struct {
		used, sent int
		want       bool
	}{
		{bodyBudgetSize, bytesPerTurn, true},
		{bodyBudgetSize, bytesPerTurn - 1, false},
		{bodyBudgetSize / 2, bytesPerTurn, false},
	} {
		l := &pacedListener{budget: new(bodyBudget)}
		l.budget.used.Store(int64(tt.used))
		c := pacedSender(t, l, tt.sent)
		n, err := c.Read(make([]byte, tt.sent))
		if tookTurn := c.sinceTurn == 0; n != tt.sent || err != nil || tookTurn != tt.want {
			t.Errorf("%+v: read %d bytes, %v, and took a turn: %t", tt, n, err, tookTurn)
		}
	}
}
