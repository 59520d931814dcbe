package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/load"
)

const (
	lookEvery  = 500 * time.Millisecond
	printEvery = 10 // looks
	calmLooks  = 6  // of which the least counts, for values that rise with every call in flight
)

// A look is the metrics of all nodes at one moment. They show what the nodes did and used. Whether an
// answer was right is never judged by them.
type look struct {
	at    int64
	nodes []map[string]float64 // nil for a node that did not answer
}

func (l look) sum(metric string) (sum float64) {
	for _, n := range l.nodes {
		sum += n[metric]
	}
	return sum
}

func (l look) most(metric string) (most float64) {
	for _, n := range l.nodes {
		most = max(most, n[metric])
	}
	return most
}

// watch reads the metrics of all nodes and prints a table of what clients see, until ctx ends.
func (r *run) watch(ctx context.Context) {
	printed := len(r.load.Calls(0))
	for ctx.Err() == nil {
		l := look{at: r.load.Now(), nodes: make([]map[string]float64, len(r.cluster.Nodes))}
		turn, cancel := context.WithTimeout(ctx, lookEvery)
		var wg sync.WaitGroup
		for i, n := range r.cluster.Nodes {
			wg.Go(func() { l.nodes[i], _ = n.Metrics(turn) }) // nodes are down on purpose
		}
		wg.Wait()
		if ctx.Err() == nil {
			r.looks = append(r.looks, l)
		}
		if len(r.looks)%printEvery == 0 {
			calls := r.load.Calls(printed)
			printed += len(calls)
			r.printLook(l, calls)
		}
		<-turn.Done()
		cancel()
	}
}

func (r *run) printLook(l look, calls []load.Call) {
	var owned []float64
	for _, n := range l.nodes {
		owned = append(owned, n[`weir_rows{state="owner"}`])
	}
	fmt.Printf("  %5.1fs      %5d asked %5d admitted %5d degraded %5d unanswered   p99 %5.1f ms   partitions %3.0f\n", r.second(l.at),
		len(calls), len(where(calls, admitted)), len(where(calls, degraded)), len(where(calls, unanswered)), latency(calls), owned)
}

// watched makes the figures that come from the nodes' metrics.
func (r *run) watched() {
	from, till := r.fault()
	before := where(r.looks, func(l *look) bool { return l.at < from-int64(lookEvery) })
	if len(before) < 2 {
		return
	}
	first, last := before[0], before[len(before)-1]
	const cpu, epoch = "process_cpu_seconds_total", "weir_table_epoch"
	r.values[Processor] = 100 * (last.sum(cpu) - first.sum(cpu)) / time.Duration(last.at-first.at).Seconds() / float64(runtime.NumCPU())
	var lags []float64
	for _, l := range before[1:] { // the first look is of a cluster at rest
		for _, n := range l.nodes {
			lags = append(lags, 1000*n["weir_replica_lag_seconds"])
		}
	}
	slices.Sort(lags)
	r.values[Lag] = lags[len(lags)*99/100]
	r.values[Goroutines] = 100 * (calm(r.looks, "go_goroutines")/calm(before, "go_goroutines") - 1)
	r.values[Files] = 100 * (calm(r.looks, "process_open_fds")/calm(before, "process_open_fds") - 1)

	r.values[Counted], r.values[Forced] = 0, 0
	newest, silent := 0.0, 0.0 // epoch of the newest table that was seen, and its silent members
	for _, l := range r.looks {
		r.values.raise(Memory, l.most("process_resident_memory_bytes")/(1<<20))
		if l.at < till-int64(lookEvery) {
			r.values.raise(Tables, l.most(epoch)-last.most(epoch))
		}
		if l.sum("weir_overlay_buckets") > 0 {
			r.values.raise(Counted, (time.Duration(l.at-r.repaired()) + lookEvery).Seconds())
		}
		for _, n := range l.nodes {
			if now := n[`weir_members{state="silent"}`]; n[epoch] > newest {
				r.values[Forced] += max(0, now-silent)
				newest, silent = n[epoch], now
			}
		}
	}
}

// calm returns the least sum of a metric over all nodes in the last looks, and 1 at least.
func calm(looks []look, metric string) float64 {
	var sums []float64
	for _, l := range looks[max(0, len(looks)-calmLooks):] {
		sums = append(sums, l.sum(metric))
	}
	return max(1, slices.Min(sums))
}
