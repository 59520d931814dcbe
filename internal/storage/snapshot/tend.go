package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
)

// errLost is wrapped by the error of a round that found the store without a value that it had taken.
var errLost = errors.New("the store has lost or changed values, which are written again")

const (
	audits   = 2           // partitions whose copy a round reads back, while none is found wrong
	tendTime = time.Second // after which a round tends no further partition
)

// tend removes the chunks that newer copies have replaced, and reads some copies back. If one is not as
// it was written, all are read back, and the next round copies the wrong ones again.
func (c *Copier) tend(ctx context.Context) error {
	for range min(audits, len(c.owned)) {
		c.audited = nextAudit(c.audited, len(c.owned))
		c.rows[c.owned[c.audited].Partition].audit = true
		c.state.audit = c.state.audit || c.audited == 0
	}
	end := time.Now().Add(tendTime)
	err := c.tendRows(ctx, end)
	if errors.Is(err, errLost) {
		for _, o := range c.owned {
			c.rows[o.Partition].audit = true
		}
		c.state.audit = true
		err = cmp.Or(c.tendRows(ctx, end), err)
	}
	return cmp.Or(err, c.auditState(ctx))
}

// nextAudit returns the place among n that is read back after another one. It counts with reversed bits, so that a few
// rounds sample the whole range. Damage to neighbouring partitions would otherwise go unnoticed for hundreds of rounds.
func nextAudit(place, n int) int {
	step := uint32(1) << bits.LeadingZeros32(uint32(n))
	place %= n // the node may have owned more partitions before
	for {
		place = int(bits.Reverse32(bits.Reverse32(uint32(place)) + step))
		if place < n {
			return place
		}
	}
}

// tendRows tends the partitions that need it and have no chunk that waits, several at a time.
func (c *Copier) tendRows(ctx context.Context, end time.Time) (lost error) {
	waits := map[string]bool{}
	for _, v := range c.waiting {
		waits[v.Group] = true
	}
	var due []int
	for _, o := range c.owned {
		if r := &c.rows[o.Partition]; r.whole && !r.broken && (r.prune || r.audit) && !waits[rowGroup(c.cluster, o.Partition)] {
			due = append(due, o.Partition)
		}
	}
	for some := range slices.Chunk(due, readers) {
		errs := make([]error, len(some))
		inParallel(len(some), func(i int) { errs[i] = c.tendRow(ctx, some[i]) })
		for _, err := range errs {
			if err != nil && !errors.Is(err, errLost) {
				return err
			}
			lost = cmp.Or(lost, err)
		}
		if time.Now().After(end) {
			break
		}
	}
	return lost
}

// tendRow compares the store with the present copy of a partition, and removes all other chunks but
// those of a later owner.
func (c *Copier) tendRow(ctx context.Context, p int) error {
	r, s := &c.rows[p], c.source()
	ids, err := s.list(ctx, p)
	if err != nil {
		return err
	}
	var useless []chunk.ID
	var wrong error // about a chunk
	intact := uint32(0)
	for _, id := range ids {
		later := id.Compare(r.id) > 0
		if !later && !id.SameCopy(r.id) {
			useless = append(useless, id)
			continue
		}
		if !later && !r.audit {
			intact++
			continue
		}
		stored, err := s.get(ctx, p, id)
		switch {
		case later && seal.LacksKey(err): // the next owner has another data key
		case err != nil && !isRefusal(err):
			return err
		case later && r.obstructedBy(stored, err):
			useless, wrong = append(useless, id), cmp.Or(wrong, err)
		case later:
		case err != nil:
			wrong = err
		default:
			intact++
		}
	}
	if r.broken = intact < r.id.Number; r.broken {
		if len(ids) > 0 && c.movedAway(p) {
			return nil // the next owner has removed them
		}
		wrong = cmp.Or(wrong, fmt.Errorf("partition %d: %w", p, chunk.ErrIncomplete))
	} else if err := s.remove(ctx, p, useless, r.since); err != nil {
		return err
	}
	r.prune, r.audit = false, false
	return c.lost(wrong)
}

// obstructedBy reports whether a chunk whose name is later than the row's copy cannot be that of the
// partition's next owner. A replay would read it in place of the copy. err is why the chunk is refused.
func (r *row) obstructedBy(stored *chunk.Chunk, err error) bool {
	if err != nil { // the next owner may run a newer version, and removes chunks too
		return !errors.Is(err, chunk.ErrVersion) && !errors.Is(err, chunk.ErrIncomplete)
	}
	return stored.Time < r.met // written before the cluster was restored to an earlier epoch
}

// lost counts and wraps what was found wrong in the store. It returns nil for nil.
func (c *Copier) lost(wrong error) error {
	if wrong == nil {
		return nil
	}
	c.metrics.errors.WithLabelValues("lost").Inc()
	return fmt.Errorf("%w: %w", errLost, wrong)
}
