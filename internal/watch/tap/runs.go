package tap

import "github.com/weir-io/weir/internal/limiter"

// A Run is consecutive requests of a batch that differ in nothing that is counted: they have one domain and one intent,
// and the same policies gave them the same outcome. Their keys and hits may differ.
type Run struct {
	// Request and Verdict are those of the first one.
	Request *limiter.Request
	Verdict *limiter.Verdict
	// From and To bound its places in the batch.
	From, To int
}

// Len returns the number of requests.
func (r *Run) Len() int { return r.To - r.From }

// Runs returns all requests of the batch that have a verdict, so that a watcher can count many in one step.
func (v *View) Runs() []Run {
	if len(v.runs) > 0 {
		return v.runs
	}
	requests, verdicts := v.Batch.Requests, v.Batch.Verdicts
	for from := 0; from < len(verdicts); {
		run := Run{&requests[from], &verdicts[from], from, from + 1}
		for run.To < len(verdicts) && run.continuesWith(&requests[run.To], &verdicts[run.To]) {
			run.To++
		}
		v.runs, from = append(v.runs, run), run.To
	}
	return v.runs
}

func (r *Run) continuesWith(request *limiter.Request, verdict *limiter.Verdict) bool {
	first := r.Verdict
	if verdict.Err != first.Err || verdict.Allowed != first.Allowed || verdict.Reason != first.Reason ||
		verdict.Degraded != first.Degraded || len(verdict.Limits) != len(first.Limits) {
		return false
	}
	for i := range first.Limits {
		a, b := &first.Limits[i], &verdict.Limits[i]
		if a.Policy != b.Policy || a.Allowed != b.Allowed || a.Shadow != b.Shadow || a.Unavailable() != b.Unavailable() {
			return false
		}
	}
	return request.Peek == r.Request.Peek && request.Intent == r.Request.Intent && request.Domain == r.Request.Domain
}

// dropRuns lets go of the batch.
func (v *View) dropRuns() {
	clear(v.runs)
	v.runs = v.runs[:0]
}
