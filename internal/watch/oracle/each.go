package oracle

import "fmt"

// Answers is the judgement of each answer that one key got.
type Answers struct {
	Wrong     []uint64 // IDs of the events that no exact limiter would have answered so
	Ambiguous []uint64 // IDs of those too close to the edge of a window to tell
	Excess    float64  // as in [LimitReport]
}

// JudgeEach judges the events of one key at one limit as [Judge] does, whatever names they have. It leaves out what
// an exact limiter could have admitted in all, so it also serves for a part of a key's events: an admission that is
// wrong among some of the events is wrong among all. It reorders and changes the events.
func JudgeEach(l Limit, events []Event, cfg Config) (a Answers, err error) {
	if err := l.check(); err != nil {
		return a, err
	}
	for i := range events {
		if e := &events[i]; e.N < 1 || e.Recv < e.Send {
			return a, fmt.Errorf("event %d: %d hits from %d to %d", e.ID, e.N, e.Send, e.Recv)
		}
	}
	if len(events) == 0 {
		return a, nil
	}
	o := newHistory(l, "", events, cfg.withDefaults()).opinion()
	for i := range events {
		if events[i].Unknown {
			continue
		}
		switch v, _ := o.decision(i); v {
		case wrong:
			a.Wrong = append(a.Wrong, events[i].ID)
		case ambiguous:
			a.Ambiguous = append(a.Ambiguous, events[i].ID)
		case right:
		}
	}
	a.Excess, _ = o.excess()
	return a, nil
}
