package alert

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Bounds of silences.
const (
	longestSilence = 30 * day
	maxSilences    = 100 // in force
	maxRemembered  = 300 // with those that have ended
	maxSilenceText = 256 // bytes of a reason, or of a label's value
)

// silenceTopic gives a changed silence to a member. One that misses it gets it from the judge.
var silenceTopic = fanout.NewTopic[*weirv1.Silence, *emptypb.Empty]("alerts.silence")

// A silence keeps the instances of an alert that have all its labels from receivers.
type silence struct {
	Alert   string            `json:"alert"`
	Labels  map[string]string `json:"labels,omitempty"`
	Until   time.Time         `json:"until"`
	Reason  string            `json:"reason,omitempty"`
	Actor   string            `json:"actor,omitempty"`
	Changed time.Time         `json:"changed"`
}

func (s *silence) key() string { return fmt.Sprintf("%s %q", s.Alert, s.Labels) }

func (s *silence) message() *weirv1.Silence {
	return &weirv1.Silence{
		Alert: s.Alert, Labels: s.Labels, Until: timestamppb.New(s.Until), Reason: s.Reason, Actor: s.Actor,
		Changed: timestamppb.New(s.Changed),
	}
}

// silences are indexed by their keys, and the map is never modified. Like the rest of the state of alerts they
// do not go through raft. Members merge them, and the latest change of each wins. One that has ended is remembered,
// so that a returning member does not bring it back.
type silences map[string]silence

// with returns the merger of two sets.
func (all silences) with(now time.Time, other silences) silences {
	merged := silences{}
	maps.Copy(merged, all)
	for key, s := range other {
		if cmp.Or(s.Changed.Compare(all[key].Changed), s.Until.Compare(all[key].Until)) > 0 {
			merged[key] = s
		}
	}
	maps.DeleteFunc(merged, func(_ string, s silence) bool { return now.Sub(s.Changed) > longestSilence+day })
	if excess := len(merged) - maxRemembered; excess > 0 {
		byEnd := func(a, b string) int { return cmp.Or(merged[a].Until.Compare(merged[b].Until), cmp.Compare(a, b)) }
		for _, key := range slices.SortedFunc(maps.Keys(merged), byEnd)[:excess] {
			delete(merged, key)
		}
	}
	return merged
}

// until returns the latest end of the silences that match an instance, or the zero time.
func (all silences) until(alert string, pairs map[string]string) (end time.Time) {
	for _, s := range all {
		matches := s.Alert == alert
		for name, value := range s.Labels {
			matches = matches && pairs[name] == value
		}
		if matches && s.Until.After(end) {
			end = s.Until
		}
	}
	return end
}

func (all silences) inForce(now time.Time) (list []*weirv1.Silence) {
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if s := all[key]; s.Until.After(now) {
			list = append(list, s.message())
		}
	}
	return list
}

// NewSilence validates a request, and returns the silence for [Alerter.PutSilence]. The error is a [limiter.Error].
func (a *Alerter) NewSilence(ctx context.Context, in *weirv1.PutSilenceRequest) (*weirv1.Silence, error) {
	now := a.corrected(a.now())
	s := silence{Alert: in.GetAlert(), Labels: in.GetLabels(), Until: in.GetUntil().AsTime(), Reason: in.GetReason(), Changed: now}
	if err := s.normalise(); err != nil {
		return nil, err
	}
	a.mu.Lock()
	known := a.silences
	a.mu.Unlock()
	old := known[s.key()]
	switch {
	case in.GetEnd() && in.GetUntil() != nil:
		return nil, watch.Invalid("until", "is given together with end: give one of them")
	case in.GetEnd() && !old.Until.After(now):
		return nil, &limiter.Error{Code: limiter.NotFound,
			Message: s.Alert + " has no silence with exactly these labels: weir alerts lists the silences"}
	case in.GetEnd():
		s.Until = now
	case !s.Until.After(now) || s.Until.Sub(now) > longestSilence+time.Minute: // the caller's clock may be ahead
		return nil, watch.Invalid("until", "give a time within the next %d days", longestSilence/day)
	case !old.Until.After(now) && len(known.inForce(now)) >= maxSilences:
		return nil, watch.Invalid("alert", "there are %d silences already: end one first", maxSilences)
	}
	if !now.After(old.Changed) { // the clock of the node that changed it was ahead
		s.Changed = old.Changed.Add(1)
	}
	if caller := auth.CallerOf(ctx); caller != nil {
		s.Actor = caller.Name
	}
	return s.message(), nil
}

// normalise validates the names and texts of a silence, and spells the alert as its rule does.
func (s *silence) normalise() error {
	at := slices.IndexFunc(rules, func(r rule) bool { return strings.EqualFold(r.name, s.Alert) })
	if at < 0 {
		return watch.Invalid("alert", "there is no alert %.64q: weir alerts lists their names", s.Alert)
	}
	s.Alert = rules[at].name
	bad := func(text string) bool { return len(text) > maxSilenceText || !utf8.ValidString(text) }
	for name, value := range s.Labels {
		if names := rules[at].labelNames(); !slices.Contains(names, name) {
			return watch.Invalid("labels", "%s has no label %.64q: it has %s",
				s.Alert, name, cmp.Or(strings.Join(names, ", "), "none"))
		}
		if bad(value) {
			return watch.Invalid("labels", "give at most %d bytes of UTF-8 for %s", maxSilenceText, name)
		}
	}
	if bad(s.Reason) {
		return watch.Invalid("reason", "give at most %d bytes of UTF-8", maxSilenceText)
	}
	return nil
}

// PutSilence gives a silence to all members, and returns those that have not confirmed it.
func (a *Alerter) PutSilence(ctx context.Context, s *weirv1.Silence) (missing []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answers, err := silenceTopic.Gather(ctx, a.asker, s)
	return answers.Missing(), err
}

func (a *Alerter) takeSilence(_ context.Context, m *weirv1.Silence) (*emptypb.Empty, error) {
	s := silence{
		Alert: m.GetAlert(), Labels: m.GetLabels(), Until: m.GetUntil().AsTime(), Reason: m.GetReason(), Actor: m.GetActor(),
		Changed: m.GetChanged().AsTime(),
	}
	a.mu.Lock()
	a.silences = a.silences.with(a.now(), silences{s.key(): s})
	a.mu.Unlock()
	a.save()
	return &emptypb.Empty{}, nil
}
