package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/input"
	"github.com/weir-io/weir/internal/cli/logfiles"
	"github.com/weir-io/weir/internal/cli/settings"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/policy/files"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/simulate"
	"github.com/weir-io/weir/internal/simulate/accesslog"
)

type simulateCmd struct {
	logfiles.Flags
	Policies []string `short:"f" name:"file" placeholder:"FILE" help:"Policy documents, or folders of them."`
	Against  []string `placeholder:"FILE" help:"Baseline documents; the report shows who the documents of -f would treat differently."`
	input.Records
	input.Geo
	Domain    string        `placeholder:"NAME" help:"Domain of the requests; default: the only one in the documents."`
	Top       int           `default:"3" placeholder:"N" help:"How many of the busiest and of the most denied keys to show for each policy (default ${default})."`
	DeniedOut string        `placeholder:"FILE" help:"Write the lines of denied requests to FILE, in the order of their time."`
	Memory    settings.Size `default:"1GiB" placeholder:"SIZE" help:"Memory limit for buckets (default ${default}). Requests that need more are counted but not evaluated."`
}

// Help is shown by --help.
func (simulateCmd) Help() string {
	return `Decides every request of the logs as a node would, at the time that the log gives it, and prints what each policy and limit denied. No node is needed.

It reads the common and combined log formats, optionally preceded by a virtual host, a syslog header or a list of addresses, and followed by X-Forwarded-For. It also reads the default formats of Envoy and Istio, the logs of AWS application load balancers, and the JSON of Caddy, nginx, Traefik and Istio. Other JSON needs --field. If its line provides them, a request has the attributes client_ip, method, path, host, status, user_agent, referer and user.

The report says what cannot be evaluated exactly. If timestamps have only whole seconds and a limit may refill within a second, the requests of each second are spread evenly over it. The report then also gives the result if they had arrived at once. Logs do not say when requests ended, so permits of concurrency limits are held for their ttl. The report tracks 4,096 keys per policy at a time; if there are more, REQUESTS shows a range for rare keys.

--generate creates a synthetic log. With -f that log is simulated; without -f its lines are printed.

Examples:

  weir simulate -f policies.yaml access.log.gz
  weir simulate -f policies.yaml '/var/log/nginx/access.log*' --denied-out denied.log
  weir simulate -f policies.yaml caddy.json --field api_key=request.headers.X-Api-Key
  weir simulate -f policies.yaml --generate 100000 --seed 7 -o json
  weir simulate -f new.yaml --against old.yaml access.log
  weir simulate --generate 10000 --seed 7 > access.log`
}

// Run simulates, or prints a generated log.
func (c *simulateCmd) Run(ctx context.Context, s *console.Streams) error {
	if c.Top < 0 {
		return console.Usage("--top: %d keys cannot be shown", c.Top)
	}
	if len(c.Policies) == 0 {
		if c.Generate > 0 && len(c.Logs) == 0 {
			return c.printLog(s.Out)
		}
		return console.Usage("give policies with -f")
	}
	if input.FromStdin(c.Policies) && input.FromStdin(c.Logs) {
		return console.Usage("standard input cannot be both policies and log")
	}
	texts, err := input.Documents(s, c.Policies)
	if err != nil {
		return err
	}
	docs, err := document.Load(texts)
	if err != nil {
		return err
	}
	domain, err := c.domain(docs)
	if err != nil {
		return err
	}
	r, err := c.simulate(ctx, s, docs, domain)
	if err != nil {
		return err
	}
	if s.JSON {
		err = s.PrintJSON(r)
	} else {
		r.print(s)
	}
	if err == nil && ctx.Err() != nil {
		err = errors.New("stopped before the end of the log: the figures cover only the part that was read")
	}
	return err
}

// A simInput is what decides the requests of a log.
type simInput struct {
	domain        string
	docs, against []*document.Document
	table         *records.Table
	geography     policy.Geography
}

// against returns the documents of --against.
func (c *simulateCmd) against() ([]*document.Document, error) {
	texts, err := files.Read(c.Against, nil)
	if err != nil {
		return nil, err
	}
	return document.Load(texts)
}

// simulate steps through the logs. If records stand further from their place than is
// usual, it begins again with a window ten times as large.
func (c *simulateCmd) simulate(ctx context.Context, s *console.Streams, docs []*document.Document, domain string) (*simReport, error) {
	in := &simInput{docs: docs, domain: domain}
	var err error
	if in.table, err = c.Table(s); err != nil {
		return nil, err
	}
	if in.geography, err = c.Geography(); err != nil {
		return nil, err
	}
	if in.against, err = c.against(); err != nil {
		return nil, fmt.Errorf("--against: %w", err)
	}
	c.WarnOfUnused(s, in.table, domain)
	c.WarnOfGeo(s, slices.Concat(in.against, docs), in.table, domain, func(name string) bool { return c.Field[name] != "" })
	for window := accesslog.Window; ; window *= 10 {
		r, err := c.simulateWithin(ctx, s, in, window)
		if err != nil || r.Late == 0 || window > accesslog.Window || input.FromStdin(c.Logs) || ctx.Err() != nil {
			return r, err
		}
	}
}

func (c *simulateCmd) simulateWithin(ctx context.Context, s *console.Streams, in *simInput, window int) (r *simReport, err error) {
	domain := in.domain
	sim, compared, err := c.simulations(in)
	if err != nil {
		return nil, err
	}
	step := sim.Step
	if compared != nil {
		step = compared.Step
	}
	log, err := c.Open(s.In, window)
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // it was only read
	out, err := c.deniedOut(log)
	if err != nil {
		return nil, err
	}
	r = &simReport{Domain: domain, Summary: logfiles.Summary{Window: window}, memory: c.Memory}
	p := console.NewProgress(s)
	var attrs []policy.Attribute
	err = log.Each(func(rec *accesslog.Record) error {
		if r.Records == 0 {
			r.From = rec.Time
		}
		r.Add(rec)
		r.To = rec.Time
		attrs = logfiles.AppendAttributes(attrs[:0], rec)
		request := simulate.Request{Domain: domain, Attributes: attrs, Time: rec.Time.UnixNano()}
		if rec.Seconds {
			request.Stamp = rec.Time.Truncate(time.Second).UnixNano()
		}
		if step(request) == simulate.Denied {
			out.line(rec.Text)
		}
		p.Say("  %s%s requests, log time %s", p.Left(log.Share()), console.Grouped(r.Records), rec.Time.Format(time.DateTime))
		return ctx.Err()
	})
	p.Done()
	if err := errors.Join(besides(ctx, err), out.close()); err != nil {
		return nil, err
	}
	r.Finish(log)
	r.Result = sim.Result(c.Top)
	if compared != nil {
		r.Changed = compared.Changed(max(c.Top, 10))
	}
	// Policies of other domains, and those that are off, cannot have applied.
	r.Policies = slices.DeleteFunc(r.Policies, func(t simulate.Tally) bool {
		return t.Mode == document.Off.String() || t.Domain != domain && t.Domain != document.Global
	})
	return r, r.Readable()
}

// simulations returns that of the documents, and with --against its comparison with others.
func (c *simulateCmd) simulations(in *simInput) (*simulate.Simulation, *simulate.Comparison, error) {
	memory := int64(c.Memory)
	if len(c.Against) > 0 {
		memory /= 2
	}
	sim, err := simulate.New(in.docs, in.table, memory)
	if err != nil {
		return nil, nil, err
	}
	if sim.Locate(in.geography); len(c.Against) == 0 {
		return sim, nil, nil
	}
	before, err := simulate.New(in.against, in.table, memory)
	if err != nil {
		return nil, nil, fmt.Errorf("--against: %w", err)
	}
	before.Locate(in.geography)
	return sim, simulate.Compare(before, sim), nil
}

// besides returns an error, unless it only says that ctx has ended.
func besides(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil
	}
	return err
}

// A deniedFile takes the lines of denied requests. The zero value writes nothing.
type deniedFile struct {
	file *os.File
	out  *bufio.Writer
}

// deniedOut creates the file of --denied-out, which must not be one that is read.
func (c *simulateCmd) deniedOut(log *logfiles.Input) (deniedFile, error) {
	if c.DeniedOut == "" {
		return deniedFile{}, nil
	}
	if info, err := os.Stat(c.DeniedOut); err == nil {
		if log.Reads(info) {
			return deniedFile{}, console.Usage("--denied-out: %s is one of the logs to read: name another file", c.DeniedOut)
		}
	}
	file, err := os.Create(c.DeniedOut)
	if err != nil {
		return deniedFile{}, fmt.Errorf("--denied-out: %w", err)
	}
	return deniedFile{file, bufio.NewWriter(file)}, nil
}

// line writes a line; close has the error if it fails.
func (d *deniedFile) line(text string) {
	if d.out != nil {
		_, _ = d.out.WriteString(text + "\n")
	}
}

func (d *deniedFile) close() error {
	if d.file == nil {
		return nil
	}
	if err := errors.Join(d.out.Flush(), d.file.Close()); err != nil {
		return fmt.Errorf("--denied-out: %w", err)
	}
	return nil
}

func (c *simulateCmd) printLog(w io.Writer) error {
	buffered := bufio.NewWriter(w)
	if _, err := accesslog.NewGenerator(c.Generate, c.Seed).WriteTo(buffered); err != nil {
		return err
	}
	return buffered.Flush()
}

// domain returns the domain that was asked for, or the only one there is.
func (c *simulateCmd) domain(docs []*document.Document) (string, error) {
	var domains []string
	for _, d := range docs {
		if d.Domain != document.Global {
			domains = append(domains, d.Domain)
		}
	}
	switch {
	case c.Domain != "" && len(domains) == len(docs) && !slices.Contains(domains, c.Domain):
		return "", console.Usage("--domain: there is no document for domain %q, only for %s", c.Domain, strings.Join(domains, ", "))
	case c.Domain != "":
		return c.Domain, nil // domain * applies to any
	case len(domains) == 1:
		return domains[0], nil
	case len(domains) == 0 && len(docs) > 0:
		return document.Global, nil
	}
	return "", console.Usage("--domain: the documents are of the domains %s: name one", strings.Join(domains, ", "))
}
