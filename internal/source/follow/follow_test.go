package follow

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/policystore"
	"github.com/weir-io/weir/policystore/state"
	"github.com/weir-io/weir/ring"
)

// A world is followers with real files on the log's real state machine. The test runs their rounds.
type world struct {
	t      *testing.T
	st     *state.State
	nodes  []*member
	refuse error // of ApplyFiles
	tries  int   // calls of ApplyFiles

	polls   int // calls of Gather
	started int // stateless nodes so far

	answerTime time.Duration // a question with less time than this is answered by no member
}

type member struct {
	*Follower
	addr string // for peers; "" = one of its own
	dir  string
	log  bytes.Buffer
	away error // what a question to it ends in
	// dead is set if its lease has ended, and it responds to no ping.
	dead bool
}

// newWorld returns n nodes that follow the domain shop at rate 1, which is in force.
func newWorld(t *testing.T, n int) *world {
	w := &world{t: t, st: state.New()}
	w.st.Identity.Cluster = "c1"
	for i := range n {
		w.nodes = append(w.nodes, &member{dir: t.TempDir()})
		w.start(i, true)
		w.write(i, "shop.yaml", doc("shop", 1))
	}
	w.want(1, "shop=1")
	return w
}

func doc(domain string, rate int) string {
	return fmt.Sprintf("domain: %s\npolicies:\n  - {name: all, key: [], limits: [{algorithm: token_bucket, rate: %d/s}]}\n",
		domain, rate)
}

func (w *world) start(i int, follow bool) {
	m := w.nodes[i]
	m.Follower = New(Config{
		NodeID: fmt.Sprint("n", i), Path: m.dir, Follow: follow, Store: w, Members: w,
		Logger: slog.New(slog.NewTextHandler(&m.log, nil)),
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) write(i int, name, text string) {
	path := filepath.Join(w.nodes[i].dir, name)
	w.must(os.MkdirAll(filepath.Dir(path), 0o700))
	w.must(os.WriteFile(path, []byte(text), 0o600))
}

func (w *world) remove(i int, name string) { w.must(os.RemoveAll(filepath.Join(w.nodes[i].dir, name))) }

func (w *world) link(i int, name, target string) {
	path := filepath.Join(w.nodes[i].dir, name)
	if err := os.Symlink(target, path+".tmp"); err != nil {
		w.t.Skipf("this system makes no links: %v", err)
	}
	w.must(os.Rename(path+".tmp", path))
}

func (w *world) State() *state.State { return w.st }

func (w *world) Table() *ring.Table {
	t := &ring.Table{}
	for i, m := range w.nodes {
		listed := ring.Member{ID: m.cfg.NodeID, Boot: ring.Boot(i), PeerAddr: cmp.Or(m.addr, m.cfg.NodeID), State: ring.Up}
		if m.dead {
			listed.State = ring.Silent
		}
		t.Members = append(t.Members, listed)
	}
	return t
}

func (w *world) Hears(id string) bool {
	return slices.ContainsFunc(w.nodes, func(m *member) bool { return m.cfg.NodeID == id && !m.dead })
}

func (w *world) ApplyFiles(_ context.Context, path string, c policystore.Change) (policystore.Result, error) {
	if w.tries++; w.refuse != nil {
		return policystore.Result{}, w.refuse
	}
	c.Actor = "files:" + filepath.Base(path)
	return w.apply(c)
}

func (w *world) apply(c policystore.Change) (res policystore.Result, _ error) {
	c.Documents = slices.Clone(c.Documents)
	for i, in := range c.Documents {
		d, err := document.Parse(in.File, []byte(in.Text))
		w.must(err)
		if c.Documents[i].Domain = d.Domain; len(d.Policies) == 0 {
			c.Documents[i].Text = ""
		}
	}
	entry, err := c.Entry()
	w.must(err)
	w.st, res = w.st.Apply(state.Position{Index: w.st.Index + 1}, entry)
	return res, res.Err()
}

func (w *world) byHand(text string) {
	_, err := w.apply(policystore.Change{Origin: policystore.Origin{Actor: "ann"}, Documents: []state.Document{{Text: text}}})
	w.must(err)
}

func (w *world) Gather(ctx context.Context, _ string, question []byte) (map[string][]byte, map[string]error) {
	w.polls++
	answers, failed := map[string][]byte{}, map[string]error{}
	for _, m := range w.nodes {
		if m.away != nil {
			failed[m.cfg.NodeID] = m.away
			continue
		}
		if end, _ := ctx.Deadline(); w.answerTime > 0 && time.Until(end) < w.answerTime {
			failed[m.cfg.NodeID] = context.DeadlineExceeded
			continue
		}
		a, err := m.Answer(ctx, question)
		w.must(err)
		answers[m.cfg.NodeID] = a
	}
	return answers, failed
}

var (
	errAway    = errors.New("it does not answer pings")
	errInvalid = fmt.Errorf("a member is too old: %w", policystore.ErrInvalid)
)

func (w *world) rounds(n int) {
	for range n {
		for _, m := range w.nodes {
			switch {
			case m.away != nil:
			case m.cfg.Follow:
				m.follow(w.t.Context())
			default:
				m.compare(w.t.Context())
			}
		}
	}
}

// rates returns the domains of the log with their rates: "api=2 shop=1".
func (w *world) rates() string {
	docs, err := w.st.Documents()
	w.must(err)
	var all []string
	for _, d := range docs {
		_, rate, _ := strings.Cut(d.Text, "rate: ")
		rate, _, _ = strings.Cut(rate, "/")
		all = append(all, d.Domain+"="+rate)
	}
	return strings.Join(all, " ")
}

// want runs more rounds than any wait lasts, and checks the log.
func (w *world) want(version int, rates string) {
	w.t.Helper()
	w.rounds(2*emptyRounds + patienceRounds)
	if got := w.rates(); int(w.st.Version) != version || got != rates {
		w.t.Fatalf("the log has %q at version %d, want %q at %d", got, w.st.Version, rates, version)
	}
}

func (w *world) logged(i int, text string, times int) {
	w.t.Helper()
	if log := w.nodes[i].log.String(); strings.Count(log, text) != times {
		w.t.Errorf("node %d has not logged %q %d times:\n%s", i, text, times, log)
	}
}

func (w *world) metrics(i int, invalid, differ, errs int) {
	w.t.Helper()
	registry := prometheus.NewPedanticRegistry()
	w.must(registry.Register(w.nodes[i]))
	families, err := registry.Gather()
	w.must(err)
	got := map[string]int{}
	for _, f := range families {
		m := f.GetMetric()[0]
		got[strings.TrimPrefix(f.GetName(), "weir_policy_files_")] = int(m.GetGauge().GetValue() + m.GetCounter().GetValue())
	}
	if want := map[string]int{"invalid": invalid, "differ": differ, "errors_total": errs}; !maps.Equal(got, want) {
		w.t.Errorf("node %d has the metrics %v, want %v", i, got, want)
	}
}

func TestMostNodesDecideAndARevertIsApplied(t *testing.T) {
	w := newWorld(t, 3)
	w.write(0, "shop.yaml", doc("shop", 2))
	w.want(1, "shop=1")
	w.logged(0, "are not active", 1)
	w.metrics(0, 0, 1, 0)

	w.write(1, "shop.yaml", doc("shop", 2))
	w.want(2, "shop=2")
	w.metrics(0, 0, 0, 0)
	w.metrics(2, 0, 1, 0)
	w.logged(2, "domains=shop", 1)

	w.write(0, "shop.yaml", doc("shop", 1)) // with node 2, which never had the change
	w.want(3, "shop=1")
}

func TestOldFilesDoNotComeBack(t *testing.T) {
	for name, event := range map[string]func(*world){
		"the others are silent":     func(w *world) { w.nodes[0].away, w.nodes[1].away = errAway, errAway },
		"the others leave":          func(w *world) { w.nodes = w.nodes[2:] },
		"the others stop to follow": func(w *world) { w.start(0, false); w.start(1, false) },
		"the others are invalid":    func(w *world) { w.write(0, "x.yaml", "?"); w.write(1, "x.yaml", "?") },
		"all restart":               func(w *world) { w.start(2, true); w.start(1, true); w.start(0, true) },
		"it restarts alone":         func(w *world) { w.nodes[0].away, w.nodes[1].away = errAway, errAway; w.start(2, true) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			w.write(0, "shop.yaml", doc("shop", 2))
			w.write(1, "shop.yaml", doc("shop", 2))
			w.want(2, "shop=2")
			event(w)
			w.want(2, "shop=2")
		})
	}
}

func TestRatesOnlyRiseWhileFilesArriveInAnyOrder(t *testing.T) {
	const last = 5
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t, 3+int(seed%3))
		at, was := slices.Repeat([]int{1}, len(w.nodes)), w.rates()
		for slices.Min(at) < last {
			switch i := r.IntN(len(at)); r.IntN(5) {
			case 0:
				w.start(i, true)
			case 1:
				w.nodes[i].away = errAway
			case 2:
				w.nodes[i].away = nil
			default:
				at[i] = min(at[i]+1, last)
				w.write(i, "shop.yaml", doc("shop", at[i]))
			}
			w.rounds(r.IntN(5))
			if w.rates() < was {
				t.Fatalf("seed %d: the log went from %s back to %s", seed, was, w.rates())
			}
			was = w.rates()
		}
		for _, m := range w.nodes {
			m.away = nil
		}
		if w.rounds(5); w.rates() != fmt.Sprint("shop=", last) {
			t.Errorf("seed %d: the log ends with %s", seed, w.rates())
		}
	}
}

func TestMembersThatDoNotFollowHaveNoSay(t *testing.T) {
	w := newWorld(t, 3)
	w.start(1, false)
	w.nodes[2].away = status.Error(codes.Unimplemented, "unknown topic")
	w.write(0, "shop.yaml", doc("shop", 2))
	w.want(2, "shop=2")
	if err := w.nodes[1].Check(t.Context(), []string{"api", "shop"}); !strings.Contains(fmt.Sprint(err), "domain shop follows") {
		t.Errorf("Check at a node without the flag = %v, want a refusal of shop", err)
	}
	w.nodes[1].away, w.nodes[2].away = errAway, errAway
	w.write(0, "shop.yaml", doc("shop", 3))
	w.want(3, "shop=3")

	w.start(0, false)
	if err := w.nodes[0].Check(t.Context(), []string{"shop"}); err != nil {
		t.Errorf("Check after following has stopped = %v", err)
	}
}

func TestSlowMembersStillRefuseAChangeByHand(t *testing.T) {
	w := newWorld(t, 2)
	w.start(0, false)
	w.answerTime = time.Second
	if err := w.nodes[0].Check(t.Context(), []string{"shop"}); !errtest.Contains(err, "follows the files") {
		t.Errorf("Check lets a followed domain change while its node takes a second to answer, or the error is wrong: %v", err)
	}
}

func TestBadFilesKeepThePolicies(t *testing.T) {
	for says, spoil := range map[string]func(*world){
		"api.yaml:2":         func(w *world) { w.write(0, "api.yaml", "domain: api\npolicies: 7\n") },
		"document is empty":  func(w *world) { w.write(0, "api.yaml", "") },
		"put both into one":  func(w *world) { w.write(0, "copy.yaml", doc("shop", 3)) },
		"holds no .yaml":     func(w *world) { w.remove(0, "shop.yaml") },
		"files are invalid":  func(w *world) { w.remove(0, "") },
		"git is writing":     func(w *world) { w.write(0, ".git/index.lock", "") },
		"more than 64 MiB":   func(w *world) { w.must(os.Truncate(filepath.Join(w.nodes[0].dir, "shop.yaml"), 65<<20)) },
		"not a regular file": func(w *world) { w.link(0, "null.yaml", os.DevNull) },
	} {
		t.Run(says, func(t *testing.T) {
			w := newWorld(t, 1)
			w.write(0, "shop.yaml", doc("shop", 2))
			spoil(w)
			w.want(1, "shop=1")
			w.logged(0, "level=ERROR", 1)
			w.logged(0, says, 1)
			w.metrics(0, 1, 0, 1)

			w.remove(0, "")
			w.write(0, "shop.yaml", doc("shop", 2))
			w.want(2, "shop=2")
			w.metrics(0, 0, 0, 1)
		})
	}
}

func TestFilesThatChangeInTurnAreOneVersion(t *testing.T) {
	w := newWorld(t, 1)
	for _, step := range [][2]string{
		{"shop.yaml", ""}, {"shop.yaml", doc("shop", 7)}, {"shop.yaml", doc("shop", 2)}, {"api.yaml", doc("api", 2)},
	} {
		w.write(0, step[0], step[1])
		w.rounds(settleRounds)
	}
	w.want(2, "api=2 shop=2")
	w.logged(0, "level=ERROR", 0)
}

func TestAConfigMapIsFollowed(t *testing.T) {
	w := newWorld(t, 1)
	w.write(0, "..2026_1/shop.yaml", doc("shop", 1))
	w.link(0, "..data", "..2026_1")
	w.link(0, "shop.yaml", "..data/shop.yaml")
	w.want(1, "shop=1")

	w.write(0, "..2026_2/shop.yaml", doc("shop", 2))
	w.write(0, "..2026_2/api.yaml", doc("api", 2))
	w.want(1, "shop=1")
	w.link(0, "..data", "..2026_2")
	w.rounds(1)
	w.link(0, "api.yaml", "..data/api.yaml")
	w.remove(0, "..2026_1")
	w.want(2, "api=2 shop=2")
}

func TestOnlyDomainsOfTheFilesAreEmptied(t *testing.T) {
	w := newWorld(t, 1)
	w.byHand(doc("own", 5))
	w.byHand(doc("adopted", 5))
	w.write(0, "adopted.yaml", doc("adopted", 5))
	w.write(0, "api.yaml", doc("api", 2))
	w.want(4, "adopted=5 api=2 own=5 shop=1")

	w.remove(0, "api.yaml")
	w.rounds(emptyRounds)
	w.write(0, "renamed.yaml", doc("api", 2))
	w.want(4, "adopted=5 api=2 own=5 shop=1")

	w.remove(0, "adopted.yaml")
	w.want(5, "api=2 own=5 shop=1")
	w.remove(0, "renamed.yaml")
	w.start(0, true)
	w.want(6, "own=5 shop=1")
	w.logged(0, "requests are not limited", 2)
	if err := w.nodes[0].Check(t.Context(), []string{"own", "api", "adopted"}); err != nil {
		t.Errorf("Check of domains that are not in the files = %v", err)
	}

	w.write(0, "shop.yaml", "domain: shop\npolicies: []\n")
	w.want(7, "own=5")
}

func TestAChangeByHandIsUndone(t *testing.T) {
	w := newWorld(t, 3)
	w.byHand(doc("shop", 9))
	w.want(3, "shop=1")
}

func TestRefusedFilesAreTriedAgain(t *testing.T) {
	w := newWorld(t, 1)
	w.refuse, w.tries = fmt.Errorf("%w: there is no list drop", policystore.ErrInvalid), 0
	w.write(0, "shop.yaml", doc("shop", 2))
	w.want(1, "shop=1")
	w.logged(0, "there is no list drop", 1)
	w.metrics(0, 1, 0, 1)
	if w.tries > 8 {
		t.Errorf("the change was tried %d times, want a back-off", w.tries)
	}
	w.refuse = nil
	w.want(2, "shop=2")
	w.metrics(0, 0, 0, 1)
}

func TestWithoutTheFlagANodeOnlyWarns(t *testing.T) {
	w := newWorld(t, 1)
	w.start(0, false)
	w.byHand(doc("own", 5))
	w.write(0, "shop.yaml", "# a comment\n"+doc("shop", 1))
	w.want(2, "own=5 shop=1")
	w.logged(0, "level=WARN", 0)

	w.byHand(doc("shop", 2))
	w.write(0, "api.yaml", doc("api", 2))
	w.want(3, "own=5 shop=2")
	w.byHand(doc("own", 6))
	w.want(4, "own=6 shop=2")
	w.logged(0, `domains="api, shop"`, 1)
}

func TestSeedFilesAreATroubleOnlyIfTheyWereNeverInForce(t *testing.T) {
	w := newWorld(t, 1)
	log, troubles := condition.Attach(slog.New(slog.DiscardHandler))
	w.nodes[0].Follower = New(Config{NodeID: "n0", Path: w.nodes[0].dir, Store: w, Members: w, Logger: log})
	expect := func(after string, want int) {
		t.Helper()
		w.rounds(5)
		if got := troubles.All(); len(got) != want {
			t.Errorf("after %s, the troubles are %v, want %d", after, got, want)
		}
	}
	w.byHand(doc("shop", 2))
	expect("a change that replaces the seed", 0)
	w.write(0, "shop.yaml", doc("shop", 3))
	expect("an edit of the file", 1)
	w.byHand(doc("shop", 3))
	w.byHand(doc("shop", 4))
	expect("the file was applied and replaced", 0)
}

func TestOtherFilesHoldUpNoChange(t *testing.T) {
	w := newWorld(t, 1)
	w.write(0, ".gitlab-ci.yml", "check:\n  script: [weir policy validate .]\n")
	w.write(0, "api.yaml", doc("api", 2))
	w.want(2, "api=2 shop=1")
	w.logged(0, ".gitlab-ci.yml", 1)
	w.write(0, "shop.yaml", "message: Not Found\n")
	w.start(0, true)
	w.want(2, "api=2 shop=1")
	w.logged(0, "had the policies of shop", 1)
	w.remove(0, "shop.yaml")
	w.want(3, "api=2")
}
