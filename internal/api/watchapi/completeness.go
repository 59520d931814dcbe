package watchapi

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// startTopic is answered with the time at which a member has started. Top keys and values are kept in memory only.
var startTopic = fanout.NewTopic[*emptypb.Empty, *timestamppb.Timestamp]("watch.start")

// sinceWhen runs a question, and returns the latest start of a member within a window, or nil if there was none.
func (s *Service) sinceWhen(ctx context.Context, window string, question func()) (since *timestamppb.Timestamp) {
	var asking sync.WaitGroup
	asking.Go(question)
	defer asking.Wait()
	w, err := watch.ParseWindow(window, watch.TenMinutes, watch.Day)
	if err != nil {
		return nil // the question reports it
	}
	latest := time.Unix(0, s.cfg.Clock.Now()).Add(-w.Length)
	starts, _ := watch.Ask(ctx, s.asker, startTopic, new(emptypb.Empty)) // an empty message can be encoded
	for _, start := range starts.Of {
		if start.AsTime().After(latest) {
			since, latest = start, start.AsTime()
		}
	}
	return since
}

func (s *Service) topKeys(ctx context.Context, in *weirv1.GetTopKeysRequest) (out *weirv1.GetTopKeysResponse, err error) {
	if since := s.sinceWhen(ctx, in.GetWindow(), func() { out, err = s.cfg.Usage.TopKeys(ctx, in) }); err == nil {
		out.Since = since
	}
	for _, k := range out.GetKeys() {
		k.Customer = s.Clients(k.GetDomain()).NameIn(k.GetKey(), nil)
	}
	return out, err
}

func (s *Service) topValues(ctx context.Context, in *weirv1.GetUsageRequest) (out *weirv1.GetUsageResponse, err error) {
	if since := s.sinceWhen(ctx, in.GetWindow(), func() { out, err = s.cfg.Usage.ByAttribute(ctx, in) }); err == nil {
		out.Since = since
	}
	return out, err
}
