package alert

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// restartAll stops all nodes for ten minutes, and starts them with data directories.
func (w *world) restartAll(leader string) {
	if w.dirs == nil {
		w.dirs = map[string]string{"n1": w.t.TempDir(), "n2": w.t.TempDir(), "n3": w.t.TempDir()}
		w.t.Cleanup(synctest.Wait) // nodes write when they stop
	}
	for _, id := range w.table {
		w.kill(id, leader)
	}
	w.wait(10 * time.Minute)
	for _, id := range w.table {
		w.start(id)
	}
}

// silence silences the clock of n3 at a node, or ends that silence if d is 0.
func (w *world) silence(id string, d time.Duration) {
	in := &weirv1.PutSilenceRequest{Alert: "weirclockskew", Labels: map[string]string{instance: "n3"}, End: d == 0}
	if d > 0 {
		in.Until = timestamppb.New(time.Now().Add(d))
	}
	must(w.nodes[id].PutSilence(w.t.Context(), must(w.nodes[id].NewSilence(w.t.Context(), in))))
}

func TestWhatWasToldOutlastsAStopOfAllNodes(t *testing.T) {
	inWorld(t, func(w *world) {
		w.restartAll("n2")
		w.gauge("n3", "weir_clock_skew_seconds", 0.3)
		w.want(3*time.Minute, "firing "+skewed)
		w.restartAll("n1")
		w.wait(10 * time.Second) // the metric comes late
		w.gauge("n3", "weir_clock_skew_seconds", 0.3)
		w.want(5 * time.Minute)
		w.dirs["n1"] = w.t.TempDir() // the leader has lost its disk
		w.restartAll("n1")
		w.want(time.Minute, "resolved "+skewed)
		w.restartAll("n3")
		w.want(5 * time.Minute)
	})
}

func TestASilenceOutlastsAStopAndEnds(t *testing.T) {
	inWorld(t, func(w *world) {
		w.restartAll("n2")
		w.silence("n1", 20*time.Minute)
		w.restartAll("n3")
		w.gauge("n1", "weir_clock_skew_seconds", 0.3)
		skew := w.gauge("n3", "weir_clock_skew_seconds", 0.3)
		w.want(9*time.Minute, "firing the clock of n1 is off by 300ms")
		w.want(2*time.Minute, "firing "+skewed)
		w.silence("n1", time.Hour)
		w.want(time.Minute)
		skew.Set(0)
		w.want(time.Minute, "resolved "+skewed)
		skew.Set(0.3)
		w.want(5 * time.Minute)
		w.kill("n1", "n3")
		w.silence("n2", 0)
		w.want(10*time.Second, "firing "+skewed)
		w.start("n1") // it has missed the end
		w.wait(10 * time.Second)
		if got := must(w.nodes["n1"].List(t.Context())).GetSilences(); len(got) > 0 {
			t.Errorf("n1 lists the silences %v, want none", got)
		}
	})
}

func TestWrongSilences(t *testing.T) {
	inWorld(t, func(w *world) {
		soon, late := timestamppb.New(time.Now().Add(time.Hour)), timestamppb.New(time.Now().Add(31*day))
		for want, in := range map[string]*weirv1.PutSilenceRequest{
			"there is no alert": {Alert: "NodeDown", Until: soon},
			"it has instance":   {Alert: "WeirNodeDown", Until: soon, Labels: map[string]string{"node": "n1"}},
			"give a time":       {Alert: "WeirNodeDown"},
			"30 days":           {Alert: "WeirNodeDown", Until: late},
			"has no silence":    {Alert: "WeirNodeDown", End: true},
			"256 bytes":         {Alert: "WeirNodeDown", Until: soon, Reason: strings.Repeat("x", 257)},
		} {
			if _, err := w.nodes["n1"].NewSilence(t.Context(), in); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got %v, want %q", in, err, want)
			}
		}
	})
}
