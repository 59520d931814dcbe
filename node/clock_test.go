package node

import (
	"context"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/clock"
)

// A setClock reports one step of the wall clock, and then calls done.
type setClock struct {
	by   time.Duration
	done func()
}

func (c setClock) Follow(func() (clock.Majority, bool)) time.Duration {
	c.done()
	return c.by
}

func TestStepsOfTheClockAreLogged(t *testing.T) {
	for by, want := range map[time.Duration]string{0: "^$", time.Hour: "WARN.*set forward.* by=1h", -time.Hour: "WARN.*set back.* by=1h"} {
		var log strings.Builder
		ctx, cancel := context.WithCancel(t.Context())
		n := &Node{log: slog.New(slog.NewTextHandler(&log, nil))}
		n.followClock(ctx, setClock{by, cancel})
		if !regexp.MustCompile(want).MatchString(log.String()) {
			t.Errorf("a step of %v logs %q, want %q", by, log.String(), want)
		}
	}
}
