// Package securitycmd has the commands that find, show and answer attacks.
package securitycmd

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/weir-io/weir/internal/api/render"
	"github.com/weir-io/weir/internal/base/bounds"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/logfiles"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/simulate/accesslog"
)

// Detect is the command weir detect.
type Detect struct {
	logfiles.Flags
	input.Records
	Domain string `default:"default" placeholder:"NAME" help:"Domain of the requests, for lists and proposals (default ${default})."`
}

// Help is shown by --help.
func (Detect) Help() string {
	return `Finds attacks in access logs, using the logs' timestamps and the same detector as a node. No node is needed. It reads every format that weir simulate reads. Requests that an allow list or a client's record allows are not evaluated.

The exit code is 0 with and without incidents. With -o json, each proposal has the document of its emergency.

Examples:

  weir detect access.log.gz
  weir detect '/var/log/nginx/access.log*' --domain shop --lists lists.jsonl -o json`
}

// Run prints the incidents of the logs.
func (c *Detect) Run(ctx context.Context, s *console.Streams) error {
	if !bounds.IsName(c.Domain) {
		return console.Usage("--domain: %q is not a name: names are %s", c.Domain, bounds.NameRule)
	}
	if input.FromStdin(c.Logs) && (input.FromStdin(c.Lists) || input.FromStdin(c.Clients)) {
		return console.Usage("standard input cannot be both records and log")
	}
	table, err := c.Table(s)
	if err != nil {
		return err
	}
	c.WarnOfUnused(s, table, c.Domain)
	found, sum, err := c.read(ctx, s, table, accesslog.Window)
	if err == nil && sum.Late > 0 && !input.FromStdin(c.Logs) && ctx.Err() == nil {
		found, sum, err = c.read(ctx, s, table, 10*accesslog.Window)
	}
	if err == nil {
		err = printScan(s, found, sum)
	}
	if err == nil && ctx.Err() != nil {
		err = errors.New("stopped before the end of the log: the incidents cover only the part that was read")
	}
	return err
}

// read scans the logs, whose records are sorted within a window of lines.
func (c *Detect) read(ctx context.Context, s *console.Streams, table *records.Table, window int) (*scan, *logfiles.Summary, error) {
	found, err := newScan(c.Domain, table)
	if err != nil {
		return nil, nil, err
	}
	log, err := c.Open(s.In, window)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = log.Close() }() // it was only read
	sum, p := &logfiles.Summary{Window: window}, console.NewProgress(s)
	err = log.Each(func(rec *accesslog.Record) error {
		sum.Add(rec)
		found.add(rec)
		if sum.Records%1024 == 0 {
			p.Say("  %s%s requests, log time %s", p.Left(log.Share()), console.Grouped(sum.Records), rec.Time.Format(time.DateTime))
		}
		return ctx.Err()
	})
	p.Done()
	if err != nil && !errors.Is(err, ctx.Err()) {
		return nil, nil, err
	}
	if sum.Records > 0 {
		found.step()
	}
	sum.Finish(log)
	return found, sum, sum.Readable()
}

func printScan(s *console.Streams, found *scan, sum *logfiles.Summary) error {
	incidents := found.incidents()
	if !s.JSON {
		sum.Print(s)
		s.Printf("%s\n", console.Counted(len(incidents), "incident"))
		for _, in := range incidents {
			s.Printf("\n")
			printIncident(s, in)
		}
		return nil
	}
	if unread := sum.Malformed + sum.Late; unread > 0 {
		s.Warn("%s left out as malformed or out of order: run without -o json to see which", console.Counted(unread, "line"))
	}
	all := make([]json.RawMessage, len(incidents))
	for i, in := range incidents {
		all[i] = render.JSON(in)
	}
	return s.PrintJSON(map[string]any{"incidents": all})
}
