package raftnet

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

type syncBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func TestFollowerCatchesUpOverANarrowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower, link := startPair(t, 5*time.Second)
		link.rate.Store(1 << 20) // the entries take three timeouts
		entry := make([]byte, 1<<20)
		for range 3 {
			if err := leader.Apply(entry, 0).Error(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Until(link.from) + 7*time.Second)
		if got, want := follower.CommitIndex(), leader.LastIndex(); got != want {
			t.Errorf("the follower has %d of %d entries: %s", got, want, link.logged.String())
		}
		link.rate.Store(0)
		time.Sleep(time.Second) // for the writes that sleep
	})
}

func TestRequestThatKeepsFailingIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, _, link := startPair(t, 0)
		link.rate.Store(piece / 2) // enough for heartbeats, and a piece takes two timeouts
		if err := leader.Apply(make([]byte, 1<<20), 0).Error(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Second)
		if log := link.logged.String(); !strings.Contains(log, "peer=b") || !strings.Contains(log, "timeout") {
			t.Errorf("the log names no follower and cause: %q", log)
		}
		link.rate.Store(0)
		time.Sleep(5 * time.Second) // for the writes that sleep
	})
}
