package watchapi

import (
	"context"
	"errors"
	"time"

	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/audit/chain"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// ListLosses returns when and why the ledger of any domain may have lost hits.
func (s *Service) ListLosses(ctx context.Context, _ *weirv1.ListLossesRequest) (*weirv1.Losses, error) {
	losses, err := s.cfg.Ledger.Losses(ctx, "all")
	return &weirv1.Losses{Losses: losses}, err
}

func (g server) ListLosses(ctx context.Context, in *weirv1.ListLossesRequest) (*weirv1.Losses, error) {
	return withStatus(g.s.ListLosses(ctx, in))
}

// AcceptLosses makes the doctor stop naming the losses so far, and returns those that were not accepted before.
func (s *Service) AcceptLosses(ctx context.Context, _ *weirv1.AcceptLossesRequest) (*weirv1.Losses, error) {
	losses, err := s.cfg.Ledger.Losses(ctx, "all")
	losses = ledger.Unaccepted(losses)
	if err != nil || len(losses) == 0 {
		return new(weirv1.Losses), err
	}
	err = s.cfg.Recorder.Do(ctx, chain.Record{Action: "losses.accept", Object: "ledger"}, func() error { return s.cfg.Ledger.Accept(ctx) })
	if errors.Is(err, audit.ErrUnrecorded) {
		return nil, &limiter.Error{Code: limiter.Shed, Message: err.Error()}
	}
	if err != nil {
		return nil, err
	}
	for _, l := range losses {
		l.Accepted = new(true)
	}
	s.marks.reading.Lock()
	defer s.marks.reading.Unlock()
	s.marks.due = time.Time{}
	return &weirv1.Losses{Losses: losses}, nil
}

func (g server) AcceptLosses(ctx context.Context, in *weirv1.AcceptLossesRequest) (*weirv1.Losses, error) {
	return withStatus(g.s.AcceptLosses(ctx, in))
}
