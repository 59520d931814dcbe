package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/chaos/proc"
	"github.com/weir-io/weir/internal/test/chaos/rig"
)

var built = flag.String("weir", "", "`binary` for the benchmarks; BenchmarkProtocol needs one built with -tags faultinject; default: built now")

func binary(b *testing.B) string {
	b.Helper()
	if *built != "" {
		return *built
	}
	name := filepath.Join(b.TempDir(), "weir")
	if err := build(b.Context(), name, true); err != nil {
		b.Fatal(err)
	}
	return name
}

func median(of []float64) float64 { return slices.Sorted(slices.Values(of))[len(of)/2] }

// BenchmarkProtocol runs `weir bench` in pairs, with replication and leases and without. It reports medians: with
// 10,000 keys of the checks that the asked node decides itself, with a million of all checks.
func BenchmarkProtocol(b *testing.B) {
	weir := binary(b)
	for _, nodes := range []string{"1", "3"} {
		for _, c := range []struct{ batch, keys, duration string }{
			{"1", "10000", "700ms"}, {"100", "10000", "700ms"}, {"1000", "10000", "700ms"},
			{"1", "1000000", "700ms"}, {"100", "1000000", "2500ms"}, {"1000", "1000000", "2500ms"},
		} {
			// One turn: the flush that follows a turn of checks would fall into a turn of empty calls.
			args := []string{"bench", "-o", "json", "--turns", "1", "--duration", c.duration, "--nodes", nodes, "--keys", c.keys}
			if c.batch != "1" {
				args = append(args, "--mode", "batch", "--batch", c.batch)
			}
			b.Run(fmt.Sprintf("nodes=%s/keys=%s/batch=%s", nodes, c.keys, c.batch), func(b *testing.B) {
				all := map[string][]float64{}
				for b.Loop() {
					on, off := bench(b, weir, "on", args), bench(b, weir, "off", args)
					for unit, v := range map[string]float64{
						"checks/s": on.Rate, "%-slower": 100 * (1 - on.Rate/off.Rate), "ms-p99-on": 1000 * on.P99, "ms-p99-off": 1000 * off.P99,
					} {
						all[unit] = append(all[unit], v)
					}
				}
				for unit, values := range all {
					b.ReportMetric(median(values), unit)
				}
			})
		}
	}
}

type speed struct {
	Rate float64 `json:"checks_per_second"`
	P99  float64 `json:"p99_seconds"`
}

func bench(b *testing.B, weir, protocol string, args []string) speed {
	b.Helper()
	cmd := exec.CommandContext(b.Context(), weir, args...)
	cmd.Env = append(os.Environ(), "WEIR_PROTOCOL="+protocol)
	var result struct{ Checks speed }
	out, err := cmd.Output()
	if err == nil {
		err = json.Unmarshal(out, &result)
	}
	if err != nil {
		b.Fatalf("%v: %v", cmd, err)
	}
	return result.Checks
}

// BenchmarkIdle reports the share of a core that the nodes of a cluster of three use without clients.
func BenchmarkIdle(b *testing.B) {
	c, err := rig.Start(b.Context(), new(proc.Driver), rig.Config{Binary: binary(b), Dir: b.TempDir(), Nodes: 3})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := c.Close(); err != nil {
			b.Error(err)
		}
	})
	used := func() (leader, follower float64) {
		for _, n := range c.Nodes {
			m, err := n.Metrics(b.Context())
			if err != nil {
				b.Fatal(err)
			}
			if seconds := m["process_cpu_seconds_total"]; m[`weir_raft_state{state="leader"}`] == 1 {
				leader = seconds
			} else {
				follower += seconds / 2
			}
		}
		return leader, follower
	}
	leaderBefore, followerBefore := used()
	for b.Loop() {
		time.Sleep(3 * time.Second)
	}
	leader, follower := used()
	b.ReportMetric(100*(leader-leaderBefore)/b.Elapsed().Seconds(), "%-leader")
	b.ReportMetric(100*(follower-followerBefore)/b.Elapsed().Seconds(), "%-follower")
}
