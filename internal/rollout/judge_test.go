package rollout

import (
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/rollout/compare"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestJudge(t *testing.T) {
	const µs = int64(time.Microsecond)
	var (
		same   = compare.Sample{Took: [2]int64{µs, µs}}
		denied = compare.Sample{Denied: compare.Denied{false, true}}
		failed = compare.Sample{Failed: true}
		slower = func(current, candidate int64) compare.Sample {
			return compare.Sample{Took: [2]int64{current * µs, candidate * µs}}
		}
	)
	for _, tt := range []struct {
		name, abortIf  string
		usual, unusual int            // requests at n1, and at n2
		sample         compare.Sample // of the unusual ones
		quarantined    string
		unloaded       bool
		after          time.Duration
		move           weirv1.RolloutMove
		says           string
	}{
		{name: "too few", usual: 99, unusual: 100, sample: denied},
		{name: "enough on two nodes", usual: 100, unusual: 100, sample: denied, move: abort, says: "deny_ratio is 101.00"},
		{name: "at the ratio", usual: 200, unusual: 1, sample: denied},
		{name: "above the ratio", usual: 200, unusual: 2, sample: denied, after: time.Hour, move: abort, says: "deny_ratio"},
		{name: "ratio off", abortIf: "deny_ratio=off", unusual: 200, sample: denied},
		{name: "at the errors", usual: 198, unusual: 2, sample: failed},
		{name: "above the errors", usual: 197, unusual: 3, sample: failed, move: abort, says: "errors are 1.50%"},
		{name: "slower", unusual: 200, sample: slower(200, 300), move: abort, says: "p99"},
		{name: "slower within the threshold", abortIf: "p99=60%", unusual: 200, sample: slower(200, 300)},
		{name: "slower within the noise", unusual: 200, sample: slower(1, 10)},
		{name: "preempted a few times", usual: 195, unusual: 5, sample: slower(1, 5000)},
		{name: "quarantined", quarantined: "boom", move: abort, says: "node n2 quarantined the candidate: boom"},
		{name: "early", after: 59 * time.Second},
		{name: "held", after: time.Minute, move: step, says: "held for 1m"},
		{name: "canary has not loaded", after: time.Hour, unloaded: true},
	} {
		terms, err := ParseTerms(&weirv1.StartRolloutRequest{AbortIf: tt.abortIf, Canary: "n2", StepNanos: int64(time.Minute)})
		if err != nil {
			t.Fatal(err)
		}
		figures := func(n int, s compare.Sample) *compare.Figures {
			f := &compare.Figures{}
			for range n {
				f.Add(&s)
			}
			return f
		}
		s := &survey{rollout: &weirv1.Rollout{Version: 2, Terms: terms}}
		s.add("n1", report{Version: 2, Figures: figures(tt.usual, same)})
		s.add("n2", report{Version: 2, Figures: figures(tt.unusual, tt.sample), Loaded: !tt.unloaded, Quarantined: tt.quarantined})
		s.add("n3", report{Version: 1, Figures: figures(500, denied), Quarantined: "an earlier candidate"})
		if move, reason := s.judge(int64(tt.after)); move != tt.move || !strings.Contains(reason, tt.says) {
			t.Errorf("%s: %v, %q; want %v, %q", tt.name, move, reason, tt.move, tt.says)
		}
		terms.StepNanos = 0
		if move, _ := s.judge(int64(tt.after)); move == step {
			t.Errorf("%s: the rollout advances without a step time", tt.name)
		}
	}
}

func TestTermsThatAreRefused(t *testing.T) {
	for says, in := range map[string]*weirv1.StartRolloutRequest{
		`stages: "0" is neither`:       {Stages: []string{"0"}},
		`stages: "101" is neither`:     {Stages: []string{"101"}},
		"stages: canary is not larger": {Stages: []string{"25", "canary"}},
		"canary: there is no":          {Stages: []string{"25"}, Canary: "n1"},
		"step: -1ns":                   {StepNanos: -1},
		"the thresholds are":           {AbortIf: "p50=1%"},
		`"errors=0.01": give 0%`:       {AbortIf: "errors=0.01"},
		`"deny_ratio=NaN": give 1`:     {AbortIf: "deny_ratio=NaN"},
	} {
		if _, err := ParseTerms(in); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("ParseTerms(%v) = %v, want %q", in, err, says)
		}
	}
}
