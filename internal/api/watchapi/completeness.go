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

// startTopic is answered with the time at which a member has started.
var startTopic = fanout.NewTopic[*emptypb.Empty, *timestamppb.Timestamp]("watch.start")

// losses say which checks of a window the members that answered no longer have.
type losses struct {
	gaps  []*weirv1.StatsGap
	since *timestamppb.Timestamp
}

// historyLosses returns those of the counts that members save: by domain, by policy and over time.
func (s *Service) historyLosses(ctx context.Context, w watch.Window) (l losses) {
	var crashes []*weirv1.StatsGap
	var asking sync.WaitGroup
	asking.Go(func() { crashes = s.cfg.Stats.Crashes(ctx, w) })
	l.gaps, l.since = s.cfg.Stats.Departures(ctx, w)
	asking.Wait()
	l.gaps = append(crashes, l.gaps...)
	return l
}

// memoryLosses returns those of the records that members keep in memory only: keys, values, violations and costs.
func (s *Service) memoryLosses(ctx context.Context, w watch.Window) (l losses) {
	var asking sync.WaitGroup
	asking.Go(func() { l.gaps, _ = s.cfg.Stats.Departures(ctx, w) })
	latest := time.Unix(0, s.cfg.Clock.Now()).Add(-w.Length)
	starts, _ := watch.Ask(ctx, s.asker, startTopic, new(emptypb.Empty)) // an empty message can be encoded
	for _, start := range starts.Of {
		if start.AsTime().After(latest) {
			l.since, latest = start, start.AsTime()
		}
	}
	asking.Wait()
	return l
}

// withLosses runs a question, and meanwhile finds the losses of its window. So a slow member is waited for once.
func withLosses(ctx context.Context, find func(context.Context, watch.Window) losses, w watch.Window, question func()) losses {
	var asking sync.WaitGroup
	asking.Go(question)
	defer asking.Wait()
	return find(ctx, w)
}

// windowOf returns the window of a request. If its name is wrong, the request's part reports that.
func windowOf(name string, usual watch.Window) watch.Window {
	w, _ := watch.ParseWindow(name, usual, watch.Week)
	return w
}

func (s *Service) topKeys(ctx context.Context, in *weirv1.GetTopKeysRequest) (out *weirv1.GetTopKeysResponse, err error) {
	l := withLosses(ctx, s.memoryLosses, windowOf(in.GetWindow(), watch.TenMinutes), func() { out, err = s.cfg.Usage.TopKeys(ctx, in) })
	if err != nil {
		return nil, err
	}
	out.Gaps, out.Since = l.gaps, l.since
	for _, k := range out.GetKeys() {
		k.Customer = s.Clients(k.GetDomain()).NameIn(k.GetKey(), nil)
	}
	return out, nil
}

func (s *Service) topValues(ctx context.Context, in *weirv1.GetUsageRequest) (out *weirv1.GetUsageResponse, err error) {
	l := withLosses(ctx, s.memoryLosses, windowOf(in.GetWindow(), watch.TenMinutes), func() { out, err = s.cfg.Usage.ByAttribute(ctx, in) })
	if err == nil {
		out.Gaps, out.Since = l.gaps, l.since
	}
	return out, err
}

func (s *Service) exactUsage(ctx context.Context, in *weirv1.GetUsageRequest) (out *weirv1.GetUsageResponse, err error) {
	w := windowOf(in.GetWindow(), watch.TenMinutes)
	if in.GetBy() == "hour" { // the rows are the whole hours that the window touches
		now := time.Unix(0, s.cfg.Clock.Now())
		w.Length = now.Sub(now.Add(-windowOf(in.GetWindow(), watch.Day).Length).Truncate(time.Hour))
	}
	l := withLosses(ctx, s.historyLosses, w, func() { out, err = s.cfg.Stats.Usage(ctx, in) })
	if err == nil {
		out.Gaps, out.Since = l.gaps, l.since
	}
	return out, err
}

func (s *Service) violations(ctx context.Context, in *weirv1.ListViolationsRequest) (out *weirv1.ListViolationsResponse, err error) {
	w := watch.Day
	if in.GetSince() != nil {
		w.Length = min(w.Length, time.Unix(0, s.cfg.Clock.Now()).Sub(in.GetSince().AsTime()))
	}
	l := withLosses(ctx, s.memoryLosses, w, func() { out, err = s.cfg.Violations.List(ctx, in) })
	if err == nil {
		out.Gaps, out.Since = l.gaps, l.since
	}
	return out, err
}

func (s *Service) cost(ctx context.Context, in *weirv1.GetCostRequest) (out *weirv1.GetCostResponse, err error) {
	l := withLosses(ctx, s.memoryLosses, windowOf(in.GetWindow(), watch.Hour), func() { out, err = s.cfg.Cost.Cost(ctx, in) })
	if err == nil {
		out.Gaps, out.Since = l.gaps, l.since
	}
	return out, err
}
