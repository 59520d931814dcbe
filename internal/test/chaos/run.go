package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/test/chaos/load"
	"github.com/weir-io/weir/internal/test/chaos/report"
	"github.com/weir-io/weir/internal/test/chaos/rig"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// How long a run waits: before the first step, and after the last one.
const (
	warmTime, tailTime           = 20 * time.Second, 30 * time.Second
	shortWarmTime, shortTailTime = 6 * time.Second, 6 * time.Second
	// stepTime bounds the start of the cluster, and every step.
	stepTime = 2 * time.Minute
)

// Keys of the stream "idle" are asked for before the first step and after the last one only: half
// of their limit, then more than the rest.
const (
	idleKeys   = 30
	idleBefore = 5
	idleAfter  = 8
)

// A run is one scenario while it happens. Times are by the clock of the load.
type run struct {
	s       *Scenario
	o       options
	cluster *rig.Cluster
	load    *load.Load

	table *weirv1.GetTableResponse // before the first step
	roles map[Role][]*rig.Node
	fates map[key]fate

	began    int64
	marks    []mark // the steps, then the end of the run
	looks    []look // written by watch, until it has ended
	modest   modest
	values   values
	findings []string
}

// A mark is the moment at which a step began.
type mark struct {
	at   int64
	did  Action
	text string
}

// run runs a scenario and judges it. It leaves its files in a folder that it empties first.
func (s *Scenario) run(ctx context.Context, o options, dir string) (_ *report.Result, err error) {
	cfg := rig.Config{Binary: o.binary, Nodes: cmp.Or(s.Nodes, 5), Later: s.Later}
	if cfg.Dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return nil, err
	}
	r := &run{s: s, o: o, values: values{FailedSteps: 0}, fates: map[key]fate{}}
	start, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	if r.cluster, err = rig.Start(start, drivers[o.driver](), cfg); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.cluster.Close()) }()
	if err := r.prepare(start); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.load.Close()) }()
	if err := r.happen(ctx); err != nil {
		return nil, err
	}
	return r.judge(ctx, dir)
}

// prepare applies the policies, finds out who is what, and makes the clients.
func (r *run) prepare(ctx context.Context) error {
	if err := rig.Until(ctx, "the policies to be accepted", func() error { return r.apply(ctx, policies()) }); err != nil {
		return err
	}
	if r.s.judges(QuotasWrong) {
		if err := r.apply(ctx, quotaDocument); err != nil {
			return err
		}
	}
	err := rig.Until(ctx, "all nodes to have the policies and their roles", func() error { return errors.Join(r.cast(ctx), r.cluster.Agree(ctx)) })
	if err != nil {
		return err
	}
	var addrs []string
	for _, n := range r.cluster.Nodes {
		addrs = append(addrs, n.Addr())
	}
	r.load, err = load.New(load.Config{Domain: domain, Addrs: addrs, Homes: r.homes(), Rate: r.o.rate, Streams: r.s.asked(), Seed: r.o.seed})
	return err
}

// second returns how long after the clients began a moment is, in seconds.
func (r *run) second(at int64) float64 { return time.Duration(at - r.began).Seconds() }

// mark notes that a step begins, and prints it.
func (r *run) mark(did Action, text string) {
	m := mark{r.load.Now(), did, text}
	r.marks = append(r.marks, m)
	fmt.Printf("  %5.1fs  %s\n", r.second(m.at), m.text)
}

// happen does all steps while clients ask. A step that fails is the last one, and becomes a finding.
func (r *run) happen(ctx context.Context) error {
	warm, tail := warmTime, tailTime
	if r.o.short {
		warm, tail = shortWarmTime, shortTailTime
	}
	r.idle(idleBefore)
	if r.s.judges(QuotasWrong) {
		if err := r.chargeCustomers(ctx); err != nil {
			return err
		}
	}
	r.began = r.load.Now()
	r.load.Start()
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watching.Go(func() { r.watch(ctx) })
	if r.s.judges(ModestDenied) {
		watching.Go(func() { r.askModestly(ctx) })
	}
	if err := await.Sleep(ctx, warm); err != nil {
		return err
	}
	for _, step := range r.s.Steps {
		if r.o.short {
			step.Wait = cmp.Or(step.Short, step.Wait)
		}
		if err := await.Sleep(ctx, step.Wait); err != nil {
			return err
		}
		if err := r.do(ctx, step); err != nil {
			r.values[FailedSteps]++
			r.findings = append(r.findings, fmt.Sprintf("the step %q failed: %v", step.Do, err))
			break
		}
	}
	if err := await.Sleep(ctx, tail); err != nil {
		return err
	}
	r.load.Stop()
	r.mark("", "clients have ended")
	r.idle(idleAfter)
	return nil
}

// idle asks for every idle key, at one node after the other that runs.
func (r *run) idle(times int) {
	s := idleStream
	nodes := r.cluster.Running()
	for k := range idleKeys {
		for i := range times {
			r.load.Ask(slices.Index(r.cluster.Nodes, nodes[(k+i)%len(nodes)]), &s, load.Key(k))
		}
	}
}

// fault returns when the first step began, and when the first repair did or the run ended.
func (r *run) fault() (from, till int64) {
	from = r.marks[0].at
	for _, m := range r.marks {
		if till = m.at; till > from && m.did.repairs() {
			break
		}
	}
	return from, till
}

// repaired returns when the last repair began, or the first step if there was none.
func (r *run) repaired() int64 {
	for _, m := range slices.Backward(r.marks) {
		if m.did.repairs() {
			return m.at
		}
	}
	return r.marks[0].at
}
