package rollout

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// The terms of a rollout that names none.
const (
	defaultStages      = "canary,25,100"
	defaultAbortIf     = "deny_ratio=2,errors=1%,p99=20%"
	defaultMinCompared = 200
)

// ParseTerms reads the terms of a rollout and fills in the defaults, except for the canary. The error
// begins with the name of the field that is wrong.
func ParseTerms(in *weirv1.StartRolloutRequest) (*weirv1.RolloutTerms, error) {
	t := &weirv1.RolloutTerms{StepNanos: in.GetStepNanos(), Canary: in.GetCanary(), MinCompared: defaultMinCompared}
	if in.MinCompared != nil {
		t.MinCompared = in.GetMinCompared()
	}
	if step := time.Duration(t.GetStepNanos()); step != 0 && step < round {
		return nil, fmt.Errorf("step: %v is too short: give at least %v, or none to advance by hand", step, round)
	}
	var err error
	if t.Stages, err = parseStages(cmp.Or(strings.Join(in.GetStages(), ","), defaultStages)); err != nil {
		return nil, fmt.Errorf("stages: %w: write them as %s", err, defaultStages)
	}
	if t.GetCanary() != "" && t.GetStages()[0] != 0 {
		return nil, errors.New("canary: there is no canary stage: begin the stages with canary, or name no node")
	}
	for _, threshold := range strings.FieldsFunc(defaultAbortIf+","+in.GetAbortIf(), func(r rune) bool { return r == ',' || r == ' ' }) {
		if err := setThreshold(t, threshold); err != nil {
			return nil, fmt.Errorf("abort_if: %.64q: %w", threshold, err)
		}
	}
	return t, nil
}

func parseStages(text string) (stages []uint32, err error) {
	for word := range strings.SplitSeq(text, ",") {
		var percent uint64
		if word = strings.TrimSpace(word); word != state.CanaryStage {
			if percent, err = strconv.ParseUint(strings.TrimSuffix(word, "%"), 10, 32); err != nil || percent < 1 || percent > 100 {
				return nil, fmt.Errorf("%.64q is neither canary nor a whole percentage from 1 to 100", word)
			}
		}
		if len(stages) > 0 && uint32(percent) <= stages[len(stages)-1] {
			return nil, fmt.Errorf("%s is not larger than the stage before it", word)
		}
		stages = append(stages, uint32(percent))
	}
	return stages, nil
}

// setThreshold reads one threshold, as "errors=1%" or "p99=off".
func setThreshold(t *weirv1.RolloutTerms, text string) error {
	name, value, _ := strings.Cut(text, "=")
	threshold, known := map[string]struct {
		field **float64
		unit  string
		least float64
	}{"deny_ratio": {&t.DenyRatio, "", 1}, "errors": {&t.ErrorsPercent, "%", 0}, "p99": {&t.P99Percent, "%", 0}}[name]
	if !known {
		return errors.New("the thresholds are deny_ratio, errors and p99")
	}
	if value == "off" {
		*threshold.field = nil
		return nil
	}
	digits, ok := strings.CutSuffix(value, threshold.unit)
	n, err := strconv.ParseFloat(digits, 64)
	if !ok || err != nil || math.IsNaN(n) || math.IsInf(n, 0) || n < threshold.least {
		return fmt.Errorf("give %v%s or more, or off", threshold.least, threshold.unit)
	}
	*threshold.field = &n
	return nil
}
