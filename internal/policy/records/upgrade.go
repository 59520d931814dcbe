package records

import (
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
)

// PredatesHistory reports whether a record has a month and a time of expiry, and was written before clients had
// histories, as by release v0.5.0. c may be nil.
func (c *Client) PredatesHistory() bool {
	return c != nil && c.Expires != nil && len(c.get().past) == 0 && (c.Month != terms.Month{} || len(c.Moves) > 0)
}

// HistoryAt returns the history by which a client is limited and billed at now, in nanoseconds since the Unix epoch. c may
// be nil.
//
// It differs from [Client.History] if a record that predates history has expired. Release v0.5.0 has then limited and
// exported the client by the policy's month, so the client adopts that month at its expiry. Its last own period ends
// where a month of the policy does. That row repeats no own period, and has the last day of any row in which v0.5.0 has
// exported its days.
func (c *Client) HistoryAt(now int64) terms.History {
	h := c.History()
	if n := len(h) - 2; c.PredatesHistory() && c.Expired(now) && h[n].Then == terms.Leave {
		// v0.5.0 never exported a period that ended together with its record, so the change lies within that period.
		h[n].Until, h[n].Then = h[n].Until.Add(-time.Nanosecond), terms.Adopt
	}
	return h
}
