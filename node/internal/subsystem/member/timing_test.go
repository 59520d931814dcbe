package member

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
)

// A setClock reports a step of the wall clock.
type setClock time.Duration

func (c setClock) Follow(func() (clock.Majority, bool)) time.Duration { return time.Duration(c) }

func TestStepsOfTheClockAreLogged(t *testing.T) {
	for by, want := range map[time.Duration]string{0: "^$", time.Hour: "WARN.*set forward.* by=1h", -time.Hour: "WARN.*set back.* by=1h"} {
		var log strings.Builder
		var m Member
		m.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		m.followClock(setClock(by))
		if !regexp.MustCompile(want).MatchString(log.String()) {
			t.Errorf("a step of %v logs %q, want %q", by, log.String(), want)
		}
	}
}
