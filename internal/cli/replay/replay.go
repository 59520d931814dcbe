// Package replay sends the requests of access logs to a live cluster, as checks in the order
// of their time and in turn through all nodes, and counts the verdicts.
package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/cli/console"
	"github.com/weir-io/weir/internal/cli/logfiles"
	"github.com/weir-io/weir/internal/cli/nodes"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/simulate/accesslog"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Config says how a log is sent.
type Config struct {
	Logs     logfiles.Flags
	Addr     []string // gRPC addresses of nodes; a single one names the others
	Domain   string   // to ask in; "" = the only one that the cluster has
	Speed    float64  // 1 as the log, 60 sixty times as fast, 0 as fast as the cluster answers
	InFlight int      // checks that may wait for an answer at a time
	Timeout  time.Duration
	Security nodes.Security
}

// Run replays the log and prints what came of it. Its error says that a check got no answer,
// or what else failed.
func (c *Config) Run(ctx context.Context, s *console.Streams) error {
	if c.InFlight < 1 || c.Speed < 0 {
		return console.Usage("--in-flight must be 1 or more, --speed 0 or more")
	}
	if err := c.Security.Load(); err != nil {
		return err
	}
	log, err := c.Logs.Open(s.In, accesslog.Window)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // it was only read
	r := &replay{cfg: c, policies: map[string]*Policy{}}
	if err := r.discover(ctx); err != nil {
		return err
	}
	if r.nodes, err = c.Security.Client(r.addrs, client.WithRoundRobin()); err != nil {
		return err
	}
	defer func() { _ = r.nodes.Close() }() // nothing is under way
	p := console.NewProgress(s)
	began := time.Now()
	read := logfiles.Summary{Window: accesslog.Window}
	err = r.send(ctx, log, &read, p)
	p.Done()
	if err != nil && ctx.Err() == nil {
		return err
	}
	read.Finish(log)
	if err := read.Readable(); err != nil && ctx.Err() == nil {
		return err
	}
	sum := r.summary(read, time.Since(began))
	if s.JSON {
		if err := s.PrintJSON(sum); err != nil {
			return err
		}
	} else {
		sum.Print(s)
	}
	switch {
	case ctx.Err() != nil:
		return errors.New("stopped before the end of the log")
	case sum.Errors > 0 && s.JSON:
		return &console.Exit{Code: console.ExitError}
	case sum.Errors > 0:
		return fmt.Errorf("%s checks got no response; the first: %w", console.Grouped(sum.Errors), r.firstErr)
	}
	return nil
}

// A replay is one run.
type replay struct {
	cfg    *Config
	domain string
	addrs  []string
	nodes  *client.Client

	mu       sync.Mutex
	policies map[string]*Policy // by name, "" if none decided; guarded by mu
	degraded map[string]int64   // by reason; guarded by mu
	errs     int64              // guarded by mu
	firstErr error              // guarded by mu
}

// A Policy counts the verdicts that a policy decided.
type Policy struct {
	Policy  string `json:"policy"`
	Allowed int64  `json:"allowed"`
	Denied  int64  `json:"denied"`
}

// discover finds the domain and the nodes: those that were given, and if that is one, the members
// that it names.
func (r *replay) discover(ctx context.Context) error {
	given := &nodes.Flags{Addr: r.cfg.Addr, Timeout: r.cfg.Timeout, Security: r.cfg.Security}
	m, err := nodes.Call(ctx, given, nodes.Service.ListMembers, &weirv1.ListMembersRequest{})
	if err != nil && status.Code(err) != codes.PermissionDenied { // a key for checks alone stays at the given nodes
		return err
	}
	r.addrs = slices.Clone(given.Addr)
	for _, member := range m.GetMembers() {
		if len(given.Addr) == 1 && member.GetNodeId() != m.GetNodeId() && member.GetState() == weirv1.Member_STATE_UP && member.GetGrpcAddr() != "" {
			r.addrs = append(r.addrs, member.GetGrpcAddr())
		}
	}
	r.domain = r.cfg.Domain
	if r.domain != "" {
		return nil
	}
	docs, err := nodes.Call(ctx, given, nodes.Service.GetPolicies, &weirv1.GetPoliciesRequest{})
	if status.Code(err) == codes.PermissionDenied {
		return r.ownDomain(ctx, given)
	}
	if err != nil {
		return err
	}
	var domains []string
	for _, d := range docs.GetDocuments() {
		if d.GetDomain() != document.Global {
			domains = append(domains, d.GetDomain())
		}
	}
	if len(domains) == 0 {
		return console.Usage("--domain: the cluster has policies of no domain: apply some with weir policy apply, or name a domain")
	}
	if len(domains) > 1 {
		return console.Usage("--domain: the cluster has the domains %s: name one", strings.Join(domains, ", "))
	}
	r.domain = domains[0]
	return nil
}

// ownDomain leaves the domain to the nodes, which know it if the caller's credential has only one.
func (r *replay) ownDomain(ctx context.Context, given *nodes.Flags) error {
	_, err := nodes.Call(ctx, given, nodes.Service.Check, &weirv1.CheckRequest{Peek: true})
	if code := status.Code(err); code == codes.InvalidArgument || code == codes.PermissionDenied {
		return console.Usage("--domain: name one, since this credential may not list the domains: %w", err)
	}
	return err
}

// send sends the log and returns when all answers are there.
func (r *replay) send(ctx context.Context, log *logfiles.Input, read *logfiles.Summary, p *console.Progress) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	free := semaphore.NewWeighted(int64(r.cfg.InFlight))
	pace := pacer{speed: r.cfg.Speed}
	return log.Each(func(rec *accesslog.Record) error {
		if err := pace.wait(ctx, rec.Time); err != nil {
			return err
		}
		if err := free.Acquire(ctx, 1); err != nil {
			return err
		}
		req := &weirv1.CheckRequest{Domain: r.domain}
		for _, a := range logfiles.AppendAttributes(nil, rec) {
			req.Attributes = append(req.Attributes, &weirv1.Attribute{Key: a.Key, Value: a.Value})
		}
		read.Add(rec)
		p.Say("  %s%s requests, log time %s", p.Left(log.Share()), console.Grouped(read.Records), rec.Time.Format(time.DateTime))
		wg.Go(func() {
			defer free.Release(1)
			call, cancel := context.WithTimeout(ctx, r.cfg.Timeout)
			defer cancel()
			answer, err := weirv1.NewLimiterClient(r.nodes.Conn()).Check(call, req)
			r.count(answer, nodes.Explained(err))
		})
		return nil
	})
}

// count counts one answer.
func (r *replay) count(answer *weirv1.CheckResponse, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.errs++
		if r.firstErr == nil {
			r.firstErr = err
		}
		return
	}
	if answer.GetDegraded() {
		if r.degraded == nil {
			r.degraded = map[string]int64{}
		}
		r.degraded[weirv1.Word(answer.GetDegradedReason())]++
	}
	p := r.policies[answer.GetPolicy()]
	if p == nil {
		p = &Policy{Policy: answer.GetPolicy()}
		r.policies[answer.GetPolicy()] = p
	}
	if answer.GetAllowed() {
		p.Allowed++
	} else {
		p.Denied++
	}
}

// A pacer holds records back until their time, sped up.
type pacer struct {
	speed   float64 // 0 = do not hold back
	began   time.Time
	logFrom time.Time
}

func (p *pacer) wait(ctx context.Context, at time.Time) error {
	if p.speed == 0 {
		return ctx.Err()
	}
	if p.began.IsZero() {
		p.began, p.logFrom = time.Now(), at
	}
	due := p.began.Add(time.Duration(float64(at.Sub(p.logFrom)) / p.speed))
	return await.Sleep(ctx, time.Until(due))
}

// A Summary is what came of a
type Summary struct {
	logfiles.Summary
	Domain   string           `json:"domain"`
	Nodes    []string         `json:"nodes"`
	Seconds  float64          `json:"seconds"`
	Allowed  int64            `json:"allowed"`
	Denied   int64            `json:"denied"`
	Errors   int64            `json:"errors"`
	Degraded map[string]int64 `json:"degraded,omitempty"`
	Policies []*Policy        `json:"policies"`
}

func (r *replay) summary(log logfiles.Summary, took time.Duration) *Summary {
	r.mu.Lock()
	defer r.mu.Unlock()
	sum := &Summary{Summary: log, Domain: r.domain, Nodes: r.addrs, Seconds: took.Seconds(), Errors: r.errs, Degraded: r.degraded}
	sum.Policies = slices.SortedFunc(maps.Values(r.policies), func(a, b *Policy) int {
		return cmp.Or(cmp.Compare(b.Allowed+b.Denied, a.Allowed+a.Denied), cmp.Compare(a.Policy, b.Policy))
	})
	for _, p := range sum.Policies {
		sum.Allowed += p.Allowed
		sum.Denied += p.Denied
	}
	return sum
}

// Print shows the summary to a person.
func (sum *Summary) Print(s *console.Streams) {
	sum.Summary.Print(s)
	s.Printf("domain %s, through %s, in %.1f s\n\n", cmp.Or(sum.Domain, "of the credential"), strings.Join(sum.Nodes, ", "), sum.Seconds)
	t := console.Table{Head: []string{"DECIDED BY", "REQUESTS", "ALLOWED", "DENIED", "DENIED SHARE"}}
	for _, p := range sum.Policies {
		name := p.Policy
		if name == "" {
			name = "(no policy)"
		}
		t.Add(name, console.Grouped(p.Allowed+p.Denied), console.Grouped(p.Allowed), console.Grouped(p.Denied), console.Percent(p.Denied, p.Allowed+p.Denied))
	}
	t.Add("all", console.Grouped(sum.Allowed+sum.Denied), console.Grouped(sum.Allowed), console.Grouped(sum.Denied), console.Percent(sum.Denied, sum.Allowed+sum.Denied))
	t.Print(s.Out, "  ")
	s.Printf("\n  %s without a response", console.Grouped(sum.Errors))
	if len(sum.Degraded) == 0 {
		s.Printf(", 0 degraded\n")
	}
	for _, reason := range slices.Sorted(maps.Keys(sum.Degraded)) {
		s.Printf(", %s degraded by %s", console.Grouped(sum.Degraded[reason]), reason)
	}
	if len(sum.Degraded) > 0 {
		s.Printf("\n")
	}
}
