package tap_test

import (
	"slices"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/watch/tap"
)

// TestRunsEndWhereACountWouldDiffer changes the third and fourth of five equal checks.
func TestRunsEndWhereACountWouldDiffer(t *testing.T) {
	usual, other, failure := &policy.CompiledPolicy{}, &policy.CompiledPolicy{}, &limiter.Error{}
	type check struct {
		*limiter.Request
		verdict *limiter.Verdict
		limit   *limiter.LimitStatus
	}
	one, three := []int{5}, []int{2, 2, 1}
	for name, test := range map[string]struct {
		change  func(check)
		lengths []int
	}{
		"key and hits":    {func(c check) { c.Hits, c.limit.Hash.Hi, c.limit.Remaining = 7, 7, 7 }, one},
		"domain":          {func(c check) { c.Domain = "other" }, three},
		"peek":            {func(c check) { c.Peek = true }, three},
		"report":          {func(c check) { c.Intent = bucket.Report }, three},
		"error":           {func(c check) { c.verdict.Err = failure }, three},
		"allowed":         {func(c check) { c.verdict.Allowed = true }, three},
		"blocked":         {func(c check) { c.verdict.Reason = limiter.Blocked }, three},
		"degraded":        {func(c check) { c.verdict.Degraded = bucket.Closed }, three},
		"fewer limits":    {func(c check) { c.verdict.Limits = c.verdict.Limits[:1] }, three},
		"policy":          {func(c check) { c.limit.Policy = other }, three},
		"limit with room": {func(c check) { c.limit.Allowed = true }, three},
		"shadow":          {func(c check) { c.limit.Shadow = true }, three},
		"fail mode":       {func(c check) { c.limit.Degraded = bucket.Closed }, three},
	} {
		b := &limiter.Batch{Requests: slices.Repeat([]limiter.Request{request()}, 5), Verdicts: make([]limiter.Verdict, 5)}
		for i := range b.Verdicts {
			v := &b.Verdicts[i]
			v.Limits = []limiter.LimitStatus{{Policy: usual}, {Policy: usual}}
			if i == 2 || i == 3 {
				test.change(check{&b.Requests[i], v, &v.Limits[1]})
			}
		}
		var lengths []int
		next := 0
		for _, run := range (&tap.View{Batch: b}).Runs() {
			if run.From != next || run.Request != &b.Requests[next] || run.Verdict != &b.Verdicts[next] {
				t.Errorf("%s: the run %+v does not begin at %d", name, run, next)
			}
			lengths, next = append(lengths, run.Len()), run.To
		}
		if !slices.Equal(lengths, test.lengths) {
			t.Errorf("%s: runs of %v, want %v", name, lengths, test.lengths)
		}
	}
}
