package incidents_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/attack/detect"
	"github.com/weir-io/weir/internal/attack/incidents"
	"github.com/weir-io/weir/internal/limiter"
	"github.com/weir-io/weir/internal/limiter/charge/chargetest"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/security/auth"
	"github.com/weir-io/weir/internal/storage/statefile"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/watch"
	"github.com/weir-io/weir/internal/watch/label"
	"github.com/weir-io/weir/internal/watch/tap"
	"github.com/weir-io/weir/policystore/state"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const id, attacker = "0123456789ab", "203.0.113.7"

// A rig is two members, their log and their detector, which names the subjects that the test gives it.
type rig struct {
	members  []*member
	leader   int
	state    state.State
	changes  []string // as "weir:detector start incident-ID"
	subjects []detect.Subject
	since    time.Time
	quiet    bool
	weak     bool // the evidence
	trouble  func()
	weights  map[string]int // by path
	events   int
	snapshot *policy.Snapshot
	log      strings.Builder
}

type member struct {
	*incidents.Tracker
	*rig
	place    int
	dir      string
	limiter  *limiter.Limiter
	batch    limiter.Batch
	handlers map[string]func(context.Context, []byte) ([]byte, error)
}

func newRig(t *testing.T) *rig { return newRigIn(t, "respond: apply,") }

func newRigIn(t *testing.T, mode string) *rig {
	doc, err := document.Parse("shop.yaml", []byte("{domain: shop, "+mode+" policies: [{name: p, key: [], limits: unlimited}]}"))
	if err != nil {
		t.Fatal(err)
	}
	snapshot, _, err := policy.Compile(nil, []*document.Document{doc}, 1, policy.Secret{})
	if err != nil {
		t.Fatal(err)
	}
	r, names := &rig{weights: map[string]int{}, snapshot: snapshot}, label.New(label.Config{})
	policies := func() *policy.Snapshot { return snapshot }
	for i := range 2 {
		m := &member{rig: r, place: i, dir: t.TempDir(), handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
		m.Tracker = incidents.New(incidents.Config{Config: watch.Config{
			NodeID: fmt.Sprint(i), Memory: 64 << 20, Members: m, Namer: names, Policies: policies, Clock: r,
			Metrics: prometheus.NewRegistry(), Logger: slog.New(slog.NewTextHandler(&r.log, nil)),
		}, Store: store{m}, Dir: statefile.Dir{Path: m.dir, Logger: slog.Default()}, Detector: func(detect.Config) incidents.Detector { return detector{r} }})
		buckets := chargetest.New(0)
		m.limiter = limiter.New(limiter.Config{
			Policies: policies, Decider: buckets, Keys: buckets, Clock: r, Observer: tap.New(1e9, names, m.Tracker),
		})
		r.members = append(r.members, m)
	}
	return r
}

func (*rig) Now() int64 { return time.Now().UnixNano() }

func (m *member) Handle(topic string, h func(context.Context, []byte) ([]byte, error)) {
	m.handlers[topic] = h
}

func (m *member) Gather(ctx context.Context, topic string, question []byte) (map[string][]byte, map[string]error) {
	answers := map[string][]byte{}
	for i, other := range m.members {
		answers[fmt.Sprint(i)], _ = other.handlers[topic](ctx, question)
	}
	return answers, nil
}

type store struct{ m *member }

func (s store) Leader() (id, addr string) { return fmt.Sprint(s.m.leader), "" }
func (s store) Leading() bool             { return s.m.leader == s.m.place }
func (s store) Term() uint64              { return uint64(s.m.leader + 1) }
func (s store) State() *state.State       { return &s.m.state }

func (store) Follow(context.Context, bucket.PolicyVersion) error { return nil }

func (s store) Apply(ctx context.Context, c state.Change) (state.Result, error) {
	r, e, verb := s.m.rig, c.Emergency, "end"
	if caller := auth.CallerOf(ctx); caller != nil {
		c.Actor = caller.Name
	}
	r.state.Emergencies = slices.DeleteFunc(r.state.Emergencies, func(was *weirv1.StoredEmergency) bool {
		return was.GetEmergency().GetName() == e.GetName()
	})
	if e.GetForNanos() > 0 {
		verb, r.state.Emergencies = "start", append(r.state.Emergencies, &weirv1.StoredEmergency{Emergency: &weirv1.Emergency{
			Name: e.GetName(), UntilNanos: r.Now() + e.GetForNanos(), Version: uint64(len(r.changes)), Domains: []string{"shop"},
		}})
	}
	r.changes = append(r.changes, c.Actor+" "+verb+" "+e.GetName())
	return state.Result{}, nil
}

type detector struct{ *rig }

func (d detector) Add(e *detect.Event) {
	d.weights[e.Path] += e.Weight
	d.events++
}
func (d detector) Quiet([]detect.Subject, time.Time) { d.quiet = true }
func (detector) Forget(detect.Subject)               {}
func (detector) Tune(map[string]float64)             {}
func (detector) Bytes() int64                        { return 0 }
func (detector) Save() []byte                        { return []byte("saved") }
func (detector) Restore([]byte) error                { return nil }

func (d detector) Step(now time.Time) []detect.Incident {
	if d.trouble != nil {
		d.trouble()
	}
	if d.subjects == nil {
		return nil
	}
	return []detect.Incident{{
		ID: id, Kind: detect.Flood, Severity: detect.Critical, Since: d.since, Until: now, Open: true, Subjects: d.subjects,
		Automatic: !d.weak,
	}}
}

func (m *member) check(domain, addr, path string, times int) {
	m.batch.Reset()
	request := limiter.Request{Domain: domain, Attributes: []policy.Attribute{{Key: "client_ip", Value: addr}, {Key: "path", Value: path}}}
	for range times {
		m.batch.Requests = append(m.batch.Requests, request)
	}
	m.limiter.Check(context.Background(), &m.batch)
}

func (r *rig) rounds(t *testing.T, n int) {
	for range n {
		r.members[1].check("shop", "198.51.100.1", "/", 1)
		for _, s := range r.subjects {
			r.members[1].check("shop", s.Value, "/", 20)
		}
		time.Sleep(detect.Round)
		r.members[r.leader].Round(t.Context())
	}
}

func (r *rig) attack(addr string) {
	if r.subjects = append(r.subjects, detect.Subject{Attribute: "client_ip", Value: addr}); r.since.IsZero() {
		r.since = time.Now()
	}
}

// want checks the states at the second member, and the changes since the last call.
func (r *rig) want(t *testing.T, states string, changes ...string) {
	t.Helper()
	got, err := r.members[1].List(t.Context(), &weirv1.ListIncidentsRequest{})
	if err != nil || len(got.GetIncidents()) != 1 {
		t.Fatalf("List = %v, %v; want one incident", got, err)
	}
	if m := got.GetIncidents()[0]; m.GetState()+" "+m.GetProposal().GetState() != states || !slices.Equal(r.changes, changes) {
		t.Fatalf("got %v after %q, want %s after %q", m, r.changes, states, changes)
	}
	r.changes = nil
}

func attacked(t *testing.T) *rig {
	r := newRig(t)
	r.rounds(t, 3)
	r.attack(attacker)
	r.rounds(t, 1)
	r.want(t, "open applied", "weir:detector start incident-"+id)
	return r
}

func TestResponseIsWidenedRenewedAndLetGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := attacked(t)
		r.attack("203.0.113.8")
		r.rounds(t, 3)
		r.want(t, "open applied", "weir:detector start incident-"+id+"-b", "weir:detector end incident-"+id)
		r.rounds(t, 357)
		r.want(t, "open applied", "weir:detector start incident-"+id, "weir:detector end incident-"+id+"-b")
		r.subjects, r.leader = nil, 1
		r.rounds(t, 7)
		r.want(t, "ended ended", "weir:detector end incident-"+id)
	})
}

func TestOnlyApplyStartsAResponse(t *testing.T) {
	for mode, want := range map[string]string{"": "open proposed", "respond: propose,": "open proposed", "respond: off,": "open "} {
		synctest.Test(t, func(t *testing.T) {
			r := newRigIn(t, mode)
			r.rounds(t, 3)
			r.attack(attacker)
			r.rounds(t, 7)
			r.want(t, want)
		})
	}
}

func TestWeakEvidenceWaitsForAnOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.weak = true
		r.rounds(t, 3)
		r.attack(attacker)
		r.rounds(t, 7)
		r.want(t, "open proposed")
		ctx := auth.WithCaller(t.Context(), &auth.Caller{Name: "op", Scope: auth.Scope{"shop"}})
		if _, err := r.members[1].Apply(ctx, &weirv1.AnswerIncidentRequest{Id: id}); err != nil {
			t.Fatal(err)
		}
		r.attack("203.0.113.8") // the response is not widened
		r.rounds(t, 7)
		r.want(t, "open applied", "op start incident-"+id)
	})
}

func TestResponsesLeaveRoomForOperators(t *testing.T) {
	for _, c := range []struct {
		prefix  string
		running int
		applied bool
	}{{"own-", 11, true}, {"own-", 12, false}, {"incident-", 8, true}, {"incident-fffffffffff", 7, true}, {"incident-fffffffffff", 8, false}} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.rounds(t, 3)
			for i := range c.running {
				r.state.Emergencies = append(r.state.Emergencies, &weirv1.StoredEmergency{Emergency: &weirv1.Emergency{
					Name: fmt.Sprint(c.prefix, i), UntilNanos: r.Now() + int64(time.Hour),
				}})
			}
			r.attack(attacker)
			r.rounds(t, 1)
			if got := slices.Contains(r.changes, "weir:detector start incident-"+id); got != c.applied {
				t.Errorf("beside %d emergencies %s*: applied = %v, want %v", c.running, c.prefix, got, c.applied)
			}
		})
	}
}

func TestAnEmergencyOfAnotherDomainIsNoResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigIn(t, "")
		r.rounds(t, 3)
		r.state.Emergencies = append(r.state.Emergencies, &weirv1.StoredEmergency{Emergency: &weirv1.Emergency{
			Name: "incident-" + id, Domains: []string{"blog"}, UntilNanos: r.Now() + int64(time.Hour),
		}})
		r.attack(attacker)
		r.rounds(t, 2)
		r.want(t, "open proposed")
	})
}

func TestOperatorsAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, in := attacked(t), &weirv1.AnswerIncidentRequest{Id: id}
		m, ctx := r.members[1], auth.WithCaller(t.Context(), &auth.Caller{Name: "op", Scope: auth.Scope{"shop"}})
		if _, err := m.Undo(auth.WithCaller(ctx, &auth.Caller{Name: "x", Scope: auth.Scope{"blog"}}), in); !errtest.Contains(err, "there is no incident") {
			t.Errorf("a caller of another domain has undone the response, or the error is wrong: %v", err)
		}
		for _, step := range []struct {
			call           func(context.Context, *weirv1.AnswerIncidentRequest) (*weirv1.AnswerIncidentResponse, error)
			states, change string
		}{{m.Undo, "open undone", "end"}, {m.Apply, "open applied", "start"}, {m.Dismiss, "false ended", "end"}} {
			if _, err := step.call(ctx, in); err != nil {
				t.Fatal(err)
			}
			r.rounds(t, 4)
			r.want(t, step.states, "op "+step.change+" incident-"+id)
		}
		r.quiet, r.leader = false, 1
		if r.rounds(t, 1); !r.quiet {
			t.Error("the next leader has not quieted the subjects")
		}
		if erased := m.Forget(nil, "client_ip", attacker); erased != 1 {
			t.Errorf("Forget = %d, want 1", erased)
		}
	})
}

func TestForgetErasesFromDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := attacked(t).members[1]
		for _, forgotten := range []string{"192.0.2.1", attacker} {
			m.Forget(nil, "client_ip", forgotten)
			file, err := os.ReadFile(filepath.Join(m.dir, "state", "incidents"))
			_, content, _ := strings.Cut(string(file), "\n")
			var s struct{ Board struct{ Incidents [][]byte } }
			if json.Unmarshal([]byte(content), &s) != nil || len(s.Board.Incidents) != 1 {
				t.Fatalf("the file is %q, %v; want one incident", file, err)
			}
			if got := strings.Contains(string(s.Board.Incidents[0]), attacker); got != (forgotten != attacker) {
				t.Errorf("after forgetting %s, the file has the attacker: %v", forgotten, got)
			}
		}
	})
}

func TestBrokenDetectorStopsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, release := attacked(t), make(chan struct{})
		defer close(release)
		for _, r.trouble = range []func(){func() { panic("broken") }, func() { <-release }} {
			r.rounds(t, 1)
			r.want(t, "open applied")
		}
		if _, err := r.members[1].Undo(t.Context(), &weirv1.AnswerIncidentRequest{Id: id, Actor: "op"}); err != nil {
			t.Fatal(err)
		}
		r.want(t, "open undone", "op end incident-"+id)
	})
}

func TestSampleIsFairAndUnbiased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for i := range 100 {
			r.members[0].check(fmt.Sprint("made-up-", i), attacker, "/none", 1)
			r.members[0].check("shop", attacker, "/busy", 500)
			r.members[0].check("made-up-0", attacker, "/calm", 10)
			time.Sleep(100 * time.Millisecond)
		}
		r.members[0].Round(t.Context())
		if w := r.weights; r.events > 12_000 || w["/calm"] != 1000 || math.Abs(float64(w["/busy"])-50_000) > 5000 {
			t.Errorf("%d events with weights %v, want about 10,000 for 50,000 busy and 1,000 calm checks", r.events, w)
		}
	})
}

func TestSamplingAllocatesNothing(t *testing.T) {
	r := newRig(t)
	m := r.members[0]
	m.batch.Requests = []limiter.Request{{Domain: "shop", Attributes: []policy.Attribute{
		{Key: "client_ip", Value: attacker}, {Key: "user", Value: "ann"}, {Key: "user_agent", Value: "Googlebot/2.1"},
	}}}
	m.limiter.Check(t.Context(), &m.batch)
	watcher := allocations{m.Tracker, new(-1.0)}
	tap.New(1e9, label.New(label.Config{}), watcher).Observe(&m.batch, limiter.Call{Policies: r.snapshot})
	if *watcher.each != 0 {
		t.Errorf("%v allocations for each check, want 0", *watcher.each)
	}
}

// allocations is a watcher that measures another one.
type allocations struct {
	tap.Watcher
	each *float64
}

func (a allocations) Watch(v *tap.View) {
	*a.each = testing.AllocsPerRun(200, func() { a.Watcher.Watch(v) })
}

func TestDomainWithoutRoomIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for range 3 {
			for i := range 9 {
				r.members[0].check(fmt.Sprint("made-up-", i), attacker, "/", 1)
			}
			r.rounds(t, 1)
		}
		if log := r.log.String(); strings.Count(log, "not evaluated") != 1 || !strings.Contains(log, "domain=made-up-8") {
			t.Errorf("the log is %q, want one warning of the ninth domain", log)
		}
	})
}
