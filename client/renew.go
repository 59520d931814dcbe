package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/client/internal/transport"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ErrPermitLost is wrapped by the error that tells a holder of a permit that others may have its place now.
var ErrPermitLost = errors.New("client: a permit was lost")

// Renew lets permits last for another ttl, and returns the time until the first of them expires. It returns 0 if one has
// expired or was released. A [Hold], a [Reservation], [Middleware] and the interceptors renew their permits by themselves.
func (c *Client) Renew(ctx context.Context, permits ...Permit) (ttl time.Duration, _ error) {
	ofFallback, permits := c.splitPermits(permits)
	permits, local := c.memory.renew(permits)
	for _, p := range ofFallback {
		local = min(local, c.fallback.Renew(p).Seconds())
	}
	hasLocal := !math.IsInf(local, 1)
	if hasLocal && len(permits) == 0 {
		return duration(local), nil
	}
	req := &weirv1.RenewRequest{Permits: make([][]byte, len(permits))}
	for i, p := range permits {
		req.Permits[i] = p
	}
	err := c.nodes.Do(ctx, "renew", func(ctx context.Context, conn *grpc.ClientConn) error {
		resp, err := weirv1.NewLimiterClient(conn).Renew(ctx, req)
		ttl = duration(min(resp.GetTtl(), local))
		return err
	})
	return ttl, err
}

// A renewal keeps the permits of one verdict until it is stopped. The nil renewal has none.
type renewal struct {
	// lost is closed when the permits are no longer held.
	lost  chan struct{}
	timer *time.Timer
	// ended is set by stop or by the loss, whichever comes first.
	ended atomic.Bool
	// dropped is set when the garbage collector has found the Hold unused. The next renewal then reports the loss.
	dropped atomic.Bool
	cancel  context.CancelFunc
}

// keep starts to renew the permits of a verdict, each time after a third of their ttl. tell, unless it is nil, is called
// if they are lost. Work that ends before the first renewal costs no goroutine.
func (c *Client) keep(v *Verdict, tell func(error)) *renewal {
	permits, ttl := v.Permits(), v.permitTTL()
	if c == nil || len(permits) == 0 || ttl <= 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(c.life.ctx)
	k, expires := &renewal{lost: make(chan struct{}), cancel: cancel}, time.Now().Add(ttl)
	lose := func(why error) {
		if k.ended.Swap(true) {
			return
		}
		close(k.lost)
		cancel()
		if tell != nil {
			tell(fmt.Errorf("%w: %w", ErrPermitLost, why))
		}
	}
	k.timer = time.AfterFunc(ttl/3, func() {
		started := c.life.run(func(context.Context) { lose(c.renewUntilLost(ctx, k, permits, expires)) })
		if !started {
			lose(transport.ErrClosed)
		}
	})
	return k
}

var (
	errExpired = errors.New("it has expired, or its node has lost it")
	errDropped = errors.New("its Hold was dropped without a release")
)

// renewUntilLost renews permits until ctx ends or they are lost, and returns why.
func (c *Client) renewUntilLost(ctx context.Context, k *renewal, permits []Permit, expires time.Time) error {
	for why := errExpired; ; {
		if k.dropped.Load() {
			return errDropped
		}
		asked := time.Now()
		if !asked.Before(expires) {
			return why
		}
		attempt, cancel := context.WithTimeout(ctx, min(c.timeout, expires.Sub(asked)))
		ttl, err := c.Renew(attempt, permits...)
		cancel()
		next := max(ttl/3, leastPause)
		switch {
		case err != nil:
			why, next = err, min(max(time.Until(expires)/4, leastPause), time.Second)
		case ttl == 0:
			return errExpired
		default:
			why, expires = errExpired, asked.Add(ttl)
		}
		if pause(ctx, next) != nil {
			return transport.ErrClosed
		}
	}
}

// permitTTL returns the shortest ttl of the permits that a verdict has just given. Each is the newest of its limit, so
// the limit is whole again when it expires.
func (v *Verdict) permitTTL() (ttl time.Duration) {
	note := func(s *LimitStatus) {
		if len(s.Permit) > 0 && (ttl == 0 || s.Reset < ttl) {
			ttl = s.Reset
		}
	}
	note(&v.LimitStatus)
	for i := range v.Others {
		note(&v.Others[i])
	}
	return ttl
}

func (k *renewal) stop() {
	if k != nil {
		k.ended.Store(true)
		k.timer.Stop()
		k.cancel()
	}
}

// abandon ends the renewal of permits that were not released, and so will expire. It only sets a flag, because cleanups
// run outside a bubble of testing/synctest, where it is fatal to use the bubble's channels and timers.
func (k *renewal) abandon() { k.dropped.Store(true) }

// whenLost returns a channel that is closed at the loss. That of the nil renewal never is.
func (k *renewal) whenLost() <-chan struct{} {
	if k == nil {
		return nil
	}
	return k.lost
}

func (k *renewal) isLost() bool {
	select {
	case <-k.whenLost():
		return true
	default:
		return false
	}
}

// newHold returns the Hold of a verdict. One that is dropped without a release is no longer renewed, and counts as lost.
func (c *Client) newHold(v Verdict, kept *renewal) *Hold {
	h := &Hold{Verdict: v, client: c, kept: kept}
	if kept != nil {
		runtime.AddCleanup(h, (*renewal).abandon, kept)
	}
	return h
}

// Lost returns a channel that is closed if the places could not be renewed within their ttl. Others may have them then.
func (h *Hold) Lost() <-chan struct{} { return h.kept.whenLost() }

// Lost is [Hold.Lost] for the places that a reservation holds in concurrency limits.
func (r *Reservation) Lost() <-chan struct{} {
	if r.hold == nil {
		return nil
	}
	return r.hold.Lost()
}

// renewalKey is the key of a request's renewal in its context.
type renewalKey struct{}

// PermitLost is [Hold.Lost] for a handler behind [Middleware] or an interceptor, given its request's context. The
// handler goes on unless it stops by itself.
func PermitLost(ctx context.Context) <-chan struct{} {
	k, _ := ctx.Value(renewalKey{}).(*renewal)
	return k.whenLost()
}

// keepDuring renews the permits of a request's verdict, and returns the context in which [PermitLost] finds that.
func keepDuring(ctx context.Context, v *Verdict, tell func(error)) (context.Context, *renewal) {
	k := v.from.keep(v, tell)
	return context.WithValue(ctx, renewalKey{}, k), k
}
