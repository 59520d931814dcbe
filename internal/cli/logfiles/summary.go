package logfiles

import (
	"fmt"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/simulate/accesslog"
)

// A Summary is what was read of the logs.
type Summary struct {
	Records   int           `json:"records"`
	Malformed int           `json:"malformed"`           // lines that could not be read
	Flawed    int           `json:"flawed,omitempty"`    // records without a field that could not be read
	Late      int           `json:"late,omitempty"`      // records left out since they stood too far from their place
	NoClient  int           `json:"no_client,omitempty"` // records without a client's address
	Proxied   int           `json:"proxied,omitempty"`   // records whose client a trusted proxy named
	Doubted   int           `json:"doubted,omitempty"`   // records whose client was named by an untrusted proxy
	Unsure    int           `json:"unsure,omitempty"`    // records with an address behind the user agent that was ignored
	Problems  []problemJSON `json:"problems,omitempty"`

	Window int `json:"-"` // of lines, within which records are sorted
}

type problemJSON struct {
	File   string `json:"file,omitempty"`
	Line   int    `json:"line"`
	Reason string `json:"reason"`
	Text   string `json:"text"`
	Read   bool   `json:"read,omitempty"` // without the field
}

// String returns "access.log, line 7: reason".
func (p *problemJSON) String() string {
	where := fmt.Sprintf("line %d: %s", p.Line, p.Reason)
	if p.File != "" {
		where = p.File + ", " + where
	}
	if p.Read {
		where += "; read without it"
	}
	return where
}

// Add counts a record.
func (sum *Summary) Add(rec *accesslog.Record) {
	sum.Records++
	if !rec.Request.Client.IsValid() {
		sum.NoClient++
	}
	if rec.Behind {
		sum.Proxied++
	}
	if rec.Unsure {
		sum.Unsure++
	}
	if rec.Doubted {
		sum.Doubted++
	}
}

// Finish adds what the readers know.
func (sum *Summary) Finish(l *Input) {
	for _, f := range l.files {
		sum.Malformed += f.reader.Malformed()
		sum.Flawed += f.reader.Flawed()
		for _, p := range f.reader.Problems() {
			if len(sum.Problems) == accesslog.MaxProblems {
				break
			}
			problem := problemJSON{Line: p.Line, Reason: p.Reason, Text: p.Text, Read: p.Read}
			if len(l.files) > 1 {
				problem.File = f.name
			}
			sum.Problems = append(sum.Problems, problem)
		}
	}
	sum.Late, _ = l.merger.Late()
}

// Readable returns an error if no line of a log could be read.
func (sum *Summary) Readable() error {
	if sum.Records > 0 || sum.Malformed == 0 {
		return nil
	}
	first := ""
	if len(sum.Problems) > 0 {
		first = "; " + sum.Problems[0].String()
	}
	return fmt.Errorf("none of %s lines could be read%s: is it an access log? Known are the common and the combined format, Envoy's, JSON lines (see --field) and AWS load balancers", console.Grouped(sum.Malformed), first)
}

// Print says in words what was read; of what is wrong, the first few lines.
func (sum *Summary) Print(s *console.Streams) {
	const shown = 5
	s.Printf("%s read", console.Counted(sum.Records, "request"))
	if sum.Malformed > 0 {
		s.Printf(", %s left out", console.Counted(sum.Malformed, "malformed line"))
	}
	if sum.Records+sum.Malformed == 0 {
		s.Printf(": the log is empty")
	}
	s.Printf("\n")
	for _, p := range sum.Problems[:min(shown, len(sum.Problems))] {
		s.Printf("  %s\n", p.String())
	}
	if more := sum.Malformed + sum.Flawed - shown; more > 0 {
		s.Printf("  and %s more\n", console.Grouped(more))
	}
	if sum.Late > 0 {
		s.Printf("  %s left out: more than %s lines (or as many KiB) out of order; sort the log by time\n", console.Counted(sum.Late, "request"), console.Grouped(sum.Window))
	}
	if sum.NoClient > 0 {
		s.Printf("  %s no client address, so no policy keyed by client_ip applies to them\n", have(sum.NoClient, "request"))
	}
	if sum.Proxied > 0 {
		s.Printf("  %s through a proxy: the client is the address that it named (--client-from)\n", came(sum.Proxied, "request"))
	}
	if sum.Unsure > 0 {
		s.Printf("  %s an address behind the user agent that may be a server's, and was ignored;\n"+
			"  if that field is X-Forwarded-For, give --client-from forwarded\n", have(sum.Unsure, "request"))
	}
	if sum.Doubted > 0 {
		s.Printf("  %s a client named by a sender that is not a trusted proxy, which was ignored;\n  if the sender is yours, name it with --trusted-proxies\n", have(sum.Doubted, "request"))
	}
}

func have(n int, thing string) string {
	if n == 1 {
		return console.Counted(n, thing) + " has"
	}
	return console.Counted(n, thing) + " have"
}

func came(n int, thing string) string { return console.Counted(n, thing) + " came" }
