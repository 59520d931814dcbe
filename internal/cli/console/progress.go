package console

import (
	"fmt"
	"os"
	"time"

	"github.com/weir-io/weir/internal/base/printable"
)

// A Progress is a line on standard error that tells a person that long work goes on. It is
// shown only on terminals that can replace a line.
type Progress struct {
	s     *Streams
	began time.Time
	last  time.Time
	shown bool
}

// NewProgress returns the progress of work that begins now.
func NewProgress(s *Streams) *Progress {
	now := time.Now()
	return &Progress{s: s, began: now, last: now}
}

// Say replaces the line, a few times a second at most.
func (p *Progress) Say(format string, args ...any) {
	if time.Since(p.last) < 200*time.Millisecond || !isTerminal(p.s.Err) || os.Getenv("TERM") == "dumb" {
		return
	}
	p.last, p.shown = time.Now(), true
	_, _ = fmt.Fprint(p.s.Err, "\r\x1b[K"+printable.Sprintf(format, args...)) // as Note
}

// Done takes the line away.
func (p *Progress) Done() {
	if p.shown {
		_, _ = fmt.Fprint(p.s.Err, "\r\x1b[K") // as Note
		p.shown = false
	}
}

// Left returns a share from 0 to 1 and the time that the rest will take, in words; "" for
// a share that is not known.
func (p *Progress) Left(share float64) string {
	if share <= 0 {
		return ""
	}
	if share < 0.02 { // too early to tell
		return fmt.Sprintf("%.0f%%, ", 100*share)
	}
	rest := time.Duration(float64(time.Since(p.began)) * (1 - share) / share)
	return fmt.Sprintf("%.0f%%, %v left, ", 100*share, rest.Round(time.Second))
}
