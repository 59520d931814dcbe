// Bytes are counted by hand: x/sync/semaphore has no bound per client and cannot be overdrawn.

package admission

import (
	"context"
	"crypto/x509"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/weir-io/weir/internal/api/fairqueue"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/base/broadcast"
	"github.com/weir-io/weir/internal/base/errreason"
	"github.com/weir-io/weir/internal/base/noverdict"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
)

// BatchCost returns how many bytes to take for a batch whose message has size bytes, until it is
// decided: a check of 24 bytes under six limits needs 1.9 kB, and a batch has at most
// [bounds.MaxItems] of them.
func BatchCost(size int64) int64 { return min(80*size, 2*size+bounds.MaxItems*2000) }

// A Budget bounds the memory that requests and their answers hold in a node at a time.
//
// Each connection may hold as much as is free, so one client gets at most half of the budget,
// and several that read no answers leave room for the others (dynamic thresholds, Choudhury and
// Hahne 1998). A Budget is safe for concurrent use.
type Budget struct {
	// Shed counts the refusals; nil = nothing does. It is set before the Budget is used.
	Shed *shed.Counts
	// Refusals follows the clients that get no verdicts; nil = nothing does. It is set before the Budget is used.
	Refusals *noverdict.Tally
	// Queue gives calls their turns; nil = every call runs at once. It is set before the Budget is used.
	Queue *fairqueue.Queue
	// Domains tells the queue which domains get a part of the capacity for themselves; nil = none does.
	Domains Domains

	limit  int64
	trial  *semaphore.Weighted // see [Hold.AwaitTrial]
	intake *rate.Limiter       // bytes; see [conn.Read]

	began time.Time

	mu   sync.Mutex
	used int64 // guarded by mu: what all clients hold
	// refusedUntil is the time since began by which the refused bytes are paid for, at refusedRate. It is guarded by mu.
	refusedUntil time.Duration
}

// NewBudget returns a Budget of limit bytes.
func NewBudget(limit int64) *Budget {
	return &Budget{
		limit: limit, trial: semaphore.NewWeighted(1), intake: rate.NewLimiter(intakeRate, intakeBurst), began: time.Now(),
	}
}

// Used returns the bytes that are held now.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// A Client is what one connection holds of a budget. The nil Client holds nothing and is never
// refused. It is safe for concurrent use.
type Client struct {
	budget  *Budget
	stalled func()              // called if the client does not take an answer in time
	freed   broadcast.Broadcast // told whenever the client holds less
	first   *semaphore.Weighted // held by the stream that is first in line for memory
	unread  atomic.Int64        // bytes of answers that wait for the client
	taken   atomic.Int64        // bytes of answers that have left
	waiting atomic.Int32        // streams that wait for memory
	// heldUntil is the time since budget.began until which refusals are held back.
	heldUntil atomic.Int64

	host        string                      // the client's address without its port
	encrypted   bool                        // the connection has TLS
	certificate *x509.Certificate           // see Certificate
	caller      atomic.Pointer[auth.Caller] // see SetCaller

	used    int64 // guarded by budget.mu
	refused bool  // guarded by budget.mu: the last batch of a stream found no memory
	closed  bool  // guarded by budget.mu
}

// Client returns the account of a new connection. stalled is called if the client does not take
// an answer within [AnswerTimeout]; it should close the connection.
func (b *Budget) Client(stalled func()) *Client {
	return &Client{budget: b, stalled: stalled, first: semaphore.NewWeighted(1)}
}

// Close gives all memory of the client back to the budget. Memory that it takes later is
// not counted.
func (c *Client) Close() {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.budget.used -= c.used
	c.used, c.closed = 0, true
}

// Hold returns a Hold of no bytes, which can grow.
func (c *Client) Hold() Hold { return Hold{client: c} }

var errNoMemory = &limiter.Error{Code: limiter.Shed, Reason: errreason.Overloaded,
	Message: "overloaded: the node has no memory for this request now: " +
		"too many batches are in flight, or their responses are not read; retry in 100 ms, or send smaller batches"}

// Reserve takes n bytes of the budget, or says that there are none. The Hold is released by its owner.
func (c *Client) Reserve(n int64) (Hold, *limiter.Error) {
	h := c.Hold()
	if !h.Require(n) {
		c.countRefused(n)
		return Hold{}, errNoMemory
	}
	return h, nil
}

// awaitPeriod is how often a client that waits looks whether others have freed memory.
const awaitPeriod = 100 * time.Millisecond

// Await is Reserve for a stream, which can be slowed down instead of being refused. It waits if the
// client's own batches and answers hold memory, or if its last batch was refused: a client that sends
// on must not keep the node busy with refusals. It gives up after [AnswerTimeout], or when ctx ends.
func (c *Client) Await(ctx context.Context, n int64) (Hold, *limiter.Error) {
	if c == nil {
		return Hold{}, nil
	}
	h, wait := c.try(n)
	if wait {
		h = c.wait(ctx, n)
	}
	if h.client == nil {
		if ctx.Err() == nil { // else the client has given up
			c.budget.Shed.Add(shed.RequestMemory)
		}
		return Hold{}, errNoMemory
	}
	return h, nil
}

// trialTime is the longest time for which one trial holds up the next.
const trialTime = 100 * time.Millisecond

// AwaitTrial lets the large batches of connections that are not known to read pass one at a time, each until
// its answer is read or trialTime is over. Together they would occupy every processor. The budget bounds how
// many wait. The caller has received the message and not decoded it yet. The error is that of ctx.
func (h *Hold) AwaitTrial(ctx context.Context) error {
	c := h.client
	if c == nil || h.n < largeCost || c.taken.Load() >= proof {
		return nil
	}
	if err := c.budget.trial.Acquire(ctx, 1); err != nil {
		return err
	}
	h.endTrial = sync.OnceFunc(func() { c.budget.trial.Release(1) })
	time.AfterFunc(trialTime, h.endTrial)
	return nil
}

// try takes n bytes for Await. If there are none it returns the zero Hold, and whether to wait.
func (c *Client) try(n int64) (h Hold, wait bool) {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	if c.closed {
		return Hold{}, false
	}
	wait = c.used > 0 || c.refused
	if c.refused = !c.fits(n) || c.unread.Load() > maxUnread || c.unproven(n); c.refused {
		return Hold{}, wait
	}
	c.add(n)
	return Hold{client: c, n: n}, false
}

// maxUnread is how many bytes of answers may wait for a connection before its streams are not read any
// more. Deciding further batches would only fill the budget.
const maxUnread = bounds.MaxAnswer

const (
	largeCost = 8 << 20   // of a batch that keeps a processor for milliseconds
	proof     = 256 << 10 // bytes of answers after which a connection is known to read
)

// unproven reports whether a batch of cost n must wait because it is large, and its connection has yet to
// read the answer to another one. The caller holds budget.mu.
func (c *Client) unproven(n int64) bool {
	return n >= largeCost && c.used >= proof && c.taken.Load() < proof
}

// wait returns a Hold of n bytes, or the zero Hold if there are none in time. Only the first in line of
// a connection's streams looks for memory; the others sleep.
func (c *Client) wait(ctx context.Context, n int64) Hold {
	c.waiting.Add(1)
	defer c.waiting.Add(-1)
	ctx, cancel := context.WithTimeout(ctx, AnswerTimeout)
	defer cancel()
	if c.first.Acquire(ctx, 1) != nil {
		return Hold{}
	}
	defer c.first.Release(1)
	tick := time.NewTicker(awaitPeriod)
	defer tick.Stop()
	for {
		freed := c.freed.Next()
		if h, _ := c.try(n); h.client != nil {
			return h
		}
		select {
		case <-freed:
		case <-tick.C:
		case <-ctx.Done():
			return Hold{}
		}
	}
}

// fits reports whether the client may take n bytes. The caller holds budget.mu.
func (c *Client) fits(n int64) bool { return c.used+n <= c.budget.limit-c.budget.used }

// add changes what the client holds. The caller holds budget.mu.
func (c *Client) add(n int64) {
	c.used += n
	c.budget.used += n
}

// A Hold is memory that a request or its answer holds. The zero Hold is empty.
type Hold struct {
	client *Client // nil = nothing
	n      int64
	timer  *time.Timer // runs while the client is to send a message or to take an answer
	sent   int64       // bytes that count as unread

	endTrial func() // nil unless its batch is on trial
}

// Arriving says that the memory is for a message that the client has yet to send. The client's
// connection is closed unless Arrived is called within [AnswerTimeout].
func (h *Hold) Arriving() {
	if h.client != nil {
		h.timer = time.AfterFunc(AnswerTimeout, h.client.stalled)
	}
}

// Arrived ends what Arriving began.
func (h *Hold) Arrived() {
	if h.timer != nil {
		h.timer.Stop()
	}
}

// Sent says that the memory is now an answer that waits for its client. The client's connection
// is closed unless the Hold is released within [AnswerTimeout].
func (h *Hold) Sent() {
	if h.client != nil {
		h.client.unread.Add(h.n - h.sent)
		h.sent = h.n
		h.timer = time.AfterFunc(AnswerTimeout, h.client.stalled)
	}
}

// Resize changes the Hold to the size that is really in use. It is never refused, because the
// memory is allocated already.
func (h *Hold) Resize(n int64) {
	if h.client == nil || n == h.n {
		return
	}
	b := h.client.budget
	b.mu.Lock()
	if !h.client.closed {
		h.client.add(n - h.n)
	}
	less := n < h.n
	h.n = n
	b.mu.Unlock()
	if less {
		h.client.freed.Send()
	}
}

// Grow takes n bytes more, or reports that there are none.
func (h *Hold) Grow(n int64) bool {
	if h.client == nil {
		return true
	}
	b := h.client.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if h.client.closed {
		return true
	}
	if !h.client.fits(n) {
		return false
	}
	h.client.add(n)
	h.n += n
	return true
}

// Require is Grow for work that is refused without the memory. It counts that refusal.
func (h *Hold) Require(n int64) bool {
	ok := h.Grow(n)
	if !ok {
		h.CountRefusal()
	}
	return ok
}

// Extend takes as much more as makes the Hold n bytes, or says that there are none.
func (h *Hold) Extend(n int64) *limiter.Error {
	if !h.Cover(n) {
		h.CountRefusal()
		return errNoMemory
	}
	return nil
}

// CountRefusal counts that work was refused because the Hold could not grow.
func (h *Hold) CountRefusal() {
	if h.client != nil {
		h.client.budget.Shed.Add(shed.RequestMemory)
	}
}

// Cover takes as much more as makes the Hold n bytes, or reports that there is not enough.
func (h *Hold) Cover(n int64) bool { return n <= h.n || h.Grow(n-h.n) }

// Overdraw is Cover beyond the client's share and beyond the budget. It reports false if other Holds have used
// the budget up, so it is exceeded by one Hold at most.
func (h *Hold) Overdraw(n int64) bool {
	if h.client == nil || n <= h.n {
		return true
	}
	b := h.client.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if h.client.closed || b.used-h.n >= b.limit {
		return false
	}
	h.client.add(n - h.n)
	h.n = n
	return true
}

// Release returns the memory.
func (h *Hold) Release() {
	if h.timer != nil {
		h.timer.Stop()
		h.client.unread.Add(-h.sent)
		h.client.taken.Add(h.sent)
	}
	if h.endTrial != nil {
		h.endTrial()
	}
	h.Resize(0)
	*h = Hold{}
}
