package incidents

import (
	"time"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The states of an incident.
const (
	Open      = "open"
	Ended     = "ended" // of a proposal too
	Dismissed = "false"
)

// A board is the incidents as the leader has last judged them. It is not changed once it is made.
type board struct {
	Judged    time.Time
	Missing   []string
	incidents []*weirv1.Incident
	sums      []uint64 // a hash of each incident
}

func (t *Tracker) current() *board {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.board
}
