package sim

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/internal/test/slow"
)

var (
	defaults = flag.Bool("defaults", false, "run TestSim with the default timings and cold start, which seeds otherwise vary")
	oneSeed  = flag.Uint64("seed", 0, "run this seed alone and print what happens")
	seeds    = flag.Uint64("seeds", 0, "how many seeds of each kind to run; 0 runs one seed of two kinds")
)

// config returns what a seed's runs are like. Timings, voters and the cold start vary, so that no rule holds at its
// default alone.
func config(seed uint64) worldConfig {
	cfg, r := plainConfig(seed), rand.New(rand.NewPCG(seed, 0))
	between := func(a, b time.Duration) time.Duration { return a + time.Duration(r.Int64N(int64(b-a))) }
	t := &cfg.Timings
	t.Lease = between(2500*time.Millisecond, 5*time.Second)            // it outlasts an election
	t.Wait = t.Lease * []time.Duration{123, 125, 140}[r.IntN(3)] / 100 // Timings.Check refuses 122
	t.Demote = between(600*time.Millisecond, 2*time.Second)
	t.Stall = between(3*tickEvery, time.Second)
	t.Sync = between(600*time.Millisecond, 2*time.Second)
	t.Cut = between(50*time.Millisecond, 300*time.Millisecond)
	if cfg.Nodes == 5 && r.IntN(2) == 0 {
		cfg.Voters = 5
	}
	if r.IntN(2) == 0 {
		cfg.ColdStart = bucket.ColdFresh
	}
	return cfg
}

// defaultConfig is config with the settings of a node and a policy that name none.
func defaultConfig(seed uint64) worldConfig {
	cfg := plainConfig(seed)
	cfg.Timings, cfg.ColdStart = event.Defaults(), bucket.ColdFresh
	return cfg
}

// plainConfig is config with three voters, and with the defaults of the timers that keep owners apart.
func plainConfig(seed uint64) worldConfig {
	t := event.Defaults()
	t.Flush = time.Duration(2+seed%4) * 20 * time.Millisecond
	t.Renew = time.Duration(3+seed%5/2) * 100 * time.Millisecond
	t.Loan = time.Duration(6+seed%7) * 100 * time.Millisecond
	if seed%4 == 3 { // as if there were a thousand times as many keys
		t.ByteCost *= 1000
	}
	t.Lend = t.Loan * 5 / 4
	return worldConfig{Seed: seed, Nodes: 3 + int(seed%3), Voters: 3, Timings: t, Drift: 0.1, Every: 5 * time.Millisecond}
}

// A trial is one kind of run.
type trial struct {
	name string
	run  func(worldConfig) (*world, error)
}

func trials() []trial {
	var all []trial
	add := func(name string, run func(*world) (runResult, error)) {
		all = append(all, trial{name, func(cfg worldConfig) (*world, error) {
			if name == string(cutFaults) && cfg.Seed%4 == 0 {
				cfg.Overlay = 2 << 10
			}
			if name == string(hangFaults) && cfg.Seed%2 == 1 {
				cfg.Commit = 400 * time.Millisecond
			}
			if slices.Contains(ailments, ailment(name)) || name == "windows" {
				cfg.Drift = 0
			}
			if d := event.Defaults(); name == string(skewed) && cfg.Timings.Lease < d.Lease {
				cfg.Timings.Lease, cfg.Timings.Wait = d.Lease, d.Wait // a step of the wall clock by skewBy rightly ends a shorter lease
			}
			if name == "full" {
				cfg.Memory = smallMemory
			}
			if nodes := map[string]int{"one-node": 1, "two-nodes": 2}[name]; nodes != 0 {
				cfg.Nodes, cfg.Voters = nodes, 1
			}
			if slices.Contains([]string{"side", "recall", "silences", "total-stop", "stale-replica", "shortcuts"}, name) { // they judge verdicts alone
				cfg.Nodes, cfg.Drift, cfg.Every = 5, 0, 0
			}
			if name == "far" { // it judges the defaults
				cfg.RoundTrip, cfg.Timings, cfg.Drift, cfg.Every = farTrip, event.Defaults(), 0, 10*time.Millisecond
			}
			if name == "silences" { // as in production, whose pings take 750 ms or more to show a silence
				cfg.LatePings, cfg.Timings.Sync = 2, min(cfg.Timings.Sync, event.Defaults().Sync)
			}
			w := newWorld(cfg)
			if *oneSeed != 0 {
				w.Trace(func(line string) { fmt.Println(line) })
			}
			_, err := run(w)
			return w, err
		}})
	}
	add("planned", runPlanned)
	for _, o := range outages {
		add(string(o), func(w *world) (runResult, error) { return runOutage(w, o) })
	}
	for _, a := range ailments {
		add(string(a), func(w *world) (runResult, error) { return runAilment(w, a) })
	}
	for _, a := range []ailment{deaf, mute} {
		add(string(a), func(w *world) (runResult, error) { return runHalfFailed(w, a) })
	}
	add("interrupted", runInterrupted)
	add("windows", runWindows)
	add("side", runSide)
	add("shortcuts", runShortcuts)
	add("recall", runRecall)
	add("total-stop", runTotalStop)
	add("stale-replica", runStaleReplica)
	add("silences", runSilences)
	add("stopped", runStopped)
	add("removal", runRemoval)
	add("re-elected", runReelected)
	add("full", runFull)
	add("far", runFar)
	for _, f := range faults {
		add(string(f), func(w *world) (runResult, error) { return runFaulty(w, f) })
	}
	for _, name := range []string{"one-node", "two-nodes"} {
		add(name, func(w *world) (runResult, error) { return runFaulty(w, faults[w.cfg.Seed%uint64(len(faults))]) })
	}
	return all
}

// needSeeds skips a test unless the command line asks for seeds.
func needSeeds(t *testing.T) {
	t.Helper()
	if *seeds == 0 && *oneSeed == 0 {
		t.Skip("run make sim, or pass -seeds 1")
	}
}

// reached is how often runs came to each point.
var reached = map[point]int{}

// TestSim runs every trial for each seed, and prints the range of what clients saw.
func TestSim(t *testing.T) {
	first, last := uint64(1), max(*seeds, 1)
	if *oneSeed != 0 {
		first, last = *oneSeed, *oneSeed
	}
	configOf, flags := config, ""
	if *defaults {
		configOf, flags = defaultConfig, " -defaults"
	}
	for _, trial := range trials() {
		var mu sync.Mutex
		var all []runResult // guarded by mu, as is reached
		t.Run(trial.name, func(t *testing.T) {
			if trial.name != "planned" && trial.name != string(mixedFaults) {
				needSeeds(t)
			}
			var group sync.WaitGroup
			running := make(chan struct{}, runtime.GOMAXPROCS(0))
			for seed := first; seed <= last; seed++ {
				running <- struct{}{}
				group.Go(func() {
					defer func() { <-running }()
					w, err := trial.run(configOf(seed))
					if err != nil {
						t.Errorf("-run '%s$' -seed %d%s: %v", t.Name(), seed, flags, err)
					}
					mu.Lock()
					defer mu.Unlock()
					all = append(all, w.Verdict())
					for p, times := range w.Reached() {
						reached[p] += times
					}
				})
			}
			group.Wait()
			t.Log(summary(all))
		})
	}
}

// These seeds found faults once.
func TestSeedsThatFailed(t *testing.T) {
	needSeeds(t)
	for _, tr := range trials() {
		for _, seed := range map[string][]uint64{
			"planned": {13, 169}, "skew": {25}, "hangs": {255}, "stuck": {110, 133}, "cuts": {116}, "pauses": {840}, "any": {119}, "replaced": {9}, "no-quorum": {52},
		}[tr.name] {
			if _, err := tr.run(plainConfig(seed)); err != nil {
				t.Errorf("%s, seed %d: %v", tr.name, seed, err)
			}
		}
		for _, seed := range map[string][]uint64{"mute": {68}, "recall": {8}, "full": {27}}[tr.name] {
			if _, err := tr.run(defaultConfig(seed)); err != nil {
				t.Errorf("%s, seed %d with the defaults: %v", tr.name, seed, err)
			}
		}
	}
}

func summary(all []runResult) string {
	sum, least := runResult{}, all[0].Worst
	for _, v := range all {
		sum.Answered, sum.Degraded, sum.Over, sum.Full = sum.Answered+v.Answered, sum.Degraded+v.Degraded, sum.Over+v.Over, sum.Full+v.Full
		least, sum.Worst, sum.WorstStrict = min(least, v.Worst), max(sum.Worst, v.Worst), max(sum.WorstStrict, v.WorstStrict)
		sum.WorstOpen = max(sum.WorstOpen, v.WorstOpen)
	}
	return fmt.Sprintf("%d runs, %d checks, %.2f %% degraded; %d keys used up, %.2f %% over; "+
		"the worst key of a run got %d to %d %% of its limit, a strict one at most %d %%, an open one %d %%",
		len(all), sum.Answered, 100*float64(sum.Degraded)/float64(max(sum.Answered, 1)), sum.Full, 100*float64(sum.Over)/float64(max(sum.Full, 1)*tightLimit),
		least, sum.Worst, sum.WorstStrict, sum.WorstOpen)
}

// enough is how many seeds of each kind come to every point.
const enough = 20

// The runs reach every rare code path. This test must follow the tests whose runs it judges.
func TestRunsComeToEveryPoint(t *testing.T) {
	if *seeds < enough || *oneSeed != 0 {
		t.Skipf("%d seeds of each kind: -seeds %d or more come to every point", *seeds, enough)
	}
	for _, p := range points {
		t.Logf("%7d times %s", reached[p], p)
		if reached[p] == 0 {
			t.Errorf("never: %s", p)
		}
	}
}

// Every rule is needed: a run that breaks it fails, and the same run passes with the rule. Each mutant
// names the trial that notices it soonest.
func TestMutantsAreCaught(t *testing.T) {
	if *seeds <= 1 {
		t.Skip("this tests the simulator itself, and takes long: run make sim")
	}
	noticedBy := map[mutant]string{
		leaseReadOnce: "pauses", answerWithoutEpoch: "pauses", noQuorum: "split", noWait: "split", noCompareAndSet: "hangs",
		newBootIsTheOld: "kills", rightLentTwice: "cuts", minMerge: "split", lastWriterMerge: "split", chunkCountedTwice: "clogs",
		overlayForgotten: "split", askedIsOwner: "split", planOfAnOldTerm: "re-elected",
		clocksNotCompared: "skew", rowTimeNotKept: "skew", slowNotReported: "gray", resetOnEviction: "full",
		sideNotReported: "side", tenureNotCompared: "pauses", stopNotAnnounced: "stopped", noRecall: "recall",
		roundTripNotMeasured: "far", heardUntilSilent: "silences", firstCopyIsCurrent: "total-stop", baseForgotten: "stale-replica",
		noResignation: "deaf", leaseNotTold: "mute", refundNotSeen: "shortcuts", estimatesNotReported: "shortcuts", denialsForgotten: "shortcuts",
	}
	all := trials()
	for _, m := range mutants {
		t.Run(string(m), func(t *testing.T) {
			t.Parallel()
			name := cmp.Or(noticedBy[m], "planned")
			trial := all[slices.IndexFunc(all, func(tr trial) bool { return tr.name == name })]
			for seed := uint64(1); seed <= 40; seed++ {
				cfg := config(seed)
				if cfg.Broken = m; m == noWait {
					cfg.Timings.Wait = cfg.Timings.Lease / 8
				}
				_, err := trial.run(cfg)
				if err == nil {
					continue
				}
				t.Logf("%s, seed %d: %v", name, seed, err)
				if seed > *seeds { // else TestSim has run it
					if _, err := trial.run(config(seed)); err != nil {
						t.Errorf("the run fails without the mutant too: %v", err)
					}
				}
				return
			}
			t.Error("no run notices")
		})
	}
}

// The same seed gives the same run, to the last event.
func TestSeedsRepeat(t *testing.T) {
	slow.Only(t)
	hash := func() uint64 {
		w := newWorld(config(7))
		w.Disturb(mixedFaults)
		if err := w.Run(30 * time.Second); err != nil {
			t.Fatal(err)
		}
		return w.Hash()
	}
	if a, b := hash(), hash(); a != b {
		t.Errorf("two runs of one seed differ: %x, %x", a, b)
	}
}
