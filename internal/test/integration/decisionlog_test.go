package integration

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const loggedShop = `domain: shop
policies:
  - {name: per-user, match: {path: /pay}, key: [user, api_key], limits: [{name: hourly, algorithm: fixed_window, rate: 1/h}]}
`

func TestADecisionLogThatCannotBeOpenedStopsTheStart(t *testing.T) {
	bubble.Run(t, testADecisionLogThatCannotBeOpenedStopsTheStart)
}

func testADecisionLogThatCannotBeOpenedStopsTheStart(t *testing.T) {
	dir := t.TempDir()
	for _, path := range []string{filepath.Join(dir, "no", "such.jsonl"), dir, filepath.Join(dir, "audit.jsonl")} {
		cfg := nodetest.Config(t, "a")
		cfg.DecisionLog, cfg.AuditFile = path, filepath.Join(dir, "audit.jsonl")
		n, err := node.Start(t.Context(), cfg)
		if err == nil {
			n.Kill()
		}
		if err == nil || !strings.Contains(err.Error(), "decision-log") || !strings.Contains(err.Error(), path) {
			t.Errorf("%s: got %v, want an error with the flag and the path", path, err)
		}
	}
}

func TestANodeLogsDenialsAndEventsOnce(t *testing.T) {
	bubble.Run(t, testANodeLogsDenialsAndEventsOnce)
}

func testANodeLogsDenialsAndEventsOnce(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "decisions.jsonl")
	nodeLog, err := os.Create(filepath.Join(dir, "node.log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nodeLog.Close() })
	c := nodetest.Start(t, 1, func(cfg *node.Config) {
		cfg.DataDir, cfg.DecisionLog, cfg.Watch = filepath.Join(dir, "data"), path, false
		cfg.Logger = slog.New(slog.NewTextHandler(nodeLog, nil))
	})
	n := c.Nodes[0]
	c.Apply(n, loggedShop)
	var want []string
	logged := func(err error, more ...string) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		want = append(want, more...)
		nodetest.Eventually(t, "the lines", func() error {
			var got []string
			for line := range bytes.Lines(must(os.ReadFile(path))) {
				var e struct{ Kind, Event, Name, Stage, Actor, Reason string }
				if err := json.Unmarshal(line, &e); err != nil {
					return fmt.Errorf("%q: %w", line, err)
				}
				got = append(got, strings.Join(strings.Fields(fmt.Sprintln(e.Kind, e.Event, e.Name, e.Stage, e.Actor, e.Reason)), " "))
			}
			if !slices.Equal(got, want) {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
	_, err = n.Limiter.Check(t.Context(), &weirv1.CheckRequest{Domain: "shop", Hits: 2, Attributes: []*weirv1.Attribute{
		{Key: "user", Value: "7"}, {Key: "path", Value: "/pay"}, {Key: "api_key", Value: "k"},
	}})
	logged(err, "check limited")

	emergency := func(name string, lasts time.Duration) error {
		_, err := n.Admin.StartEmergency(t.Context(), &weirv1.StartEmergencyRequest{
			Name: name, Bypass: []string{"shop/per-user"}, ForNanos: int64(lasts), Actor: "ann", ChangeReason: "flood",
		})
		return err
	}
	logged(emergency("long", time.Hour), "emergency started long ann flood")
	if got := gauge(t, n.Config.Registry, "weir_emergencies"); got != 1 {
		t.Errorf("weir_emergencies is %v, want 1", got)
	}
	_, err = n.Admin.EndEmergency(t.Context(), &weirv1.EndEmergencyRequest{Name: "long", Actor: "bob", ChangeReason: "over"})
	logged(err, "emergency ended long bob over")
	logged(emergency("short", time.Second), "emergency started short ann flood", "emergency ended short weir expired")

	rollout := func(rate string) error {
		_, err := n.Admin.StartRollout(t.Context(), &weirv1.StartRolloutRequest{
			Documents: []*weirv1.Document{{Text: strings.ReplaceAll(loggedShop, "1/h", rate)}},
			Stages:    []string{"10", "50"}, Actor: "ann", ChangeReason: "more",
		})
		return err
	}
	move := func(m weirv1.RolloutMove) error {
		_, err := n.Admin.MoveRollout(t.Context(), &weirv1.MoveRolloutRequest{Domain: "shop", Move: m, Actor: "bob", ChangeReason: "seen"})
		return err
	}
	logged(rollout("2/h"), "rollout started 10 ann more")
	logged(move(weirv1.RolloutMove_ROLLOUT_MOVE_STEP), "rollout advanced 50 bob seen")
	logged(move(weirv1.RolloutMove_ROLLOUT_MOVE_PROMOTE), "rollout promoted 50 bob seen")
	logged(rollout("3/h"), "rollout started 10 ann more")

	c.Kill(n)
	n = c.Restart(n)
	c.WaitReady()
	logged(move(weirv1.RolloutMove_ROLLOUT_MOVE_ABORT), "rollout aborted 10 bob seen")

	text, err := os.ReadFile(nodeLog.Name())
	if err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]int{`"emergency started"`: 2, `"emergency ended"`: 2, `msg="rollout `: 5, "actor=bob reason=seen": 3} {
		if got := strings.Count(string(text), part); got != want {
			t.Errorf("the node's log has %s %d times, want %d", part, got, want)
		}
	}
}

func gauge(t *testing.T, metrics prometheus.Gatherer, name string) float64 {
	t.Helper()
	families, err := metrics.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return -1
}
