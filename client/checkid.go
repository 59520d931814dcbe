package client

// This file gives checks the ids by which the key's owner counts their attempts once.

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// identify gives a new id to a check that takes hits and may go to several nodes.
func identify(r *weirv1.CheckRequest) {
	takes := !r.GetPeek() && !r.GetReport() && !r.GetRefund() && r.GetAge() == 0
	if takes && !r.GetReserve() {
		r.CheckId = max(rand.Uint64(), 1)
	}
}

// checkAge returns the CheckAge of a repeat, which is never 0.
func checkAge(firstAttempt time.Time) float64 {
	return max(time.Since(firstAttempt), time.Microsecond).Seconds()
}

// A sentCheck is a check without a verdict that a node may have counted. The zero sentCheck stands for none.
type sentCheck struct {
	id uint64
	// at is the time before its first attempt, by the clock of the client's memory.
	at float64
}

// maybeCounted is the error of such a check.
type maybeCounted struct {
	error
	id uint64
}

func (e maybeCounted) Unwrap() error { return e.error }

// sentCheckOf returns the check that began at a time and ended with err.
func sentCheckOf(err error, at float64) sentCheck {
	if e, ok := errors.AsType[maybeCounted](err); ok {
		return sentCheck{e.id, at}
	}
	return sentCheck{}
}

// A batchSender sends one batch to one node after the other.
type batchSender struct {
	batch *weirv1.CheckBatchRequest
	began time.Time
	// unanswered is set once a node may have counted the batch without an answer.
	unanswered bool
}

func newBatchSender(batch *weirv1.CheckBatchRequest) *batchSender {
	for _, r := range batch.GetRequests() {
		identify(r)
	}
	return &batchSender{batch: batch, began: time.Now()}
}

func (s *batchSender) send(ctx context.Context, conn *grpc.ClientConn) (*weirv1.CheckBatchResponse, error) {
	for _, r := range s.batch.GetRequests() {
		if s.unanswered && r.GetCheckId() != 0 {
			r.CheckAge = checkAge(s.began)
		}
	}
	var trailer metadata.MD
	var reached peer.Peer
	resp, err := weirv1.NewLimiterClient(conn).CheckBatch(ctx, s.batch, grpc.Trailer(&trailer), grpc.Peer(&reached))
	if reached.Addr != nil && brokeOff(err) && !undecided(err, trailer) {
		s.unanswered = true
	}
	return resp, err
}

// sent returns the i-th check of the batch, which began at a time and has got no verdict. failure is its own error, or nil.
func (s *batchSender) sent(i int, failure *weirv1.ItemError, at float64) sentCheck {
	if s.unanswered || failure.GetCode() == int32(codes.DeadlineExceeded) {
		return sentCheck{s.batch.GetRequests()[i].GetCheckId(), at}
	}
	return sentCheck{}
}
