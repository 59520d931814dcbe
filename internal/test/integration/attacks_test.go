package integration

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/incidentstest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	attacker  = "203.0.113.7"
	usualRate = 6 // checks a second
)

// A site is three nodes that get the checks of 250 ordinary clients, and at times those of an attacker.
type attackedSite struct {
	*nodetest.Cluster
	t      *testing.T
	clock  *incidentstest.Clock
	random *rand.Rand

	customer int // checks a second of one identified client

	others, othersDenied int
}

// rounds lets rounds pass with an attack of so many checks a second, and returns how many of those were denied.
func (s *attackedSite) rounds(n, attack int) (denied int) {
	s.clock.Rounds(s.t.Context(), n, func() {
		for _, n := range s.Running() {
			batch := &weirv1.CheckBatchRequest{}
			for i := range (usualRate + attack) / len(s.Running()) {
				addr, path := attacker, "/search"
				if i < usualRate/len(s.Running()) {
					addr = fmt.Sprintf("198.51.%d.9", s.random.IntN(250))
					path = []string{"/", "/search", "/cart", "/offers"}[s.random.IntN(4)]
				}
				batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{
					{Key: "client_ip", Value: addr}, {Key: "path", Value: path},
				}})
			}
			for range s.customer / len(s.Running()) {
				batch.Requests = append(batch.Requests, &weirv1.CheckRequest{Domain: "shop", Attributes: []*weirv1.Attribute{
					{Key: "client_ip", Value: "192.0.2.1"}, {Key: "path", Value: "/search"}, {Key: "user", Value: "acme"},
				}})
			}
			denied += s.check(n, batch)
		}
	})
	s.Agree(10 * time.Second)
	return denied
}

func (s *attackedSite) check(n *nodetest.Node, batch *weirv1.CheckBatchRequest) (attackDenied int) {
	got, err := n.Limiter.CheckBatch(s.t.Context(), batch)
	if err != nil {
		s.t.Fatal(err)
	}
	for i, verdict := range got.GetResponses() {
		other := batch.GetRequests()[i].GetAttributes()[0].GetValue() != attacker
		if other {
			s.others++
		}
		switch {
		case verdict.GetAllowed():
		case other:
			s.othersDenied++
		default:
			attackDenied++
		}
	}
	return attackDenied
}

// wantMetrics checks that exactly one node has each line.
func (s *attackedSite) wantMetrics(lines ...string) {
	s.t.Helper()
	var all string
	for _, n := range s.Running() {
		_, text := send(s.t, n, "GET /metrics", "", "")
		all += text
	}
	for _, line := range lines {
		if got := strings.Count(all, "\n"+line+"\n"); got != 1 {
			s.t.Errorf("%d nodes have the metric %s, want one", got, line)
		}
	}
}

// await reads a stream until its incident and the response have some states.
func await(t *testing.T, stream weirv1.Security_StreamIncidentsClient, states string) *weirv1.Incident {
	t.Helper()
	for last := (*weirv1.Incident)(nil); ; {
		m, err := stream.Recv()
		if err != nil {
			t.Fatalf("the stream has ended with %v after %v, want %s", err, last, states)
		}
		if last = m; m.GetState()+" "+m.GetProposal().GetState() == states {
			return m
		}
	}
}

func TestAttackIsFoundAnsweredAndLetGo(t *testing.T) {
	bubble.Run(t, testAttackIsFoundAnsweredAndLetGo)
}

func testAttackIsFoundAnsweredAndLetGo(t *testing.T) {
	s := &attackedSite{t: t, clock: incidentstest.NewClock(), random: rand.New(rand.NewPCG(1, 2))}
	s.Cluster = nodetest.Start(t, 3, func(c *node.Config) { c.Clock = s.clock })
	s.Apply(s.Running()[0], "{domain: shop, respond: apply, policies: [{name: pace, key: [client_ip], limits: [{algorithm: fixed_window, rate: 10000/1m}]}]}")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	security := weirv1.NewSecurityClient(s.Running()[2].Conn)
	stream, err := security.StreamIncidents(ctx, &weirv1.StreamIncidentsRequest{})
	if err == nil {
		_, err = stream.Header()
	}
	if err != nil {
		t.Fatal(err)
	}

	const attack = 20 * usualRate
	s.rounds(6, 0)
	s.rounds(3, attack)
	m := await(t, stream, "open applied")
	named := slices.ContainsFunc(m.GetSubjects(), func(s *weirv1.IncidentSubject) bool { return s.GetValue() == attacker })
	if m.GetKind() != "flood" || !named || m.GetProposal().GetOthersHit() != 0 || len(m.GetEvidence()) == 0 {
		t.Errorf("got %v, want a flood of %s with evidence, and a response that hits nobody else", m, attacker)
	}
	if denied := s.rounds(1, attack); denied < 10*attack-20 { // the limit admits 10 in each of two minutes
		t.Errorf("%d of %d checks of the attack were denied", denied, 10*attack)
	}
	s.wantMetrics(`weir_incidents_open{severity="` + m.GetSeverity() + `"} 1`)

	s.rounds(8, 0)
	await(t, stream, "ended ended")
	if denied := s.rounds(1, len(s.Running())); denied != 0 {
		t.Errorf("%d checks of the address were denied after its attack", denied)
	}
	if s.othersDenied*1000 >= s.others {
		t.Errorf("%d of %d checks of others were denied, want fewer than 0.1 %%", s.othersDenied, s.others)
	}
	if list, err := security.ListIncidents(ctx, &weirv1.ListIncidentsRequest{}); len(list.GetIncidents()) != 1 {
		t.Errorf("ListIncidents = %v, %v; want one incident", list, err)
	}
	s.wantMetrics(`weir_incidents_total{kind="flood"} 1`, `weir_responses_total{action="limit",mode="apply"} 1`)
	nodetest.Eventually(t, "the audit log has the start and the end", func() error {
		_, text := send(t, s.Running()[1], "GET /v1/audit?actor=weir:detector", "", "")
		if !strings.Contains(text, "emergency.start") || !strings.Contains(text, "emergency.end") || !strings.Contains(text, m.GetId()) {
			return errors.New(text)
		}
		return nil
	})
}

var detectRestarts = flag.Int("detect-restarts", 0, "how many nodes TestDetectionOutlastsRestarts first restarts in turn")

func TestDetectionOutlastsRestarts(t *testing.T) { bubble.Run(t, testDetectionOutlastsRestarts) }

func testDetectionOutlastsRestarts(t *testing.T) {
	s := &attackedSite{t: t, clock: incidentstest.NewClock(), random: rand.New(rand.NewPCG(1, 2)), customer: 30}
	s.Cluster = nodetest.Start(t, 3, func(c *node.Config) { c.Clock = s.clock })
	const shop = "domain: shop\nrespond: apply\npolicies: [{name: all, key: [], limits: unlimited}]\n"
	s.Apply(s.Running()[0], shop)
	want := func(when string, rules ...string) {
		t.Helper()
		list, err := weirv1.NewSecurityClient(s.Running()[0].Conn).ListIncidents(t.Context(), &weirv1.ListIncidentsRequest{})
		var got []string
		for _, m := range list.GetIncidents() {
			got = append(got, m.GetRule()+" "+m.GetProposal().GetState())
		}
		if err != nil || !slices.Equal(got, rules) || s.othersDenied > 0 {
			t.Fatalf("%s: got %v, %v and %d ordinary checks denied; want %q and none", when, list, err, s.othersDenied, rules)
		}
	}
	s.rounds(8, 0)
	for _, n := range s.Running()[:*detectRestarts] {
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.Kill(n)
		s.Restart(n)
		s.WaitReady()
		s.rounds(3, 0)
	}
	want("before any flood")
	s.rounds(3, 180)
	want("after 30 s of a flood", "flood applied")
	s.Apply(s.Running()[0], shop+"detect: {flood: off}")
	s.rounds(1, 0)
	want("with its rule off", "flood ended")

	old := s.Running()
	stopAll(t, s.Cluster)
	for _, n := range old {
		s.StartAgain(n)
	}
	s.WaitReady()
	want("after a stop of all nodes", "flood ended")
	s.Apply(s.Running()[0], shop)
	s.rounds(3, 180) // without the baselines, this would be learned as the usual traffic
	want("after 30 s of another flood", "flood applied", "flood ended")
}
