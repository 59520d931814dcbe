package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of an [outbox].
const (
	maxOutboxBytes = 64 << 20
	outboxSenders  = 16
	// deliveryBytes is what a delivery takes beside its messages.
	deliveryBytes = 160
	// requestBytes is assumed for an HTTP request and its context, beside the URL and the header.
	requestBytes = 2 << 10
	// lastAttemptsTime is how long a closing client goes on with its last attempts while no node responds.
	lastAttemptsTime = 2 * time.Second
)

// A delivery is a settlement or a cancel that no caller awaits. Its messages are encoded, so that they are small and share
// no memory with a request.
type delivery struct {
	// check is a CheckRequest that is sent first, or nil. settle is a SettleRequest without its reservation, or nil.
	check, settle []byte
	// reservation is the one to settle. The response to check replaces it.
	reservation []byte
	// sent is set once the settlement may have arrived.
	sent bool
	// caller is the context of further attempts, if they need its values or fail holds its request. It is nil otherwise.
	caller context.Context
	// callerBytes estimates the memory that caller and fail hold.
	callerBytes int
	// fail is called if the delivery is given up.
	fail func(error)
}

// newDelivery encodes the messages of a delivery. Either may be nil. It moves the reservation out of settle.
func newDelivery(check *weirv1.CheckRequest, settle *weirv1.SettleRequest) (*delivery, error) {
	d := new(delivery)
	var checkErr, settleErr error
	if check != nil {
		d.check, checkErr = proto.Marshal(check)
	}
	if settle != nil {
		token := reservationIn(settle)
		d.reservation, *token = bytes.Clone(*token), nil
		d.settle, settleErr = proto.MarshalOptions{}.MarshalAppend([]byte{}, settle) // a cancel has no bytes, and is not nil
	}
	return d, errors.Join(checkErr, settleErr)
}

// reservationIn returns the field that names the reservation of a settlement.
func reservationIn(in *weirv1.SettleRequest) *[]byte {
	if in.GetCosts() != nil {
		return &in.Costs.Reservation
	}
	return &in.Reservation
}

func (d *delivery) size() int {
	return deliveryBytes + len(d.check) + len(d.settle) + len(d.reservation) + d.callerBytes
}

// sizeOfRequest estimates the memory that a kept request holds.
func sizeOfRequest(r *http.Request) int {
	size := requestBytes + len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(value)
		}
	}
	return size
}

// context returns the context of further attempts.
func (d *delivery) context() context.Context { return cmp.Or(d.caller, context.Background()) }

// An outbox has the deliveries whose first attempt found no node. A few senders repeat them, oldest first.
type outbox struct {
	mu    sync.Mutex // guards all fields
	queue []*delivery
	// size counts the bytes of the queue and of the deliveries that senders hold.
	size    int
	senders int
	// closed is set once the client has begun its last attempts.
	closed bool
}

// deliver makes the first attempt of a delivery, and keeps it if no node responds. ctx has no deadline, so each call has the
// client's timeout.
func (c *Client) deliver(ctx context.Context, d *delivery) {
	err := c.attempt(ctx, d)
	if errors.Is(err, ErrNoNode) {
		err = c.keepDelivery(d, err)
	}
	if err != nil {
		d.fail(err)
	}
}

// attempt sends once what is left of a delivery.
func (c *Client) attempt(ctx context.Context, d *delivery) error {
	if d.check != nil {
		op, in := "cancel", new(weirv1.CheckRequest)
		if d.settle != nil {
			op = "settle"
		}
		if err := proto.Unmarshal(d.check, in); err != nil {
			return err
		}
		resp, err := c.tryCheck(ctx, op, in)
		if err != nil {
			return err
		}
		d.check, d.reservation = nil, resp.GetReservation()
	}
	if d.settle == nil || len(d.reservation) == 0 { // no policy has taken anything
		return nil
	}
	in := new(weirv1.SettleRequest)
	if err := proto.Unmarshal(d.settle, in); err != nil {
		return err
	}
	*reservationIn(in) = d.reservation
	_, err := c.trySettle(ctx, in, &d.sent)
	return withOutcome(err, d.sent)
}

// keepDelivery queues a delivery that has failed with cause. It returns an error if it cannot.
func (c *Client) keepDelivery(d *delivery, cause error) error {
	o := &c.outbox
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.size+d.size() > maxOutboxBytes {
		return fmt.Errorf("client: a cost was not settled: %d MiB of others wait for a node: %w", maxOutboxBytes>>20, cause)
	}
	if o.closed {
		return cause
	}
	o.queue, o.size = append(o.queue, d), o.size+d.size()
	if o.senders < outboxSenders && c.life.run(c.sendOutbox) {
		o.senders++
	}
	return nil
}

// sendOutbox repeats deliveries until none waits or ctx ends. One that finds no node goes behind the others, and the
// sender pauses.
func (c *Client) sendOutbox(ctx context.Context) {
	o := &c.outbox
	for wait := firstBackOff; pause(ctx, wait/2+rand.N(wait)) == nil; wait = min(2*wait, longestBackOff) {
		for ctx.Err() == nil {
			d := o.take()
			if d == nil {
				return
			}
			before := d.size()
			err := c.attempt(d.context(), d)
			if errors.Is(err, ErrNoNode) {
				o.putBack(d, before)
				break
			}
			o.putBack(nil, before)
			if err != nil {
				d.fail(err)
			}
			wait = firstBackOff
		}
	}
}

// take removes the oldest delivery from the queue. If there is none, it returns nil, and its sender must end.
func (o *outbox) take() *delivery {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.queue) == 0 {
		o.queue, o.senders = nil, o.senders-1
		return nil
	}
	d := o.queue[0]
	o.queue[0], o.queue = nil, o.queue[1:]
	return d
}

// putBack frees the bytes that a delivery had when it was taken. It queues the delivery again, unless that is nil.
func (o *outbox) putBack(d *delivery, taken int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.size -= taken
	if d != nil {
		o.queue, o.size = append(o.queue, d), o.size+d.size()
	}
}

// flushOutbox makes one more attempt of each delivery, unless no node has responded for lastAttemptsTime, and gives up the
// rest. No other goroutine sends any more.
func (c *Client) flushOutbox() {
	o := &c.outbox
	o.mu.Lock()
	left := make(chan *delivery, len(o.queue))
	for _, d := range o.queue {
		left <- d
	}
	close(left)
	o.queue, o.closed = nil, true
	o.mu.Unlock()

	unsent := make(chan *delivery, len(left))
	var wg sync.WaitGroup
	for range min(outboxSenders, len(left)) {
		wg.Go(func() { c.sendLast(left, unsent) })
	}
	wg.Wait()
	close(unsent)
	err := fmt.Errorf("%w: closed before %d settlements were sent", ErrNoNode, len(unsent))
	for d := range unsent {
		d.fail(withOutcome(err, d.sent))
	}
}

// sendLast is one sender of flushOutbox.
func (c *Client) sendLast(left <-chan *delivery, unsent chan<- *delivery) {
	responded := time.Now()
	for d := range left {
		err := ErrNoNode
		if time.Since(responded) < lastAttemptsTime {
			err = c.attempt(d.context(), d)
		}
		if errors.Is(err, ErrNoNode) {
			unsent <- d
			continue
		}
		if err != nil {
			d.fail(err)
		}
		responded = time.Now()
	}
}
