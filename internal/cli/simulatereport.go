package cli

import (
	"slices"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/logfiles"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/simulate"
)

// A simReport is what policies would have done.
type simReport struct {
	logfiles.Summary
	simulate.Result
	Domain string    `json:"domain"`
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
	// Changed is who is treated differently than by the documents of --against.
	Changed *simulate.Changed `json:"changed,omitempty"`

	memory settings.Size
}

func (r *simReport) print(s *console.Streams) {
	r.Print(s)
	if r.Records == 0 {
		return
	}
	s.Printf("domain %s, %s to %s\n\n", r.Domain, r.From.Format("2006-01-02 15:04:05"), r.To.Format("2006-01-02 15:04:05 -0700"))
	t := console.Table{Head: []string{"POLICY", "MODE", "REQUESTS", "ALLOWED", "DENIED", "SHARE"}}
	for _, p := range r.Policies {
		t.Add(p.Policy, p.Mode, console.Grouped(p.Requests), console.Grouped(p.Allowed), console.Grouped(p.Denied), console.Percent(p.Denied, p.Requests))
		if p.Borrowed > 0 {
			t.Add("  borrowed", "", "", console.Grouped(p.Borrowed), "", "")
		}
		if len(p.Limits) < 2 || p.Denied == 0 {
			continue
		}
		for _, l := range p.Limits {
			t.Add("  limit "+l.Name, "", "", "", console.Grouped(l.Denied), console.Percent(l.Denied, p.Requests))
		}
	}
	t.Add("all", "", console.Grouped(r.Requests), console.Grouped(r.Allowed), console.Grouped(r.Denied), console.Percent(r.Denied, r.Requests))
	t.Narrow(console.Width - len("  "))
	t.Print(s.Out, "  ")
	r.printRemarks(s)
	r.printChanged(s)
	for _, p := range r.Policies {
		printKeys(s, "busiest keys of "+p.Policy, p.Busiest)
		if len(p.MostDenied) > 0 && !slices.Equal(p.MostDenied, p.Busiest) {
			printKeys(s, "most denied keys of "+p.Policy, p.MostDenied)
		}
	}
}

// printChanged says who is treated differently.
func (r *simReport) printChanged(s *console.Streams) {
	if r.Changed == nil {
		return
	}
	s.Printf("\n  %s now denied, %s now allowed\n", console.Counted(r.Changed.NowDenied, "request"), console.Counted(r.Changed.NowAllowed, "request"))
	t := console.Table{Head: []string{"POLICY", "KEY", "NOW DENIED", "NOW ALLOWED"}}
	for _, k := range r.Changed.Keys {
		t.Add(k.Policy, k.Key, console.Grouped(k.NowDenied), console.Grouped(k.NowAllowed))
	}
	if len(t.Rows) > 0 {
		t.Print(s.Out, "  ")
	}
}

// printRemarks says what the table does not: what was not judged, or not exactly.
func (r *simReport) printRemarks(s *console.Streams) {
	if r.Undecided > 0 {
		s.Printf("\n  %s not evaluated: their keys need more memory than %v; give more with --memory\n", console.Counted(r.Undecided, "request"), r.memory)
	}
	if r.Refused > 0 {
		s.Printf("\n  %s not evaluated: a node would refuse them as malformed\n", console.Counted(r.Refused, "request"))
	}
	if r.Guessed > 0 {
		s.Printf("\n  The log has whole seconds, and a limit may refill within a second. With the requests of each\n  second spread evenly over it, %s are denied; had they come at once, %s:\n", console.Grouped(r.Denied), console.Grouped(r.DeniedAtOnce))
		for _, p := range r.Policies {
			if p.DeniedAtOnce != p.Denied {
				s.Printf("    %s: %s, or %s\n", p.Policy, console.Grouped(p.Denied), console.Grouped(p.DeniedAtOnce))
			}
		}
	}
	if r.NoPolicy > 0 {
		s.Printf("\n  %s matched no enforcing policy, and were allowed\n", console.Counted(r.NoPolicy, "request"))
	}
	for _, p := range r.Policies {
		for _, l := range p.Lacking {
			s.Printf("\n  %s did not apply to %s without %s, which its key names\n", p.Policy, console.Counted(l.Requests, "request"), l.Attribute)
		}
		if p.Requests == 0 && len(p.Lacking) == 0 {
			s.Printf("\n  %s applied to no request: see its routes or its match\n", p.Policy)
		}
	}
}

// printKeys prints a table of keys, nothing if there are none.
func printKeys(s *console.Streams, title string, keys []simulate.KeyTally) {
	if len(keys) == 0 {
		return
	}
	s.Printf("\n  %s\n", title)
	t := console.Table{Head: []string{"KEY", "REQUESTS", "DENIED", "SHARE"}}
	for _, key := range keys {
		t.Add(key.Key, console.Interval(key.Requests-key.Over, key.Requests), console.Grouped(key.Denied), console.Percent(key.Denied, key.Requests))
	}
	t.Narrow(console.Width - len("    "))
	t.Print(s.Out, "    ")
}
