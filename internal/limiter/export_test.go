package limiter

const MaxInline = maxInline

func (l *Limiter) InlineLimits() int { return len(l.inline.known) }

// Day returns the day on which the limit's charge is booked.
func (s *LimitStatus) Day() int32 { return s.day }
