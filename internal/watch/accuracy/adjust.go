package accuracy

import (
	"context"
	"errors"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge"
)

// Keys returns keys that tell m of the resets, refunds, releases and renewals that go through them.
func (m *Meter) Keys(keys limiter.Keys) limiter.Keys { return notedKeys{keys, m} }

type notedKeys struct {
	keys  limiter.Keys
	meter *Meter
}

func (k notedKeys) Reset(ctx context.Context, charges []bucket.Charge) error {
	return k.meter.giveBack(charges, func() error { return k.keys.Reset(ctx, charges) })
}

func (k notedKeys) Refund(ctx context.Context, charges []bucket.Charge, receipts []bucket.Receipt) error {
	return k.meter.giveBack(charges, func() error { return k.keys.Refund(ctx, charges, receipts) })
}

func (k notedKeys) Release(ctx context.Context, permits []charge.Permit) (int, error) {
	began := k.meter.cfg.Clock.Now()
	held, err := k.keys.Release(ctx, permits)
	for _, p := range permits {
		n := note{Kind: released, Send: began, Permit: uint64(p.Receipt)}
		if err != nil {
			n = note{Kind: broken, Why: byError, Send: began}
		}
		k.meter.note(nameOf(p.Hash, p.Limit), n)
	}
	return held, err
}

// Renew is the method by which a limiter renews permits. The oracle knows no renewals.
func (k notedKeys) Renew(ctx context.Context, p charge.Permit) (time.Duration, error) {
	keys, renews := k.keys.(interface {
		Renew(context.Context, charge.Permit) (time.Duration, error)
	})
	if !renews {
		return 0, errors.ErrUnsupported
	}
	defer k.meter.note(nameOf(p.Hash, p.Limit), note{Kind: broken, Why: byAdjustment, Send: k.meter.cfg.Clock.Now()})
	return keys.Renew(ctx, p)
}

// giveBack notes a call that gives hits back, before and after it.
func (m *Meter) giveBack(charges []bucket.Charge, call func() error) error {
	n := note{Kind: broken, Why: byAdjustment, Send: m.cfg.Clock.Now()}
	m.noteAll(charges, n)
	err := call()
	if err != nil {
		n.Why = byError
	}
	m.noteAll(charges, n)
	return err
}

// Reported notes hits that were counted outside of a batch. It is for [limiter.Config.Reported].
func (m *Meter) Reported(charges []bucket.Charge) {
	m.noteAll(charges, note{Kind: added, Why: byAdjustment, Send: m.cfg.Clock.Now()})
}

func (m *Meter) noteAll(charges []bucket.Charge, n note) {
	for i := range charges {
		m.note(nameOf(charges[i].Hash, charges[i].Rule.Hash), n)
	}
}

// note adds a note that ends now, if the bucket is sampled.
func (m *Meter) note(name uint64, n note) {
	if p := m.book.sample.Load().find(name); p != nil {
		n.Recv = m.cfg.Clock.Now()
		p.mu.Lock()
		defer p.mu.Unlock()
		p.addLocked(&n)
	}
}
