package incidents

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attack/respond"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/watch"
)

// A Detector finds the attacks on one domain, as a [detect.Detector] does.
type Detector interface {
	Tune(changes map[string]float64)
	Add(e *detect.Event)
	Step(now time.Time) []detect.Incident
	Quiet(subjects []detect.Subject, until time.Time)
	Forget(s detect.Subject)
	Bytes() int64
	Save() []byte
	Restore(saved []byte) error
}

const (
	patience  = 3 * time.Second // for one call of a detector or a simulation
	maxStuck  = 2               // overdue calls, beyond which none is made
	saveEvery = time.Minute
	maxSave   = 4<<20 - 1024 // bytes
)

var errStuck = errors.New("the detector has not responded in time")

// A domain is what the leader keeps for one domain. Its first two fields are used within [judge.guard] alone.
type domain struct {
	detector Detector // nil before its first round
	recent   respond.Recent

	busy               atomic.Bool
	began, used, saved time.Time
	bytes              int64
	open               []string         // the ids of the incidents that its last save has
	forget             []detect.Subject // for the next round
	quiet              []quieting       // for the next round
}

type quieting struct {
	subjects []detect.Subject
	until    time.Time
}

// guard runs work on a domain in a goroutine, so that neither a panic nor a stall of it reaches the node.
// After an error, work may still run. Nothing waits for it then, since nothing could stop it.
func (j *judge) guard(ctx context.Context, d *domain, work func()) error {
	if j.stuck.Load() >= maxStuck || !d.busy.CompareAndSwap(false, true) {
		return errStuck
	}
	done := make(chan error, 1)
	j.stuck.Add(1)
	go func() {
		defer func() {
			var err error
			if why := recover(); why != nil {
				err = fmt.Errorf("panic: %v\n%s", why, debug.Stack())
			}
			j.stuck.Add(-1)
			d.busy.Store(false)
			done <- err
		}()
		work()
	}()
	select {
	case err := <-done:
		return err
	case <-time.After(patience):
	case <-ctx.Done():
	}
	return errStuck
}

// admit returns the domain of a name, nil if there is no room for it.
func (j *judge) admit(name string) *domain {
	if d := j.domains[name]; d != nil {
		return d
	}
	policies, left := j.cfg.Policies(), maxStrangers
	if policies.Has(name) {
		left = maxDomains
	}
	var oldest string
	for other, d := range j.domains {
		if policies.Has(other) == policies.Has(name) {
			if left--; oldest == "" || d.used.Before(j.domains[oldest].used) {
				oldest = other
			}
		}
	}
	if left <= 0 {
		if j.now.Sub(j.domains[oldest].used) < respond.Window {
			j.warnOfDomain(name)
			return nil
		}
		delete(j.domains, oldest)
	}
	d := &domain{began: j.now, used: j.now}
	for id, until := range j.quiet {
		if c := j.cases[id]; c != nil && c.GetDomain() == name {
			d.quiet = append(d.quiet, quieting{c.subjects(), until})
		}
	}
	j.domains[name] = d
	return d
}

// step has a domain's detector judge a round, and hands out its baselines when they are due.
func (j *judge) step(ctx context.Context, name string, d *domain, events []detect.Event) ([]detect.Incident, error) {
	var former, saved []byte
	if d.bytes == 0 {
		former = j.lastSave(ctx, name)
	}
	var found []detect.Incident
	var open []string
	var bytes int64
	now, forget, quiet, wereOpen := j.now, d.forget, d.quiet, d.open
	due := len(forget)+len(quiet) > 0 || now.Sub(d.saved) >= saveEvery
	room, changes := j.recentRoom, j.cfg.Policies().Detect(name)
	err := j.guard(ctx, d, func() {
		d.recent.Room = room
		if d.detector == nil {
			d.detector = j.restore(name, former)
		}
		d.detector.Tune(changes)
		for _, q := range quiet {
			d.detector.Quiet(q.subjects, q.until)
		}
		for _, s := range forget {
			d.detector.Forget(s)
			d.recent.Forget(s)
		}
		for i := range events {
			d.detector.Add(&events[i])
		}
		found = d.detector.Step(now)
		d.recent.Follow(found)
		for i := range events {
			d.recent.Add(&events[i])
		}
		for i := range found {
			if found[i].Subjects = slices.Clone(found[i].Subjects); found[i].Open {
				open = append(open, found[i].ID)
			}
		}
		if bytes = 1 + d.detector.Bytes() + d.recent.Bytes(); due || !slices.Equal(open, wereOpen) {
			saved = d.detector.Save()
		}
	})
	if err != nil {
		if !errors.Is(err, errStuck) { // it begins again from its last save, and from nothing if that is to blame
			if delete(j.domains, name); d.bytes == 0 {
				j.tell(ctx, saveTopic, []byte(name))
			}
		}
		return nil, err
	}
	d.bytes, d.forget, d.quiet = bytes, nil, nil
	if len(saved) > 0 && len(saved) <= maxSave {
		d.saved, d.open = now, open
		j.tell(ctx, saveTopic, slices.Concat([]byte(name), []byte("\n"), saved))
	}
	return found, nil
}

// lastSave returns the newest save of a domain's detector. That of this node may be from before a restart.
func (j *judge) lastSave(ctx context.Context, name string) []byte {
	saved, _ := j.answerSave(ctx, []byte(name))
	if j.now.Sub(detect.SavedAt(saved)) > 2*saveEvery {
		for _, b := range watch.AskRaw(ctx, j.asker, savedTopic, []byte(name), fanout.Verbatim[[]byte]().Decode).Of {
			if detect.SavedAt(b).After(detect.SavedAt(saved)) {
				saved = b
			}
		}
	}
	return saved
}

func (j *judge) restore(name string, saved []byte) Detector {
	cfg := detect.Config{Domain: name, Memory: j.cfg.Memory / 4}
	d := j.cfg.Detector(cfg)
	if len(saved) > 0 {
		if err := d.Restore(saved); err != nil {
			j.cfg.Logger.Warn("saved baselines cannot be read: the detector learns them again", "domain", name, "err", err,
				condition.Event)
			return j.cfg.Detector(cfg)
		}
	}
	return d
}

// shrink drops domains until the rest fit into the memory: first those without a document, then those without
// an open incident, and among equals the largest. A domain that was dropped begins again from its last save.
func (j *judge) shrink() {
	for policies := j.cfg.Policies(); ; {
		var sum, most int64
		var worst string
		for name, d := range j.domains {
			rank := d.bytes
			if len(d.open) == 0 {
				rank += maxMemory
			}
			if !policies.Has(name) {
				rank += 2 * maxMemory
			}
			if sum += d.bytes; rank >= most {
				worst, most = name, rank
			}
		}
		if sum <= j.cfg.Memory/2 {
			return
		}
		j.cfg.Logger.Warn("the memory of detection is full: a domain keeps only its baselines", "domain", worst, condition.Repeats)
		delete(j.domains, worst)
	}
}
