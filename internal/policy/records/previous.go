package records

import "time"

// Previous has what a block and a cancellation have replaced in a record, so that each can be undone. It is stored beside
// the record, and never changes.
type Previous struct {
	// Exempt is set if the client had the access allow before its block. ExemptUntil is the end which that had.
	Exempt      bool       `json:"exempt,omitempty"`
	ExemptUntil *time.Time `json:"exempt_until,omitempty"`
	// End is how the tier was to end before its present end was set. It is nil if the tier began with that end.
	End *TierEnd `json:"end,omitempty"`
}

// A TierEnd is the fields of a record that end its tier. The zero TierEnd is no end.
type TierEnd struct {
	Until      time.Time `json:"until,omitzero"`
	NextTier   string    `json:"next_tier,omitempty"`
	NextAccess string    `json:"next_access,omitempty"`
}

func (c *Client) tierEnd() TierEnd {
	if c.TierUntil == nil {
		return TierEnd{}
	}
	return TierEnd{c.TierUntil.UTC(), c.NextTier, c.NextAccess}
}

// Previous returns what the record's block and the end of its tier have replaced. c may be nil.
func (c *Client) Previous() Previous {
	if c == nil || c.get().previous == nil {
		return Previous{}
	}
	return *c.get().previous
}

// WithPrevious returns the record, or a copy of it, with another Previous.
func (c *Client) WithPrevious(p Previous) *Client {
	if p == c.Previous() {
		return c
	}
	next := *c
	next.set().previous = &p
	return &next
}

// Replacing returns the Previous of a record that replaces another at now, in nanoseconds since the Unix epoch. was may be nil.
func (c *Client) Replacing(was *Client, now int64) (p Previous) {
	if was == nil || was.Expired(now) {
		return p
	}
	before := was.Previous()
	switch {
	case c.Access == "block" && was.Access == "block":
		p.Exempt, p.ExemptUntil = before.Exempt, before.ExemptUntil
	case c.Access == "block" && was.Access == "allow" && (was.AccessUntil == nil || was.AccessUntil.UnixNano() > now):
		p.Exempt, p.ExemptUntil = true, was.AccessUntil
	}
	switch end := c.tierEnd(); {
	case c.TierUntil != nil && was.tierEnded(now) && was.NextAccess == "" && c.Tier == was.NextTier:
		p.End = new(TierEnd) // the tier has followed another one, and had no end
	case c.TierUntil == nil || c.Tier != was.Tier:
	case end == was.tierEnd():
		p.End = before.End
	case was.tierEnded(now) || (before.End != nil && end == *before.End): // there is nothing to go back to
	default:
		p.End = new(was.tierEnd())
	}
	return p
}
