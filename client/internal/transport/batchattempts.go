package transport

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A BatchSender makes the attempts of one batch, by the rules that a [failover] has for one check.
type BatchSender struct {
	client *Client
	batch  *weirv1.CheckBatchRequest
	began  time.Time
	// unanswered is set once a node may have counted the batch without an answer.
	unanswered bool
	// earlier brings the answer of the attempt that is still open although the batch has moved on. It may be nil.
	earlier <-chan batchAnswer
	// responses are the verdicts so far, or nil.
	responses []*weirv1.CheckResponse
	calls     sync.WaitGroup
}

// A batchAnswer is the outcome of one attempt.
type batchAnswer struct {
	node      *node
	responses []*weirv1.CheckResponse
	err       error
	// mayHaveCounted is set if the node may have counted the batch in spite of err.
	mayHaveCounted bool
}

// NewBatchSender gives the checks of a batch their ids.
func (c *Client) NewBatchSender(batch *weirv1.CheckBatchRequest) *BatchSender {
	for _, r := range batch.GetRequests() {
		identify(r)
	}
	return &BatchSender{client: c, batch: batch, began: time.Now()}
}

// Send returns a response for each request of the batch.
func (s *BatchSender) Send(ctx context.Context) ([]*weirv1.CheckResponse, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(s.client.timeout)
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer s.calls.Wait()
	defer cancel()
	err := s.client.do(ctx, "check a batch", s.try)
	denied := func(r *weirv1.CheckResponse) bool { return !r.GetAllowed() }
	if s.earlier != nil && (err != nil || slices.ContainsFunc(s.responses, denied)) {
		_ = s.accept(ctx, <-s.earlier) // if it has failed too, the outcome of the later attempts stands
	}
	if s.responses == nil {
		return nil, err
	}
	return s.responses, nil
}

// try makes an attempt at a node. It returns nil once this attempt or the earlier one has brought verdicts.
func (s *BatchSender) try(ctx context.Context, n *node, last bool) error {
	if !last {
		if err := n.connect(ctx); err != nil {
			return err
		}
	}
	asked := time.Now()
	deadline, _ := ctx.Deadline() // Send has set one
	patience := time.NewTimer(time.Until(deadline) * 3 / 5)
	defer patience.Stop()
	answer := s.begin(ctx, n)
	for overdue := false; ; {
		select {
		case got := <-answer:
			return s.accept(ctx, got)
		case got := <-s.earlier:
			s.earlier = nil
			if err := s.accept(ctx, got); err == nil {
				return nil
			}
		case <-patience.C:
			overdue = true
		}
		if overdue && !last && s.earlier == nil && s.countsOnce() && n.stream.silentSince(asked) {
			s.earlier, s.unanswered = answer, true
			return status.Errorf(codes.Unavailable, "no response in %v", time.Since(asked).Round(time.Millisecond))
		}
	}
}

// countsOnce reports whether the batch may be open at two nodes.
func (s *BatchSender) countsOnce() bool {
	return !slices.ContainsFunc(s.batch.GetRequests(), func(r *weirv1.CheckRequest) bool { return r.GetCheckId() == 0 && !r.GetPeek() })
}

// begin sends the batch to a node. The answer comes at the latest when ctx ends.
func (s *BatchSender) begin(ctx context.Context, n *node) <-chan batchAnswer {
	batch := s.batch
	if s.unanswered {
		batch = proto.CloneOf(batch)
		for _, r := range batch.GetRequests() {
			if r.GetCheckId() != 0 {
				r.CheckAge = checkAge(s.began)
			}
		}
	}
	answer := make(chan batchAnswer, 1)
	s.calls.Go(func() {
		var trailer metadata.MD
		var reached peer.Peer
		resp, err := weirv1.NewLimiterClient(n.conn).CheckBatch(ctx, batch, grpc.Trailer(&trailer), grpc.Peer(&reached))
		if err == nil {
			n.stream.hear()
		}
		answer <- batchAnswer{n, resp.GetResponses(), err, reached.Addr != nil && BrokeOff(err) && !undecided(trailer)}
	})
	return answer
}

// accept takes the verdicts of an answer, or returns its error. The allows of a repeat that was answered first stay.
func (s *BatchSender) accept(ctx context.Context, got batchAnswer) error {
	s.unanswered = s.unanswered || got.mayHaveCounted
	if got.err != nil {
		return got.err
	}
	requests := s.batch.GetRequests()
	if len(got.responses) != len(requests) {
		return status.Errorf(codes.Internal, "%d verdicts for %d requests", len(got.responses), len(requests))
	}
	merges := s.responses != nil && !s.batch.GetTogether()
	for i, r := range got.responses {
		s.client.heard(got.node, requests[i], r)
		if r.GetError().GetCode() == int32(codes.PermissionDenied) {
			got.node.refused(ctx)
		}
		if merges && (s.responses[i].GetAllowed() || r.GetError() != nil) {
			got.responses[i] = s.responses[i]
		}
	}
	s.responses = got.responses
	return nil
}

// UnansweredID returns the id of the i-th check, which has got no verdict, if a node may have counted it. Otherwise it
// returns 0. failure is the check's own error, or nil.
func (s *BatchSender) UnansweredID(i int, failure *weirv1.ItemError) uint64 {
	if s.unanswered || failure.GetCode() == int32(codes.DeadlineExceeded) {
		return s.batch.GetRequests()[i].GetCheckId()
	}
	return 0
}
