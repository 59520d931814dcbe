package snapshot

import (
	"context"
	"time"
)

// Round runs one round of a Copier that was not started.
func (c *Copier) Round(ctx context.Context) error {
	_, err := c.round(ctx)
	return err
}

// TimedRound is Round, and returns the time that sets the next pause.
func (c *Copier) TimedRound(ctx context.Context) (time.Duration, error) { return c.round(ctx) }

// Pause exports pause for tests.
var Pause = pause

// Waiting returns the bytes of the values that are not stored yet.
func (c *Copier) Waiting() (bytes int) {
	for _, v := range c.waiting {
		bytes += len(v.Data)
	}
	return bytes
}
