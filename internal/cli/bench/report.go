package bench

import (
	"strings"

	"github.com/weir-io/weir/internal/cli/console"
)

// A Report is what was measured.
type Report struct {
	Nodes       []string     `json:"nodes"`
	InProcess   bool         `json:"in_process"`
	Mode        string       `json:"mode"`
	Batch       int          `json:"batch"`
	Concurrency int          `json:"concurrency"`
	Keys        int          `json:"keys"`
	Rate        int          `json:"rate,omitempty"`
	Checks      CheckFigure  `json:"checks"`              // with several nodes in this process, those of the asked one's keys
	Forwarded   *CheckFigure `json:"forwarded,omitempty"` // those of the others' keys
	Empty       Figure       `json:"empty_calls"`
	Stopped     bool         `json:"stopped,omitempty"` // before the end, by a signal

	names []string
}

// A CheckFigure is what one kind of checks took, beside empty calls.
type CheckFigure struct {
	Figure
	Ratio     float64  `json:"calls_ratio"`         // of calls a second, checks to empty ones
	AddedP99  float64  `json:"added_p99_seconds"`   // p99 of checks less that of empty calls
	PerSecond float64  `json:"checks_per_second"`   // calls × batch
	Verdicts  Verdicts `json:"verdicts_of_samples"` // of the answers that were read
}

// A Figure is throughput and latency of one kind of call.
type Figure struct {
	Calls    int64   `json:"calls"`
	Failed   int64   `json:"failed_calls,omitempty"` // that no node answered; they are in no other figure
	CallRate float64 `json:"calls_per_second"`
	P50      float64 `json:"p50_seconds"`
	P90      float64 `json:"p90_seconds"`
	P99      float64 `json:"p99_seconds"`
	P999     float64 `json:"p99_9_seconds"`
	Max      float64 `json:"max_seconds"`
}

func (c *Config) report(kinds []*Kind, empty *measured) *Report {
	r := &Report{Mode: c.Mode, Batch: c.Batch, Concurrency: c.Concurrency, Keys: c.Keys, Rate: c.Rate, Empty: empty.figure()}
	for i, k := range kinds {
		f := CheckFigure{Figure: k.figure(), Verdicts: k.verdicts}
		if r.Empty.CallRate > 0 {
			f.Ratio = f.CallRate / r.Empty.CallRate
		}
		f.AddedP99 = f.P99 - r.Empty.P99
		f.PerSecond = f.CallRate * float64(c.Batch)
		if r.names = append(r.names, k.Name); i == 0 {
			r.Checks = f
		} else {
			r.Forwarded = &f
		}
	}
	return r
}

// Print shows the report to a person.
func (r *Report) Print(s *console.Streams) {
	where := strings.Join(r.Nodes, ", ")
	switch {
	case r.Forwarded != nil:
		where = "one of several nodes in this process"
	case r.InProcess:
		where = "a node in this process"
	}
	pace := "as fast as responses arrive"
	if r.Rate > 0 {
		pace = console.Grouped(r.Rate) + " calls/s"
	}
	s.Printf("%s, batches of %d, %d calls at a time, %s keys, %s, against %s\n\n", r.Mode, r.Batch, r.Concurrency, console.Grouped(r.Keys), pace, where)
	kinds := []*CheckFigure{&r.Checks}
	if r.Forwarded != nil {
		kinds = append(kinds, r.Forwarded)
	}
	t := console.Table{Head: []string{"", "CALLS", "CALLS/S", "P50", "P90", "P99", "P99.9", "MAX"}}
	add := func(name string, f *Figure) {
		t.Add(name, console.Grouped(f.Calls), console.Grouped(int64(f.CallRate)), console.Seconds(f.P50), console.Seconds(f.P90), console.Seconds(f.P99), console.Seconds(f.P999), console.Seconds(f.Max))
	}
	for i, f := range kinds {
		add(r.names[i], &f.Figure)
	}
	add("empty calls", &r.Empty)
	t.Print(s.Out, "  ")
	for i, f := range kinds {
		s.Printf("\n  %s: %s checks/s, %.2f × the calls/s of empty ones, p99 %+.3f ms\n", r.names[i], console.Grouped(int64(f.PerSecond)), f.Ratio, 1e3*f.AddedP99)
		v := &f.Verdicts
		s.Printf("  of %s verdicts read: %s allowed, %s denied, %s no policy, %s degraded, %s errors\n",
			console.Grouped(v.Read), console.Grouped(v.Allowed), console.Grouped(v.Denied), console.Grouped(v.NoPolicy), console.Grouped(v.Degraded), console.Grouped(v.Errors))
		if f.Failed > 0 {
			s.Printf("  %s more calls failed: their node did not respond\n", console.Grouped(f.Failed))
		}
		if v.NoPolicy > v.Read/2 {
			s.Printf("  most matched no policy, which is less work than a limit: see --domain, --key-attribute and --attribute\n")
		}
	}
}
