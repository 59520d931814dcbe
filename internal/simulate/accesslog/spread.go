package accesslog

import "time"

// A Spreader gives the records of another source their place within a second if their log
// has whole seconds only: it spreads those of one second evenly over it, in their order.
// The true times within the second are unknown, so a simulation of limits below a second
// is an estimate.
type Spreader struct {
	src   Source
	held  []Record // of one second, in order
	given int      // of held
	ahead *Record  // read already, of another second
	end   error    // what the source ended with
	taken time.Duration
}

// NewSpreader returns a Spreader of a source that is in order.
func NewSpreader(src Source) *Spreader { return &Spreader{src: src} }

// Next returns the next record, or what the source ended with.
func (s *Spreader) Next() (Record, error) {
	if s.given == len(s.held) {
		s.fill()
		if len(s.held) == 0 {
			return Record{}, s.end
		}
	}
	s.given++
	return s.held[s.given-1], nil
}

// fill reads the records of the next second. If they are more than a window holds, these take
// half of what is left of the second, and the others the rest.
func (s *Spreader) fill() {
	clear(s.held)
	s.held, s.given = s.held[:0], 0
	var stamp time.Time
	for size := 0; len(s.held) < Window && size < Window*lineBytes; {
		rec, ok := s.read()
		if !ok {
			break
		}
		if len(s.held) == 0 {
			stamp = rec.Time
		} else if !rec.Seconds || !rec.Time.Equal(stamp) {
			s.ahead = &rec
			break
		}
		s.held, size = append(s.held, rec), size+len(rec.Text)
		if !rec.Seconds {
			s.taken = 0
			return
		}
	}
	room := time.Second - s.taken
	if more, ok := s.read(); ok {
		s.ahead = &more
		if more.Seconds && more.Time.Equal(stamp) {
			room /= 2
		}
	}
	for i := range s.held {
		s.held[i].Time = stamp.Add(s.taken + room*time.Duration(i)/time.Duration(len(s.held)))
	}
	if s.taken += room; s.taken == time.Second {
		s.taken = 0
	}
}

// read returns the next record of the source, unless it is at its end.
func (s *Spreader) read() (Record, bool) {
	if s.ahead != nil {
		rec := *s.ahead
		s.ahead = nil
		return rec, true
	}
	if s.end != nil {
		return Record{}, false
	}
	rec, err := s.src.Next()
	s.end = err
	return rec, err == nil
}
