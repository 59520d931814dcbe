package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/load"
	"github.com/weir-io/weir/internal/test/chaos/report"
	"github.com/weir-io/weir/internal/test/chaos/rig"
	"github.com/weir-io/weir/internal/watch/oracle"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

const (
	// clockSkew is how far the clocks of nodes and clients may differ.
	clockSkew = 5 * time.Millisecond
	// firmSkew is the same for firm figures: a time service may correct the machine's clock during a run.
	firmSkew = 100 * time.Millisecond
	// noticeTime is after how long nodes follow a step of all clocks, give or take as much again.
	noticeTime = 600 * time.Millisecond
	// healTime is how long the sides of a cut may take to add up their counts.
	healTime = 5 * time.Second
	// forcedGap is for how long a partition has no owner in a forced move, with room to spare: the leader waits
	// a second longer than the lease lasts.
	forcedGap = 300 * time.Millisecond
)

// judge makes the figures of a run, closes the cluster, and writes the report.
func (r *run) judge(ctx context.Context, dir string) (*report.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	history, calls := r.load.History()
	events, skew := history, clockSkew
	r.watched()
	if r.s.judges(QuotasWrong) {
		r.spendQuotas(ctx)
	}
	if r.s.judges(ModestDenied) {
		r.judgeModest()
	}
	if r.s.SetsBack {
		if _, err := r.decisions(ctx, events, skew); err != nil {
			return nil, err
		}
		r.values[FalseDenialsReal] = r.values[FalseDenials]
		events, skew = slowed(events, r.marks[0].at+int64(noticeTime)), noticeTime/2
	}
	findings, err := r.decisions(ctx, events, skew)
	if err == nil && r.s.Pairs {
		err = r.pairs(ctx, events)
	}
	if err == nil && r.s.judges(Uncounted) {
		err = r.addedUp(ctx, events)
	}
	if err == nil && r.s.judges(Unreported) {
		err = r.reported(ctx, events)
	}
	if err := errors.Join(err, r.cluster.Close()); err != nil {
		return nil, err
	}
	forced, err := r.owners()
	if err != nil {
		return nil, err
	}
	r.values[Unexplained] = float64(unexplained(windowsOf(events, max(skew, firmSkew)), forced))
	r.ceilings(windowsOf(events, skew))
	r.answers(calls)
	res := r.result()
	res.Calls, res.Findings, res.Panels = len(calls), append(res.Findings, findings...), r.panels(calls, windowsOf(history, clockSkew))
	data, err := json.Marshal(history)
	return res, errors.Join(err, os.WriteFile(filepath.Join(dir, "history.json"), data, 0o644), res.Save(dir))
}

// result puts the figures beside their bounds.
func (r *run) result() *report.Result {
	res := &report.Result{Number: r.s.Number, Title: r.s.Title, Driver: r.o.driver, Commands: r.o.commands(r.s), Void: r.values.void(), Findings: r.findings}
	bounds := maps.Clone(always)
	maps.Copy(bounds, r.s.Bounds)
	for _, f := range figures {
		value, measured := r.values[f]
		switch bound, bounded := bounds[f]; {
		case measured && bounded:
			res.Measures = append(res.Measures, report.Measure{Figure: f, Value: value, Bound: &bound})
		case measured:
			res.Measures = append(res.Measures, report.Measure{Figure: f, Value: value})
		case bounded:
			res.Measures = append(res.Measures, report.Measure{Figure: report.Figure{Name: "measurements of: " + f.Name, Least: true}, Bound: new(1.0)})
		}
	}
	for _, m := range r.marks {
		res.Marks = append(res.Marks, report.Mark{At: r.second(m.at), Text: m.text})
	}
	return res
}

// slowed returns events by a clock that runs 0.5 % more slowly from a moment on.
func slowed(events []oracle.Event, from int64) []oracle.Event {
	events = slices.Clone(events)
	for i := range events {
		e := &events[i]
		e.Send, e.Recv = e.Send-max(0, e.Send-from)/200, e.Recv-max(0, e.Recv-from)/200
	}
	return events
}

// emptied returns, for each token bucket that had degraded answers, a burst that may have been taken at the last
// of each series of them. A pause of healTime ends a series.
// A healed bucket may start empty, and one that is asked above its rate never fills again: without this, all its
// later denials would count as false although it admits its full rate.
func emptied(events []oracle.Event) (bursts []oracle.Event) {
	next := map[string]int64{} // when the key's next degraded answer came
	for _, e := range slices.Backward(events) {
		if e.Limit != hotStream.Name || !e.Degraded {
			continue
		}
		if at, more := next[e.Key]; !more || at-e.Recv > int64(healTime) {
			bursts = append(bursts, oracle.Event{Limit: e.Limit, Key: e.Key, N: hotStream.Limit.Burst, Send: e.Send, Recv: e.Recv, Unknown: true})
		}
		next[e.Key] = e.Recv
	}
	return bursts
}

// decisions has the oracle judge every answer, makes figures of that, and returns some of its findings.
func (r *run) decisions(ctx context.Context, events []oracle.Event, skew time.Duration) (findings []string, err error) {
	judged, err := oracle.Judge(limits(), slices.Concat(events, emptied(events)), oracle.Config{Skew: skew, MaxFindings: math.MaxInt})
	if err != nil {
		return nil, err
	}
	wrong := map[uint64]bool{} // by the id of an event
	var excess, under, reachable float64
	for i := range judged.Limits {
		l := &judged.Limits[i]
		excess, under, reachable = excess+l.Excess, under+float64(l.Under), reachable+float64(l.Reachable.Hi)
		findings = append(findings, fmt.Sprintf("%s: %d of %d hits admitted, exact is %v", l.Name, l.Admitted, l.Offered, l.Reachable))
		for _, f := range l.Findings {
			wrong[f.Event] = true
		}
		if len(l.Findings) > 0 {
			findings = append(findings, fmt.Sprintf("  first of %d: %v", len(l.Findings), l.Findings[0]))
		}
	}
	v := r.values
	v[Excess], v[OverAdmitted], v[Shortfall], v[IdleExcess] = excess, 100*excess/max(reachable, 1), under, judged.Limit(idleStream.Name).Excess
	err = rig.Until(ctx, "the partitions of keys", func() error {
		for _, e := range events {
			hasCeiling := e.Limit == balancedStream.Name || e.Limit == strictStream.Name || e.Limit == openStream.Name
			if hasCeiling || (wrong[e.ID] && !e.Degraded) {
				if err := r.foresee(ctx, key{e.Limit, e.Key}); err != nil {
					return err
				}
			}
		}
		return nil
	})
	r.mistakes(where(events, func(e *oracle.Event) bool { return !e.Unknown }), func(e *oracle.Event) bool { return wrong[e.ID] })
	return findings, err
}

// mistakes makes the figures of wrong answers.
func (r *run) mistakes(answered []oracle.Event, wrong func(*oracle.Event) bool) {
	share := func(of []oracle.Event) float64 { return percent(len(where(of, wrong)), len(of)) }
	full := where(answered, func(e *oracle.Event) bool { return !e.Degraded })
	v := r.values
	fits := func(e *oracle.Event) bool { return e.Allowed != wrong(e) } // rightly allowed, or wrongly denied
	exceeds := func(e *oracle.Event) bool { return !fits(e) }
	v[Accuracy], v[FalseDenialsAll] = 100-share(answered), share(where(answered, fits))
	v[AccuracyFull], v[FalseAllowsFull] = 100-share(full), share(where(full, exceeds))
	if rest := where(answered, func(e *oracle.Event) bool { return e.Degraded }); len(rest) > 0 {
		v[AccuracyDegraded], v[FalseDenialsDegraded], v[FalseAllowsDegraded] = 100-share(rest), share(where(rest, fits)), share(where(rest, exceeds))
	}
	before := where(answered, func(e *oracle.Event) bool { return e.Recv < r.marks[0].at })
	v[AccuracyBefore], v[FalseDenialsBefore] = 100-share(before), share(where(before, fits))
	within := where(answered, func(e *oracle.Event) bool { return e.Limit == withinStream.Name })
	v[WithinDenied] = percent(len(where(within, func(e *oracle.Event) bool { return !e.Allowed })), len(within))
	fitting := where(full, fits)
	warm := where(fitting, func(e *oracle.Event) bool { return r.fates[key{e.Limit, e.Key}] != cold })
	healed := r.repaired() + int64(healTime)
	v[FalseDenialsAfter] = share(where(warm, func(e *oracle.Event) bool { return e.Send > healed }))
	v[FalseDenials], v[FalseDenialsSure] = share(warm), 100*oracle.UpperBound(len(where(warm, wrong)), len(warm))
	v[ColdDenials] = float64(len(where(fitting, wrong)) - len(where(warm, wrong)))
}

// pairs compares what the wide limit has counted with what clients were admitted. The difference is hits of
// requests that were denied or failed, and that nobody gave back.
func (r *run) pairs(ctx context.Context, events []oracle.Event) error {
	events = where(events, func(e *oracle.Event) bool { return e.Limit == pairStream.Name })
	kept := -len(where(events, func(e *oracle.Event) bool { return e.Allowed }))
	for k := range pairStream.Keys {
		hits, err := r.counted(ctx, wideOnly, load.Key(k))
		if err != nil {
			return err
		}
		kept += hits
	}
	interrupted := len(where(events, func(e *oracle.Event) bool {
		return (e.Unknown || e.Degraded) && slices.ContainsFunc(r.marks, func(m mark) bool {
			return (m.did == Kill || m.did == CutOff) && e.Send < m.at && e.Recv > m.at
		})
	}))
	r.values[Interrupted], r.values[KeptEach] = float64(interrupted), percent(kept, interrupted)/100
	return nil
}

// addedUp compares what owners have counted of the ledger with what clients were admitted. Only the hits that
// owners admitted around the beginning of the fault may be missing.
func (r *run) addedUp(ctx context.Context, events []oracle.Event) error {
	copied, demoted := r.atRisk()
	r.values[Uncounted] = 0
	for k := range ledgerStream.Keys {
		hits, err := r.counted(ctx, ledgerStream.Name, load.Key(k))
		if err != nil {
			return err
		}
		due := where(events, func(e *oracle.Event) bool {
			return e.Limit == ledgerStream.Name && e.Key == load.Key(k) && e.Allowed && (e.Degraded || e.Recv <= copied || e.Send >= demoted)
		})
		r.values[Uncounted] += float64(max(len(due)-hits, 0))
	}
	return nil
}

// reported compares what owners have counted of the eventual policy with what clients were admitted.
func (r *run) reported(ctx context.Context, events []oracle.Event) error {
	r.values[Unreported] = 0
	for k := range eventualStream.Keys {
		peek := &weirv1.CheckRequest{Domain: domain, Attributes: attributes(eventualStream.Name, load.Key(k)), Peek: true}
		left, err := r.cluster.Running()[0].Limiter.Check(ctx, peek)
		if err != nil {
			return fmt.Errorf("read the count of %s at /%s: %w", load.Key(k), eventualStream.Name, err)
		}
		sent := where(events, func(e *oracle.Event) bool { return e.Limit == eventualStream.Name && e.Key == load.Key(k) })
		admitted := len(where(sent, func(e *oracle.Event) bool { return e.Allowed }))
		hits := int(left.GetLimit() - left.GetRemaining())
		r.values[Unreported] += float64(max(admitted-hits, hits-len(sent), 0)) // a call without a response may have counted
	}
	return nil
}

// counted returns how many hits of a key its owner counts, of a limit that has room for more.
func (r *run) counted(ctx context.Context, stream, key string) (int, error) {
	left, err := r.cluster.Running()[0].Limiter.Check(ctx, &weirv1.CheckRequest{Domain: domain, Attributes: attributes(stream, key)})
	if err != nil {
		return 0, fmt.Errorf("read the count of %s at /%s: %w", key, stream, err)
	}
	return int(left.GetLimit()-left.GetRemaining()) - 1, nil // this check took one
}

// owners makes the figures of the traces. It returns the moments at which a forced move may have ended.
func (r *run) owners() (forced []int64, err error) {
	overlaps, gaps, err := r.cluster.Owners()
	if err != nil {
		return nil, err
	}
	mono, err := rig.Clock()
	if err != nil {
		return nil, err
	}
	toLoad := r.load.Now() - mono
	var lengths []time.Duration
	for _, g := range gaps {
		if g.Till+toLoad > r.began {
			lengths = append(lengths, g.Length())
		}
		if g.Length() >= forcedGap {
			forced = append(forced, g.Till+toLoad)
		}
	}
	r.values[TwoOwners], r.values[Moved] = float64(len(overlaps)), percent(len(lengths), ring.Partitions)
	if n := len(lengths); n > 0 {
		r.values[GapP99], r.values[LongestGap] = 1000*lengths[(n-1)*99/100].Seconds(), lengths[n-1].Seconds()
	}
	for _, o := range overlaps[:min(len(overlaps), 5)] {
		r.findings = append(r.findings, o.String())
	}
	return forced, nil
}
