// Package watchapi answers weir.v1.Watch, weir.v1.Security and their HTTP routes. It bounds and translates
// questions; the parts below internal/watch answer them.
//
// The methods of a [Service] return a [limiter.Error], and are safe for concurrent use.
package watchapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/api/problem"
	"github.com/weir-io/weir/internal/attack/incidents"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/billing/ledger"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/audit"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/accuracy"
	"github.com/weir-io/weir/internal/watch/alert"
	"github.com/weir-io/weir/internal/watch/cost"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/stats"
	"github.com/weir-io/weir/internal/watch/usage"
	"github.com/weir-io/weir/internal/watch/violations"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Config is what a Service is made of.
type Config struct {
	watch.Config
	// The parts that answer are all nil if watching is off.
	Stats      *stats.Series
	Usage      *usage.Counter
	Violations *violations.Tracker
	Cost       *cost.Meter
	Accuracy   *accuracy.Meter
	Incidents  *incidents.Tracker
	Recorder   *audit.Recorder
	Alerts     *alert.Alerter // also if watching is off
	Ledger     *ledger.Ledger // likewise
	Doctor     DoctorConfig
	// Log makes the changes that erase the earlier labels of clients.
	Log *policystore.Store
}

// maxQuestions is how many questions are answered at a time; others wait. Each holds the answers of all members.
const maxQuestions = 8

// A Service answers the questions of watching.
type Service struct {
	cfg      Config
	asker    *fanout.Asker
	turns    chan struct{}   // holds an element for each question that is being answered
	stopping context.Context // ends with EndStreams
	stop     context.CancelFunc
	marks    ledgerMarks
	erasures atomic.Uint64
}

// New returns a Service, and has it answer other members.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, turns: make(chan struct{}, maxQuestions)}
	s.asker = fanout.NewAsker(cfg.Members, cfg.Logger)
	s.stopping, s.stop = context.WithCancel(context.Background())
	reportTopic.Handle(cfg.Members, s.ownReport)
	forgetTopic.Handle(cfg.Members, s.answerForget)
	started := timestamppb.New(time.Unix(0, cfg.Clock.Now()).Truncate(time.Second))
	startTopic.Handle(cfg.Members, func(context.Context, *emptypb.Empty) (*timestamppb.Timestamp, error) { return started, nil })
	return s
}

// EndStreams ends all streams, open and later ones. Servers wait for their handlers, so it comes before they stop.
func (s *Service) EndStreams() { s.stop() }

// Off reports whether this node notes no usage or violations.
func (s *Service) Off() bool { return s.cfg.Stats == nil }

// Attributes returns the attributes that usage is counted by.
func (s *Service) Attributes() []string { return s.cfg.Namer.Attributes() }

// Label returns a value of an attribute as answers show it.
func (s *Service) Label(attribute, value string) string {
	return s.cfg.Namer.Value(s.cfg.Policies(), attribute, value)
}

// Forms returns all labels that checks may have given a value of an attribute.
func (s *Service) Forms(attribute, value string) []string {
	return s.cfg.Namer.Forms(s.cfg.Policies(), attribute, value)
}

// Clients returns the records of a domain as they are now.
func (s *Service) Clients(domain string) *directory.Clients { return s.cfg.Clients(domain) }

var errOff = &limiter.Error{Code: problem.Conflict, Message: "this node records no usage or violations: start it without --watch=false"}

// answer has a part answer a question when its turn has come.
func answer[Q, A any](ctx context.Context, s *Service, in Q, part func(context.Context, Q) (A, error)) (none A, _ error) {
	if s.Off() {
		return none, errOff
	}
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
		return part(ctx, in)
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// GetStats returns the counts of checks, and what is missing from them.
func (s *Service) GetStats(ctx context.Context, in *weirv1.GetStatsRequest) (*weirv1.GetStatsResponse, error) {
	if err := validNames(in.GetDomain(), in.GetPolicy()); err != nil {
		return nil, err
	}
	return answer(ctx, s, in, s.stats)
}

// stats asks the members for counts, gaps and accuracy at the same time, so a slow member is waited for once.
func (s *Service) stats(ctx context.Context, in *weirv1.GetStatsRequest) (*weirv1.GetStatsResponse, error) {
	window, err := watch.ParseWindow(in.GetWindow(), watch.TenMinutes, watch.Week)
	if err != nil {
		return nil, err
	}
	var totals *weirv1.Accuracy
	var lost losses
	var ofAllDomains *weirv1.GetStatsResponse
	var asking sync.WaitGroup
	asking.Go(func() { lost = s.historyLosses(ctx, window) })
	if !auth.CallerOf(ctx).Limited() { // the figures count the checks of a few keys, which may be another domain's
		asking.Go(func() { totals = s.cfg.Accuracy.Totals(ctx, window) })
		if in.GetDomain() != "" {
			asking.Go(func() {
				ofAllDomains, _ = s.cfg.Stats.Stats(ctx, &weirv1.GetStatsRequest{Window: window.Name, Limit: 1}) // the request is valid
			})
		}
	}
	out, err := s.cfg.Stats.Stats(ctx, in)
	if asking.Wait(); err != nil {
		return nil, err
	}
	if totals != nil {
		totals.Degraded = cmp.Or(ofAllDomains, out).GetTotals().GetDegraded()
	}
	out.Accuracy, out.Gaps, out.Since = totals, lost.gaps, lost.since
	return out, nil
}

// GetTopKeys returns the busiest or the most denied keys.
func (s *Service) GetTopKeys(ctx context.Context, in *weirv1.GetTopKeysRequest) (*weirv1.GetTopKeysResponse, error) {
	if err := validNames(in.GetDomain(), in.GetPolicy()); err != nil {
		return nil, err
	}
	return answer(ctx, s, in, s.topKeys)
}

// exact are the things besides attributes that usage is counted by.
var exact = []string{"domain", "policy", "hour"}

// GetUsage returns checks by the values of an attribute, or by domain, policy or hour.
func (s *Service) GetUsage(ctx context.Context, in *weirv1.GetUsageRequest) (*weirv1.GetUsageResponse, error) {
	if err := validNames(in.GetDomain(), ""); err != nil {
		return nil, err
	}
	by, part := cmp.Or(in.GetBy(), exact[0]), s.topValues
	switch watched := s.Attributes(); {
	case slices.Contains(exact, strings.ToLower(by)):
		by, part = strings.ToLower(by), s.exactUsage
	case slices.Contains(watched, by):
	case slices.Contains(watched, "geo."+by):
		by = "geo." + by
	default:
		return nil, watch.Invalid("by", "usage is not counted by %.64q: take one of %s, or add it to watch_attributes",
			by, strings.Join(slices.Concat(exact, watched), ", "))
	}
	in = &weirv1.GetUsageRequest{By: by, Window: in.GetWindow(), Domain: in.GetDomain(), Limit: in.GetLimit()}
	return answer(ctx, s, in, part)
}

// ListViolations returns one page of violations.
func (s *Service) ListViolations(ctx context.Context, in *weirv1.ListViolationsRequest) (*weirv1.ListViolationsResponse, error) {
	if err := validNames(in.GetDomain(), in.GetPolicy()); err != nil {
		return nil, err
	}
	return answer(ctx, s, in, s.violations)
}

// KeyHash is [violations.Tracker.KeyHash].
func (s *Service) KeyHash(ctx context.Context, in *weirv1.ListViolationsRequest, key map[string]string) (bucket.Hash, bool) {
	if s.Off() {
		return bucket.Hash{}, false
	}
	return s.cfg.Violations.KeyHash(ctx, in, key)
}

// GetCost returns CPU time, memory and money by domain.
func (s *Service) GetCost(ctx context.Context, in *weirv1.GetCostRequest) (*weirv1.GetCostResponse, error) {
	if err := validNames(in.GetDomain(), ""); err != nil {
		return nil, err
	}
	return answer(ctx, s, in, s.cost)
}

// ListAlerts returns every alert with its state.
func (s *Service) ListAlerts(ctx context.Context, _ *weirv1.ListAlertsRequest) (*weirv1.ListAlertsResponse, error) {
	return s.cfg.Alerts.List(ctx)
}

// maxName bounds a domain or policy in a question, in bytes. It has room for the prefixes of lists and emergencies.
const maxName = 256

func validNames(domain, policy string) error {
	for field, name := range map[string]string{"domain": domain, "policy": policy} {
		if len(name) > maxName {
			return watch.Invalid(field, "has %d bytes, more than any name: give a name as policies have it", len(name))
		}
	}
	return nil
}
