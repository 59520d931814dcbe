package terms

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"
)

// Bounds of grants.
const (
	// MaxGrants is how many grants a record holds.
	MaxGrants = 256
	// MaxID is the most bytes of a grant's id.
	MaxID = 128
	// Remembered is for how long after it was given the id of a grant is known at least.
	Remembered = 35 * 24 * time.Hour

	// Withdrawn, followed by the id of a grant, is the id of the withdrawal that takes the whole grant back.
	Withdrawn = "withdrawn:"

	maxAmount = 1_000_000_000_000
	maxTotal  = 1_000_000_000_000_000 // of a balance, whose old grants are added up to one
	maxLimit  = 129                   // bytes of two names and a slash
)

// A Grant adds an amount to one limit of a client. One with a negative amount is a withdrawal.
type Grant struct {
	// Limit is POLICY/LIMIT. The leader replaces the name of the policy by its id.
	Limit  string `json:"limit"`
	Amount int64  `json:"amount"`
	// Until is when the grant ends. It is zero in a prepaid balance.
	Until time.Time `json:"until,omitzero"`
	// OfPeriod is set by the leader if Until is the end of the limit's period, and so moves with the client's day.
	OfPeriod bool `json:"of_period,omitempty"`
	// Given is set by the leader.
	Given time.Time `json:"given,omitzero"`
}

// Check returns an error that begins with the name of a wrong field.
func (g *Grant) Check() error {
	size := max(g.Amount, -max(g.Amount, -math.MaxInt64))
	switch {
	case !strings.Contains(g.Limit, "/") || len(g.Limit) > maxLimit:
		return fmt.Errorf("limit: %.64q is not a limit: write POLICY/LIMIT, as plan/budget", g.Limit)
	case size == 0 || size > maxTotal || (size > maxAmount && g.Given.IsZero()):
		return fmt.Errorf("amount: %d is not in 1 to 10^12, or the negative of that: give it in the unit of the limit", g.Amount)
	case !g.Until.IsZero() && (g.Until.Year() < 1971 || g.Until.Year() > 2261):
		return errors.New("until: the year is not in 1971 to 2261")
	}
	return nil
}

// Ended reports whether the grant adds nothing at weir's own time now, which is lead ahead of the corrected clock. The end of
// a period follows the former, and an end of the grant's own the latter.
func (g *Grant) Ended(now time.Time, lead time.Duration) bool {
	if !g.OfPeriod {
		now = now.Add(-lead)
	}
	return !g.Until.IsZero() && !now.Before(g.Until)
}

// String returns what the grant adds, as "500 of plan/budget until 2027-01-17T00:00:00Z".
func (g *Grant) String() string {
	text := fmt.Sprintf("%d of %s", g.Amount, g.Limit)
	if !g.Until.IsZero() {
		text += " until " + g.Until.Format(time.RFC3339)
	}
	return text
}
