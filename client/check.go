package client

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/client/internal/transport"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Check returns the verdict on one request. An error wraps [ErrNoNode] when no node
// answered by the deadline; all others carry a gRPC status (see status.Code), of which
// INVALID_ARGUMENT says that the request itself was wrong, UNAUTHENTICATED that the client has no
// good credential, and PERMISSION_DENIED that it lacks the role limiter or the domain.
func (c *Client) Check(ctx context.Context, r Request) (Verdict, error) {
	if err := r.malformed(); err != nil {
		return Verdict{}, fmt.Errorf("check: %w", err)
	}
	if r.intent == reserve && !r.Peek {
		r.reservationID = rand.Text()
	}
	r.fallsBack = c.fallsBackFor(&r) && r.intent != report
	r.remembered = r.remembered || (r.fallsBack && c.remembers())
	asked := c.prepare(&r)
	var v Verdict
	described, err := c.ask(ctx, &r, &v)
	if r.reservationID != "" && errors.Is(err, ErrUnknownOutcome) {
		c.cancelSoon(r)
	}
	if lacksAnswer(err) && r.Limit.mistake() != nil {
		return checked(Verdict{Err: r.Limit.mistake()})
	}
	leftToAsync := r.byCounts && errors.Is(err, ErrNoNode)
	if r.fallsBack && lacksAnswer(err) && !leftToAsync {
		r.sent = sentCheckOf(transport.UnansweredID(err), asked)
		return checked(c.decideLocally(&r, err))
	}
	if err != nil && r.intent == reserve && (errors.Is(err, ErrNoNode) || errors.Is(err, ErrUnknownOutcome)) {
		v, err := c.unanswered(unreserved{err, c})
		v.from = c
		return v, err
	}
	if err != nil {
		v, failure := c.unanswered(err)
		if r.byCounts {
			v.sent = sentCheckOf(transport.UnansweredID(err), asked)
		}
		return v, failure
	}
	if v.Err != nil {
		return checked(v)
	}
	if r.remembered {
		v.charges = c.memoryOf(&r).learn(&r, &v, described, asked)
	}
	if r.intent == reserve || r.followedUp || v.permitTTL() > 0 {
		v.from = c
	}
	return v, nil
}

// prepare gives a remembered request the tag of its domain's rules, and returns the time on the clock of the memory.
func (c *Client) prepare(r *Request) (now float64) {
	if r.remembered && r.Limit == nil {
		r.rules = c.memory.tagOf(r.Domain)
	}
	return c.memory.now()
}

// checked returns a verdict, or its Err as the error of a check.
func checked(v Verdict) (Verdict, error) {
	if v.Err != nil {
		return Verdict{}, fmt.Errorf("check: %w", v.Err)
	}
	return v, nil
}

// reasonNoAnswer is the DegradedReason of a verdict that [WithNoAnswer] gave.
const reasonNoAnswer = "no_answer"

// lacksAnswer reports whether a [FailMode] decides a check that has ended with err.
func lacksAnswer(err error) bool {
	if err == nil || errors.Is(err, context.Canceled) {
		return false
	}
	return transport.Refuses(status.Code(err)) || errors.Is(err, ErrNoNode) || errors.Is(err, ErrUnknownOutcome)
}

// fallsBack reports whether the client's own mode is [FailLocal].
func (c *Client) fallsBack() bool { return c.noAnswer == FailLocal }

// fallsBackFor reports whether [FailLocal] decides a request that gets no answer.
func (c *Client) fallsBackFor(r *Request) bool {
	return r.fallsBack || c.fallsBack() || (r.defaultMode && c.noAnswer == 0)
}

// useMode gives a request the mode of a middleware or an interceptor.
func (r *Request) useMode(mode FailMode) { r.fallsBack, r.defaultMode = mode == FailLocal, mode == 0 }

// remembers reports whether [FailLocal] keeps verdicts in the client's memory.
func (c *Client) remembers() bool { return c.fallback == nil || !c.link.OnlyFallback }

// unanswered returns what a check comes to that failed with err.
func (c *Client) unanswered(err error) (Verdict, error) {
	if c.noAnswer == 0 || c.fallsBack() || !lacksAnswer(err) {
		return Verdict{}, err
	}
	v := Verdict{LimitStatus: LimitStatus{Degraded: true, DegradedReason: reasonNoAnswer}, Reason: Unavailable}
	if c.noAnswer == FailOpen {
		v.Allowed, v.Reason = true, NoPolicy
	}
	if transport.Refuses(status.Code(err)) || transport.FailedTLS(err) {
		v.refusal = err
		c.hidden.undecided(err)
	}
	return v, nil
}

// Allow reports whether a request of one hit may pass, and counts it if so. It is not
// meant for leaky buckets, whose verdict says how long to wait, nor for concurrency
// limits, whose permits it would leave to their ttl: use [Client.Check] there.
func (c *Client) Allow(ctx context.Context, domain string, attributes ...Attribute) (bool, error) {
	return c.AllowN(ctx, 1, domain, attributes...)
}

// AllowN is [Client.Allow] for a request that costs n hits.
func (c *Client) AllowN(ctx context.Context, n uint32, domain string, attributes ...Attribute) (bool, error) {
	v, err := c.Check(ctx, Request{Domain: domain, Attributes: attributes, Hits: n})
	return v.Allowed, err
}

// CheckBatch returns the verdicts on up to 10,000 requests, in their order. Each is
// decided for itself: what was wrong with one stands in its verdict's Err.
func (c *Client) CheckBatch(ctx context.Context, requests []Request) ([]Verdict, error) {
	return c.checkAll(ctx, requests, false)
}

// MaxTogether is how many requests can be decided together.
const MaxTogether = 64

// CheckTogether takes the hits of all requests or of none, as for a call that costs something
// in several domains. It reports whether all were allowed; each verdict says whether its own
// request found room. At most [MaxTogether] requests are decided together.
func (c *Client) CheckTogether(ctx context.Context, requests ...Request) (allowed bool, verdicts []Verdict, err error) {
	for i := range requests { // one that cannot be sent refuses all
		if err := requests[i].malformed(); err != nil {
			return false, nil, fmt.Errorf("check together: requests[%d]: %w", i, err)
		}
	}
	verdicts, err = c.checkAll(ctx, requests, true)
	allowed = err == nil
	for i := range verdicts {
		if verdicts[i].Err != nil {
			return false, nil, fmt.Errorf("check together: requests[%d]: %w", i, verdicts[i].Err)
		}
		allowed = allowed && verdicts[i].Allowed
	}
	return allowed, verdicts, err
}

// batch has a node decide requests. With [FailLocal], it sets the field sent of those that get no verdict.
func (c *Client) batch(ctx context.Context, requests []Request, together bool) ([]Verdict, error) {
	verdicts := make([]Verdict, len(requests))
	batch := &weirv1.CheckBatchRequest{Requests: make([]*weirv1.CheckRequest, 0, len(requests)), Together: together}
	places := make([]int, 0, len(requests)) // of the requests of batch
	for i := range requests {
		if err := requests[i].malformed(); err != nil {
			verdicts[i].Err = err
			continue
		}
		c.prepare(&requests[i])
		batch.Requests, places = append(batch.Requests, requests[i].proto()), append(places, i)
	}
	if len(places) == 0 {
		return verdicts, nil
	}
	asked := c.memory.now()
	sender := c.nodes.NewBatchSender(batch)
	responses, err := sender.Send(ctx)
	for i, r := range responses {
		request, v := &requests[places[i]], &verdicts[places[i]]
		*v = verdict(r)
		if c.fallsBack() && r.GetError() != nil {
			request.sent = sentCheckOf(sender.UnansweredID(i, r.GetError()), asked)
		}
		if request.remembered {
			v.charges = c.memoryOf(request).learn(request, v, r.GetDescription(), asked)
		}
	}
	if err != nil && c.fallsBack() {
		for i, place := range places {
			requests[place].sent = sentCheckOf(sender.UnansweredID(i, nil), asked)
		}
	}
	if err != nil {
		return nil, err
	}
	return verdicts, nil
}

// Release gives permits of concurrency limits back and returns how many of them were
// still held; the others had reached their ttl or were released before. If a node frees fewer
// than all, another side of a split may count the rest, so the release goes on to the other nodes in the background.
func (c *Client) Release(ctx context.Context, permits ...Permit) (int, error) {
	ofFallback, permits := c.splitPermits(permits)
	permits, local := c.memory.release(permits)
	for _, p := range ofFallback {
		if c.fallback.Release(p) {
			local++
		}
	}
	if len(permits) == 0 {
		return local, nil
	}
	req := &weirv1.ReleaseRequest{Permits: make([][]byte, len(permits))}
	for i, p := range permits {
		req.Permits[i] = p
	}
	var released int
	var asked *grpc.ClientConn
	err := c.nodes.Do(ctx, "release", func(ctx context.Context, conn *grpc.ClientConn) error {
		resp, err := weirv1.NewLimiterClient(conn).Release(ctx, req)
		released, asked = int(resp.GetReleased()), conn
		return err
	})
	if left := len(permits) - released; err == nil && left > 0 {
		req = proto.CloneOf(req) // the caller may reuse its permits
		c.inBackground(func(ctx context.Context) {
			c.nodes.DoAtOthers(ctx, asked, func(ctx context.Context, conn *grpc.ClientConn) bool {
				resp, _ := weirv1.NewLimiterClient(conn).Release(ctx, req) // the first node repeats the release by itself
				left -= int(resp.GetReleased())
				return left > 0
			})
		})
	}
	return local + released, err
}
