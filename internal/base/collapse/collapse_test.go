package collapse_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/base/collapse"
)

func newLog(out *bytes.Buffer) *slog.Logger {
	text := slog.NewTextHandler(out, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}})
	return slog.New(collapse.New(text, "peer"))
}

// A warning that comes four times a second for a day is some thirty lines.
func TestRepeatsBecomeFewLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log := newLog(&out)
		for i := range 4 * 24 * 3600 {
			log.Warn("no heartbeat", "peer", "c", "attempt", i)
			time.Sleep(250 * time.Millisecond)
		}
		lines := strings.Split(strings.TrimSpace(out.String()), "\n")
		if len(lines) != 26 {
			t.Fatalf("%d lines, want 26", len(lines))
		}
		for i, want := range []string{
			`level=WARN msg="no heartbeat" peer=c attempt=0`,
			`level=WARN msg="no heartbeat" peer=c attempt=240 repeated=240 for=1m0s`,
			`level=WARN msg="no heartbeat" peer=c attempt=2640 repeated=2400 for=11m0s`,
			`level=WARN msg="no heartbeat" peer=c attempt=17040 repeated=14400 for=1h11m0s`,
		} {
			if lines[i] != want {
				t.Errorf("line %d is %s, want %s", i, lines[i], want)
			}
		}
	})
}

// Records of different levels, messages or peers are told apart, and one that has stopped for a
// minute is logged again.
func TestKindsAreToldApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		log := newLog(&out)
		for range 2 {
			for range 3 {
				log.Warn("gone", "peer", "b")
				log.With("peer", "c").Warn("gone")
				log.WithGroup("g").Warn("gone", "peer", "d")
				log.Error("gone", "peer", "b")
				log.Warn("slow", "peer", "b")
			}
			time.Sleep(time.Minute)
		}
		if got := strings.Count(out.String(), "\n"); got != 10 {
			t.Errorf("%d lines, want each of 5 kinds twice:\n%s", got, out.String())
		}
	})
}

// However many kinds there are, a repeated one is held back, and memory is bounded.
func TestOldKindsAreForgotten(t *testing.T) {
	var out bytes.Buffer
	log := newLog(&out)
	for i := range 1000 {
		log.Warn("gone", "peer", fmt.Sprint(i))
		log.Warn("gone", "peer", fmt.Sprint(i))
	}
	if got := strings.Count(out.String(), "\n"); got != 1000 {
		t.Errorf("%d lines, want 1000", got)
	}
	log.Warn("gone", "peer", "0") // was forgotten
	if got := strings.Count(out.String(), "\n"); got != 1001 {
		t.Errorf("%d lines after a forgotten kind, want 1001", got)
	}
}
