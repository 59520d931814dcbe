package console

import (
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressNeedsATerminal(t *testing.T) {
	device, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0) // a character device, as a terminal is
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = device.Close() }()
	r, pipe, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = r.Close(), pipe.Close() }()
	for _, c := range []struct {
		name, term string
		to         io.Writer
		want       bool
	}{
		{"terminal", "xterm", device, true},
		{"terminal", "dumb", device, false},
		{"pipe", "xterm", pipe, false},
	} {
		t.Setenv("TERM", c.term)
		p := Progress{s: &Streams{Err: c.to}}
		if p.Say("working"); p.shown != c.want {
			t.Errorf("%s with TERM=%s: shown = %t, want %t", c.name, c.term, p.shown, c.want)
		}
	}
}

func TestProgressEstimatesTimeLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewProgress(&Streams{})
		time.Sleep(10 * time.Second)
		for share, want := range map[float64]string{0: "", 0.01: "1%, ", 0.25: "25%, 30s left, "} {
			if got := p.Left(share); got != want {
				t.Errorf("Left(%v) after 10s = %q, want %q", share, got, want)
			}
		}
	})
}
