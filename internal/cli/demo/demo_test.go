package demo

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/internal/watch/oracle"
)

// demoReportOf drives the demo's traffic at fake nodes over one limiter of that many
// owners, and returns what it printed and whether it failed.
func demoReportOf(t *testing.T, owners int, asJSON bool) (string, error) {
	t.Helper()
	cmd := &Config{Duration: 1500 * time.Millisecond, Clients: 12, Rate: 3000, Seed: 3}
	traffic := newTraffic(cmd, demoServers(t, 3, owners))
	var b bytes.Buffer
	s := &console.Streams{Out: &b, Err: &b, JSON: asJSON}
	traffic.drive(t.Context(), console.NewProgress(s))
	err := traffic.report(s, []Node{{Node: "node-1", Owns: 1024, Checks: traffic.checks.Load(), Local: 1, Forwarded: 3}})
	return b.String(), err
}

func TestDemoOfAnExactLimiter(t *testing.T) { bubble.Run(t, testDemoOfAnExactLimiter) }

func testDemoOfAnExactLimiter(t *testing.T) {
	out, err := demoReportOf(t, 1, false)
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	for _, d := range streams {
		if !strings.Contains(out, "  "+d.policy) {
			t.Errorf("the table lacks %s", d.policy)
		}
	}
	if !strings.Contains(out, "0 failed, 0 degraded") || !strings.Contains(out, "one limit") || !strings.Contains(out, "75% of them forwarded") {
		t.Errorf("report:\n%s", out)
	}
}

// Two owners of every key admit too much: the demo must say so and fail.
func TestDemoOfTwoOwners(t *testing.T) { bubble.Run(t, testDemoOfTwoOwners) }

func testDemoOfTwoOwners(t *testing.T) {
	out, err := demoReportOf(t, 2, false)
	if !errtest.Contains(err, "were not exact") || !strings.Contains(out, "Not exact") || !strings.Contains(out, "false allow") {
		t.Errorf("error %v; report:\n%s", err, out)
	}
	out, err = demoReportOf(t, 2, true)
	var r Report
	if bad := json.Unmarshal([]byte(out), &r); bad != nil {
		t.Fatal(bad)
	}
	exit, exits := errors.AsType[*console.Exit](err)
	if !exits || exit.Code != console.ExitError || r.Exact || len(r.Findings) == 0 || len(r.Policies) != len(streams) {
		t.Errorf("error %v; report %+v", err, r)
	}
}

// Too little traffic is not called a wrong answer.
func TestDemoOfTooLittleTraffic(t *testing.T) { bubble.Run(t, testDemoOfTooLittleTraffic) }

func testDemoOfTooLittleTraffic(t *testing.T) {
	cmd := &Config{Duration: 100 * time.Millisecond, Clients: 1, Rate: 20, Seed: 1}
	traffic := newTraffic(cmd, demoServers(t, 1, 1))
	var b bytes.Buffer
	s := &console.Streams{Out: &b, Err: &b}
	traffic.drive(t.Context(), console.NewProgress(s))
	err := traffic.report(s, nil)
	if err == nil || !strings.Contains(err.Error(), "--duration") || !strings.Contains(b.String(), "got no checks") || strings.Contains(b.String(), "Not exact") {
		t.Errorf("error %v; report:\n%s", err, b.String())
	}
}

func TestDemoStops(t *testing.T) { bubble.Run(t, testDemoStops) }

func testDemoStops(t *testing.T) {
	for _, rate := range []int{400, 1 << 40} { // as fast as answers come
		traffic := newTraffic(&Config{Duration: time.Hour, Clients: 4, Rate: rate, Seed: 1}, demoServers(t, 1, 1))
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		began := time.Now()
		traffic.drive(ctx, console.NewProgress(&console.Streams{Err: &bytes.Buffer{}}))
		cancel()
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("at %d checks a second it took %v to stop", rate, took)
		}
	}
}

// The oracle must be told the numbers that the cluster is told.
func TestDemoLimitsAreThoseOfTheDocument(t *testing.T) {
	var doc struct {
		Policies []struct {
			Name   string
			Mode   string
			Limits []struct {
				Algorithm string
				Rate      string
				Burst     int64
				Permits   int64
				TTL       string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(Policies), &doc); err != nil {
		t.Fatal(err)
	}
	known := limits()
	if len(doc.Policies) != len(known) {
		t.Errorf("%d policies, %d limits", len(doc.Policies), len(known))
	}
	for _, p := range doc.Policies {
		l, ok := known[p.Name]
		if !ok || len(p.Limits) != 1 {
			t.Errorf("policy %s: the oracle knows it: %v; it has %d limits, want 1", p.Name, ok, len(p.Limits))
			continue
		}
		y := p.Limits[0]
		count, period, _ := strings.Cut(y.Rate, "/")
		if strings.Trim(period, "abcdefghijklmnopqrstuvwxyz") == "" {
			period = "1" + period
		}
		want := oracle.Limit{Algorithm: oracle.Algorithm(cmp.Or(y.Algorithm, "sliding_window")), Burst: y.Burst}
		if y.Permits > 0 {
			want.Count, want.TTL = y.Permits, mustDuration(t, y.TTL)
		} else {
			want.Count, want.Period = mustCount(t, count), mustDuration(t, period)
		}
		if want.Algorithm == oracle.LeakyBucket {
			want.MaxWait = -1
		}
		if l != want {
			t.Errorf("policy %s: the oracle has %+v, the document %+v", p.Name, l, want)
		}
	}
}

func mustDuration(t *testing.T, s string) time.Duration {
	t.Helper()
	d, err := time.ParseDuration(s)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func mustCount(t *testing.T, s string) (n int64) {
	t.Helper()
	for _, c := range s {
		if c < '0' || c > '9' {
			t.Fatalf("count %q", s)
		}
		n = n*10 + int64(c-'0')
	}
	return n
}

func TestMain(m *testing.M) { suite.Main(m) }
