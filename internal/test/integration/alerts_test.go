package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/internal/watch/alert"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An alertSite is a real cluster whose alerts can skip time. It is its own clock, and its webhook for warnings and worse.
type alertSite struct {
	*nodetest.Cluster
	t *testing.T
	clock.Clock
	skipped atomic.Int64

	mu    sync.Mutex
	heard []string // as "firing n2 does not answer"
}

func (s *alertSite) AlertRound() time.Duration { return 20 * time.Millisecond }

func (s *alertSite) AlertDate() int64 { return s.Now() + s.skipped.Load() }

func (s *alertSite) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var body struct {
		Status string
		Alerts []struct{ Summary string }
	}
	if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
		s.t.Error(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range body.Alerts {
		s.heard = append(s.heard, body.Status+" "+a.Summary)
	}
}

// hears returns an error unless the messages whose text has a word are the wanted ones.
func (s *alertSite) hears(word string, want ...string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	got := slices.DeleteFunc(slices.Clone(s.heard), func(m string) bool { return !strings.Contains(m, word) })
	if !slices.Equal(got, want) {
		return fmt.Errorf("the webhook heard %q, want %q", got, want)
	}
	return nil
}

func writeReceivers(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "notify.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func startAlertSite(t *testing.T, nodes int, watch bool) *alertSite {
	s := &alertSite{t: t, Clock: clock.NewSystem()}
	hook := bubble.NewServer(s)
	t.Cleanup(hook.Close)
	path := writeReceivers(t, "receivers: [{type: webhook, url: '"+hook.URL+"', secret: 0123456789abcdef, min_severity: warning}]")
	s.Cluster = nodetest.Start(t, nodes, func(c *node.Config) { c.Clock, c.Notify, c.Watch = s, path, watch })
	return s
}

// until waits for a list of a node that is judged from now on, and passes a check.
func (s *alertSite) until(n *nodetest.Node, what string, good func(*weirv1.ListAlertsResponse) bool) (r *weirv1.ListAlertsResponse) {
	s.t.Helper()
	client, now := weirv1.NewWatchClient(nodetest.Dial(s.t, n.Addresses().GRPC)), time.Unix(0, s.AlertDate())
	nodetest.Eventually(s.t, what, func() (err error) {
		r, err = client.ListAlerts(s.t.Context(), &weirv1.ListAlertsRequest{})
		if err == nil && (r.GetJudged().AsTime().Before(now) || !good(r)) {
			err = fmt.Errorf("got %.900s", fmt.Sprint(r))
		}
		return err
	})
	return r
}

// skip moves the clock, and waits for a round.
func (s *alertSite) skip(n *nodetest.Node, d time.Duration) *weirv1.ListAlertsResponse {
	s.t.Helper()
	s.skipped.Add(int64(d))
	return s.until(n, "a round", func(*weirv1.ListAlertsResponse) bool { return true })
}

func alertIs(name, state string) func(*weirv1.ListAlertsResponse) bool {
	return func(r *weirv1.ListAlertsResponse) bool {
		return slices.ContainsFunc(r.GetAlerts(), func(a *weirv1.Alert) bool { return a.GetName() == name && a.GetState() == state })
	}
}

// roles returns the leader, once it judges, and the other running nodes.
func (s *alertSite) roles() (leader *nodetest.Node, others []*nodetest.Node) {
	s.t.Helper()
	all := s.Running()
	id := s.until(all[0], "the leader judges", func(r *weirv1.ListAlertsResponse) bool {
		members, err := all[0].Members(s.t.Context())
		return err == nil && members.GetLeader() == r.GetJudge()
	}).GetJudge()
	at := slices.IndexFunc(all, func(n *nodetest.Node) bool { return n.ID() == id })
	leader = all[at]
	return leader, slices.Delete(all, at, at+1)
}

func (s *alertSite) page(n *nodetest.Node, path string, want ...string) {
	s.t.Helper()
	if err := s.shows(n, path, want...); err != nil {
		s.t.Error(err)
	}
}

// shows returns an error unless a page has all the wanted texts.
func (s *alertSite) shows(n *nodetest.Node, path string, want ...string) error {
	answer, err := http.Get("http://" + n.Addresses().HTTP + path)
	if err != nil {
		return err
	}
	defer func() { _ = answer.Body.Close() }()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return err
	}
	for _, part := range want {
		if !strings.Contains(string(text), part) {
			return fmt.Errorf("%s lacks %q: %s", path, part, text)
		}
	}
	return nil
}

func TestAlertsOfRealNodes(t *testing.T) {
	bubble.Subtest(t, "a killed node is told once, and resolved", killANode)
	bubble.Subtest(t, "a join and a drain raise nothing above info", joinAndDrain)
}

func killANode(t *testing.T) {
	const name = "WeirNodeDown"
	s := startAlertSite(t, 4, true)
	leader, others := s.roles()
	members, err := leader.Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	victim := others[0]
	for _, m := range members.GetMembers() {
		if at := slices.IndexFunc(others, func(n *nodetest.Node) bool { return n.ID() == m.GetNodeId() }); at >= 0 && m.GetRaftSuffrage() != "voter" {
			victim = others[at] // the voters keep their majority when the leader goes
		}
	}
	summary := victim.ID() + " does not respond"
	s.Kill(victim)
	s.until(leader, "it is pending", alertIs(name, alert.Pending))
	s.skip(leader, time.Minute)
	nodetest.Eventually(t, "the webhook hears", func() error { return s.hears(summary, "firing "+summary) })
	for _, n := range s.Running() {
		s.until(n, "all know that it was told", func(r *weirv1.ListAlertsResponse) bool {
			return len(r.GetReceivers()) == 1 && r.GetReceivers()[0].GetWaiting() == 0 // it has none until the judge hands them on
		})
	}
	s.page(leader, "/v1/alerts", `{"name":"WeirNodeDown","severity":"critical","state":"firing","labels":{"instance":"`+victim.ID())
	s.page(leader, "/ui/alerts", `data-test="alert-row"`, summary, "runbooks.md#weirnodedown", `data-test="receiver-row"`, "</html>")
	s.page(leader, "/ui/", `data-test="alert"`, summary)

	s.Kill(leader)
	next, _ := s.roles()
	if !alertIs(name, alert.Firing)(s.skip(next, time.Second)) {
		t.Error("the alert has ended with its leader")
	}
	s.StartAgain(victim)
	nodetest.Eventually(t, "the webhook hears", func() error { return s.hears(summary, "firing "+summary, "resolved "+summary) })
}

func joinAndDrain(t *testing.T) {
	slow.Only(t)
	s := startAlertSite(t, 3, false)
	first := s.Nodes[0]
	s.skip(first, 15*time.Second)
	s.Join("n4")
	s.WaitReady()
	s.skip(first, 15*time.Second)
	s.Leave(s.Nodes[1])
	nodetest.Eventually(t, "the table stands still", func() error {
		table, err := first.Admin.GetTable(t.Context(), &weirv1.GetTableRequest{})
		if slices.ContainsFunc(table.GetRows(), func(r *weirv1.Row) bool {
			return r.GetState() == weirv1.Row_STATE_MOVING || r.GetState() == weirv1.Row_STATE_FILLING
		}) {
			return errors.New("partitions move")
		}
		return err
	})
	s.Agree(time.Minute)
	var last *weirv1.ListAlertsResponse
	for range 24 {
		last = s.skip(first, 15*time.Second)
	}
	if err := s.hears(""); err != nil {
		t.Error(err)
	}
	if !alertIs("WeirMembersChanged", alert.Firing)(last) {
		t.Errorf("the join was not noticed: %v", last)
	}
}

func TestABadFileOfReceiversRefusesTheStart(t *testing.T) {
	bubble.Run(t, testABadFileOfReceiversRefusesTheStart)
}

func testABadFileOfReceiversRefusesTheStart(t *testing.T) {
	cfg := nodetest.Config(t, "n1")
	cfg.Notify = writeReceivers(t, "receivers:\n  - {type: pigeon}")
	n, err := node.Start(t.Context(), cfg)
	if err == nil {
		n.Kill()
	}
	if want := "--notify: " + cfg.Notify + `:2: type "pigeon" is not one of`; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestTheDashboardSilencesAnAlert(t *testing.T) { bubble.Run(t, testTheDashboardSilencesAnAlert) }

func testTheDashboardSilencesAnAlert(t *testing.T) {
	g := startGuarded(t, 1)
	admin, reader := g.logIn(g.key), g.logIn(g.newKey("rita", "reader", "*").GetKey())
	const call, form = "POST /ui/alerts/silence", "alert=WeirNodeDown&labels=instance%3Dn2&reason=%3Cb%3E"
	g.ask(call, form+"&until=2h", "Cookie", reader).is(http.StatusForbidden)
	g.ask(call, form+"&until=soon", "Cookie", admin).is(http.StatusBadRequest, "give a duration")
	g.ask(call, form+"&until=2h", "Cookie", admin).is(http.StatusSeeOther)
	g.ask("GET /ui/alerts", "", "Cookie", reader).is(http.StatusOK, "silence-row", "instance=n2", "&lt;b&gt;")
	g.ask(call, form+"&end=1", "Cookie", admin).is(http.StatusSeeOther)
	if page := g.ask("GET /ui/alerts", "", "Cookie", admin); strings.Contains(page.text, "silence-row") {
		t.Error("the silence is listed after its end")
	}
}
