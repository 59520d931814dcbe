package records

import (
	"fmt"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/policy"
)

// maxMoves is how many moves of its day a record remembers. There is at most one for a date.
const maxMoves = 400

// IsHash reports whether the id of a client has the form in which weir shows a secret. A record with such an id applies
// to the requests whose client has that hash.
func IsHash(id string) bool {
	return len(id) == len("#0123456789ab") && id[0] == '#' && strings.Trim(id[1:], "0123456789abcdef") == ""
}

// checkTerms checks the overrides, the month and the grants of a client.
func (c *Client) checkTerms() error {
	if err := c.Overrides.Check(); err != nil {
		return fmt.Errorf("overrides.%w", err)
	}
	for name, limits := range c.Overrides {
		for limit, fields := range limits {
			if err := checkEnd(fields); err != nil {
				return fmt.Errorf("overrides.%.64s.%.64s.%w", name, limit, err)
			}
		}
	}
	if err := c.Month.Check(); err != nil {
		return fmt.Errorf("month.%w", err)
	}
	for date, day := range c.Moves {
		if _, err := time.Parse(time.DateOnly, date); err != nil || day < 0 || day > 31 || len(c.Moves) > maxMoves {
			return fmt.Errorf("moves.%.32s: weir sets this field: leave it as it was, or leave it out", date)
		}
	}
	if len(c.Grants) > terms.MaxGrants {
		return fmt.Errorf("grants: there are %d: a record holds %d, each for at least 35 days, so give fewer and larger ones",
			len(c.Grants), terms.MaxGrants)
	}
	for id, g := range c.Grants {
		if own := strings.TrimPrefix(id, terms.Withdrawn); own == "" || len(own) > terms.MaxID {
			return fmt.Errorf("grants: an id has %d bytes: give it 1 to %d", len(id), terms.MaxID)
		}
		if err := g.Check(); err != nil {
			return fmt.Errorf("grants.%.64s.%w", id, err)
		}
	}
	return nil
}

// checkEnd checks that an override has an end, and something that ends.
func checkEnd(fields policy.LimitFields) error {
	numbers, until, err := fields.CutUntil()
	switch {
	case err != nil:
		return fmt.Errorf("until: %w; a change without an end belongs in limits", err)
	case len(numbers) == 0:
		return fmt.Errorf("rate: missing: write what applies until %s", fields["until"])
	}
	_, err = nanoseconds("until", &until)
	return err
}

// OverridesAt returns the overrides that have not ended at a time.
func (c *Client) OverridesAt(now time.Time) (lasting policy.ClientLimits) {
	for name, limits := range c.Overrides {
		for limit, fields := range limits {
			if _, until, _ := fields.CutUntil(); until.After(now) {
				lasting.Put(name, limit, fields)
			}
		}
	}
	return lasting
}
