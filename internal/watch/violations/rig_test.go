package violations_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/shed"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/directory"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
	"github.com/weir-io/weir/internal/watch/violations"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// Two hits never fit into these limits, and one always does the first time.
var documents = []string{`
domain: shop
policies:
  - name: user
    key: [user]
    limits: [{name: day, algorithm: fixed_window, rate: 1/day}, {name: hour, algorithm: fixed_window, rate: 1/hour}]
`, `
domain: blog
policies:
  - {name: keys, key: ["header:api_key"], mode: shadow, limits: [{algorithm: fixed_window, rate: 1/day}]}
  - {name: user, key: [user], limits: [{algorithm: fixed_window, rate: 1/day}]}
`, `
domain: login
policies:
  - {name: account, key: [{account: [nfkc, trim, lower]}], limits: [{algorithm: fixed_window, rate: 1/day}]}
  - {name: network, key: [{client_ip: ipv6/64}], limits: [{algorithm: fixed_window, rate: 1/day}]}
`}

// A rig is trackers behind real limiters, whose questions to each other are calls. Its time is that of package
// time, which synctest fakes.
type rig struct {
	t        testing.TB
	policies *policy.Snapshot
	names    *label.Namer
	memory   int64
	rate     int

	mu       sync.Mutex // guards the rest
	members  map[string]*member
	gathered int
}

type member struct {
	*violations.Tracker
	rig      *rig
	limiter  *limiter.Limiter
	tap      *tap.Tap
	metrics  *prometheus.Registry
	shed     shed.Counts
	handlers map[string]func(context.Context, []byte) ([]byte, error)
}

type wall struct{}

func (wall) Now() int64 { return time.Now().UnixNano() }

// bots are records with one list, which blocks the user agent "bot".
type bots struct{}

var botList = &policy.ActingList{Name: "bots", By: "list:bots", Attribute: "user_agent", Access: policy.Block}

func (bots) Client(string, string, int64) *policy.Client { return nil }
func (bots) InList(string, string, string, int64) bool   { return false }
func (bots) ListAccess(_ string, r policy.Values, _ int64) *policy.ActingList {
	if r.Value("user_agent") == "bot" {
		return botList
	}
	if r.Value("path") == "/closed" {
		return &policy.ActingList{Name: "paths", By: "list:paths", Attribute: "path", Access: policy.Block}
	}
	return nil
}

func newRig(t testing.TB, memory int64) *rig {
	var docs []*document.Document
	for _, text := range documents {
		doc, err := document.Parse("test.yaml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		docs = append(docs, doc)
	}
	policies, _, err := policy.Compile(nil, docs, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	names := label.New(label.Config{Attributes: []string{"client_ip", "user", "path", "user_agent"}, Secrets: []string{"api_key"}})
	return &rig{t: t, policies: policies, names: names, memory: memory, rate: 50_000, members: map[string]*member{}}
}

// start adds a member, or replaces it by a new process.
func (r *rig) start(id string) *member {
	m := &member{rig: r, metrics: prometheus.NewRegistry(), handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
	policies := func() *policy.Snapshot { return r.policies }
	m.Tracker = violations.New(watch.Config{
		NodeID: id, Memory: r.memory, Members: m, Namer: r.names, Policies: policies, Clock: wall{},
		Clients: func(domain string) *directory.Clients { return directory.New(r.names).Of(r.policies, nil, domain, 0) },
		Metrics: m.metrics, Shed: &m.shed, Logger: slog.New(slog.DiscardHandler),
	}, func(bucket.Hash) string { return "owner" })
	buckets := chargetest.New(0)
	m.tap = tap.New(r.rate, r.names, m.Tracker)
	m.limiter = limiter.New(limiter.Config{
		Policies: policies, Records: func() policy.Records { return bots{} }, Decider: buckets, Keys: buckets, Clock: wall{}, Observer: m.tap,
	})
	r.set(id, m)
	var wg sync.WaitGroup
	wg.Go(func() { m.Run(r.t.Context()) })
	r.t.Cleanup(wg.Wait)
	return m
}

// set replaces a member; nil is one that hangs.
func (r *rig) set(id string, m *member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.members[id] = m
}

func (r *rig) questions() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.gathered
}

func (m *member) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	m.handlers[topic] = h
}

func (m *member) Gather(ctx context.Context, topic string, question []byte) (map[string][]byte, map[string]error) {
	answers, failed := map[string][]byte{}, map[string]error{}
	m.rig.mu.Lock()
	m.rig.gathered++
	for id, other := range m.rig.members {
		if other == nil {
			failed[id] = context.DeadlineExceeded
		} else if answer, err := other.handlers[topic](ctx, question); err != nil {
			m.rig.t.Errorf("%s: %s: %v", id, topic, err)
		} else {
			answers[id] = answer
		}
	}
	m.rig.mu.Unlock()
	if len(failed) > 0 {
		<-ctx.Done()
	}
	return answers, failed
}

// request returns one that is denied. Its attributes are NAME=VALUE.
func request(domain string, attributes ...string) limiter.Request {
	r := limiter.Request{Domain: domain, Hits: 2}
	for _, a := range attributes {
		name, value, _ := strings.Cut(a, "=")
		r.Attributes = append(r.Attributes, policy.Attribute{Key: name, Value: value})
	}
	return r
}

func (m *member) check(requests ...limiter.Request) *limiter.Batch {
	b := &limiter.Batch{Requests: requests}
	m.limiter.Check(context.Background(), b)
	return b
}

func (m *member) deny(user string) { m.check(request("shop", "user="+user)) }

// users returns requests of n different users.
func users(from, n int) (requests []limiter.Request) {
	for i := range n {
		requests = append(requests, request("shop", fmt.Sprint("user=u", from+i)))
	}
	return requests
}

func (m *member) list(in *weirv1.ListViolationsRequest) []*weirv1.Violation {
	m.rig.t.Helper()
	out, err := m.List(context.Background(), in)
	if err != nil {
		m.rig.t.Fatal(err)
	}
	return out.GetViolations()
}

func (m *member) dropped(where string) float64 {
	families, err := m.metrics.Gather()
	if err != nil {
		m.rig.t.Fatal(err)
	}
	for _, metric := range families[0].GetMetric() {
		if metric.GetLabel()[0].GetValue() == where {
			return metric.GetCounter().GetValue()
		}
	}
	return 0
}

type reader struct {
	*violations.Stream
	t      testing.TB
	events []*weirv1.ViolationEvent
}

func (m *member) follow(in *weirv1.StreamViolationsRequest) *reader {
	s, err := m.Follow(context.Background(), in)
	if err != nil {
		m.rig.t.Fatal(err)
	}
	return &reader{Stream: s, t: m.rig.t}
}

// read returns the events of some time, each as its kind, user and denials.
func (r *reader) read(d time.Duration) string {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	var words []string
	for {
		events, err := r.Next(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			return strings.Join(words, ", ")
		} else if err != nil {
			r.t.Fatal(err)
		}
		for _, e := range events {
			words = append(words, fmt.Sprintf("%s %s×%d", e.GetEvent(), e.GetViolation().GetKey()["user"], e.GetViolation().GetDenied()))
		}
		r.events = append(r.events, events...)
	}
}

func (r *reader) expect(d time.Duration, want string) {
	r.t.Helper()
	if got := r.read(d); got != want {
		r.t.Fatalf("events within %v: got %q, want %q", d, got, want)
	}
}

func (r *reader) last() *weirv1.ViolationEvent { return r.events[len(r.events)-1] }
