package client_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A cable passes connections on to a node, unless it is cut.
type cable struct {
	addr string

	mu    sync.Mutex
	isCut bool       // guarded by mu
	conns []net.Conn // guarded by mu
}

func newCable(t *testing.T, target string) *cable {
	t.Helper()
	l, err := netstack.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &cable{addr: l.Addr().String()}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := netstack.Dial(t.Context(), "tcp", target)
			if err != nil {
				_ = near.Close()
				continue
			}
			c.add(near, far)
			wg.Go(func() { _, _ = io.Copy(near, far) }) // it ends when the cable is cut
			wg.Go(func() { _, _ = io.Copy(far, near) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		c.cut(true)
		wg.Wait()
	})
	return c
}

// add keeps connections, and closes all while the cable is cut.
func (c *cable) add(conns ...net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = append(c.conns, conns...)
	for ; c.isCut && len(c.conns) > 0; c.conns = c.conns[1:] {
		_ = c.conns[0].Close()
	}
}

func (c *cable) cut(cut bool) {
	c.mu.Lock()
	c.isCut = cut
	c.mu.Unlock()
	c.add()
}

// An outage is a node with the policies of the shared cases, and a client with FailLocal behind a cable.
type outage struct {
	*cable
	cluster      *nodetest.Cluster
	node         *nodetest.Node
	admin, local *client.Client
	held         []*client.Reservation // by steps with hold
}

func newOutage(t *testing.T) *outage {
	t.Helper()
	policies, err := os.ReadFile("../sdk/test/no-answer.yaml")
	if err != nil {
		t.Fatal(err)
	}
	cluster := nodetest.Start(t, 1)
	o := &outage{cluster: cluster, node: cluster.Nodes[0], cable: newCable(t, cluster.Nodes[0].Addresses().GRPC)}
	cluster.Apply(o.node, string(policies))
	o.admin = connect(t, o.node.Addresses().GRPC)
	o.local = connect(t, o.addr, client.WithNoAnswer(client.FailLocal), client.WithBeforeFirstVerdict(client.FailClosed))
	return o
}

func connect(t *testing.T, addr string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.New([]string{addr}, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// awaitLedger waits until the ledger has what a client has used.
func (o *outage) awaitLedger(t *testing.T, id string, want int64) {
	t.Helper()
	poll.Eventually(t, "the ledger of "+id, func() error {
		got, err := ledgerOf(o.node, "outage", id)
		if err == nil && got != want {
			err = fmt.Errorf("got %d, want %d", got, want)
		}
		return err
	})
}

func ledgerOf(n *nodetest.Node, domain, id string) (used int64, _ error) {
	c := &http.Client{Transport: &http.Transport{DialContext: netstack.Dialer(), DisableKeepAlives: true}}
	resp, err := c.Get("http://" + n.Addresses().HTTP + "/v1/ledger?domain=" + domain + "&key=" + id) //nolint:noctx // a test's own node
	if err != nil {
		return 0, err
	}
	var page struct {
		Rows []struct {
			Key  map[string]string
			Used json.Number
		}
	}
	err = errors.Join(json.NewDecoder(resp.Body).Decode(&page), resp.Body.Close())
	for _, row := range page.Rows {
		if n, _ := row.Used.Int64(); row.Key["client"] == id {
			used += n
		}
	}
	return used, err
}

// A sharedCase is one of sdk/test/no-answer.json, whose fields test_no_answer.py explains.
type sharedCase struct {
	Name, Client, Needs          string
	Record                       map[string]any
	BlockedPath                  string `json:"blocked_path"`
	Ledger                       int64
	Start, Before, During, After []sharedStep
}

type sharedStep struct {
	Tier                                 string
	APIKey                               string `json:"api_key"`
	Method, Host, Path, IP, As           string
	N, Batch                             int
	Pass                                 *int
	Tokens, Cost                         uint32
	PerHour                              uint64 `json:"per_hour"`
	Sleep                                float64
	Reset, Hold, Release, Together, Wait bool
}

func (s *sharedStep) request(id string, i int) client.Request {
	if s.PerHour > 0 {
		limit := &client.Limit{Name: "code", Key: []byte(id), Algorithm: "sliding_window", Count: s.PerHour, Period: time.Hour}
		return client.Request{Domain: "outage", Limit: limit}
	}
	numbered := strings.NewReplacer("#", strconv.Itoa(i)).Replace
	r := client.Request{Domain: "outage", Attributes: []client.Attribute{
		{"client", cmp.Or(s.As, id)}, {"path", numbered(s.Path)}, {"client_ip", numbered(s.IP)}, {"client.tier", s.Tier}, {"api_key", s.APIKey},
	}}
	if s.Method != "" {
		r.Attributes = append(r.Attributes, client.Attr("method", s.Method))
	}
	if s.Host != "" {
		r.Attributes = append(r.Attributes, client.Attr("host", s.Host))
	}
	if s.Tokens > 0 {
		r.Attributes = append(r.Attributes, client.Attr("tokens", fmt.Sprint(s.Tokens)))
	}
	return r
}

// decide checks a request, or reserves it if the step has a cost or holds its permits.
func (o *outage) decide(t *testing.T, c client.Checker, s *sharedStep, r client.Request) (client.Verdict, error) {
	if s.Wait {
		return o.local.Wait(t.Context(), r)
	}
	if s.Cost == 0 && !s.Hold {
		v, err := c.Check(t.Context(), r)
		_, failed := c.Release(t.Context(), v.Permits()...)
		return v, errors.Join(err, failed)
	}
	reserved, err := o.local.Reserve(t.Context(), r)
	if denied, ok := errors.AsType[*client.DeniedError](err); ok {
		return denied.Verdict, nil
	} else if err != nil {
		return client.Verdict{}, err
	}
	if s.Hold {
		o.held = append(o.held, reserved)
		return reserved.Verdict, nil
	}
	return reserved.Verdict, reserved.CommitCosts(t.Context(), map[string]uint32{"tokens": s.Cost})
}

// decideBatch sends copies of a request in one call, and returns how many have passed.
func (o *outage) decideBatch(t *testing.T, s *sharedStep, r client.Request, during bool) int {
	t.Helper()
	requests, all := slices.Repeat([]client.Request{r}, s.Batch), true
	var verdicts []client.Verdict
	var err error
	if s.Together {
		all, verdicts, err = o.local.CheckTogether(t.Context(), requests...)
	} else {
		verdicts, err = o.local.CheckBatch(t.Context(), requests)
	}
	if err != nil || verdicts[0].Local != during {
		t.Fatalf("%+v: got %+v, %v", s, verdicts, err)
	}
	return len(slices.DeleteFunc(verdicts, func(v client.Verdict) bool { return !all || !v.Allowed }))
}

func (o *outage) play(t *testing.T, c client.Checker, sc *sharedCase, steps []sharedStep, during bool) {
	t.Helper()
	for _, s := range steps {
		time.Sleep(time.Duration(s.Sleep * float64(time.Second)))
		if s.Reset {
			key := &weirv1.ResetRequest{Domain: "outage", Attributes: []*weirv1.Attribute{{Key: "client", Value: sc.Client}, {Key: "path", Value: s.Path}}}
			if _, err := weirv1.NewLimiterClient(o.node.Conn).Reset(t.Context(), key); err != nil {
				t.Fatal(err)
			}
		}
		if newest := len(o.held) - 1; s.Release {
			if err := o.held[newest].Cancel(t.Context()); err != nil {
				t.Fatal(err)
			}
			o.held = o.held[:newest]
		}
		passed := 0
		for i := range s.N {
			if s.Batch > 0 {
				passed += o.decideBatch(t, &s, s.request(sc.Client, i), during)
				continue
			}
			v, err := o.decide(t, c, &s, s.request(sc.Client, i))
			if _, async := c.(*client.Async); err != nil || (!async && v.Local != during) {
				t.Fatalf("%s: %+v: got %+v, %v", sc.Name, s, v, err)
			}
			if v.Allowed {
				passed++
			}
		}
		if s.Pass != nil && passed != *s.Pass {
			t.Errorf("%s: %+v: %d passed, want %d", sc.Name, s, passed, *s.Pass)
		}
	}
}

func TestSharedCasesWithoutAnAnswer(t *testing.T) {
	for _, async := range []bool{false, true} {
		bubble.Subtest(t, fmt.Sprint("async=", async), func(t *testing.T) {
			o := newOutage(t)
			var c client.Checker = o.local
			if async {
				c = newAsync(t, o.local)
			}
			cases := o.sharedCases(t, async)
			o.cut(true)
			for _, sc := range cases {
				o.play(t, o.local, sc, sc.Start, true)
			}
			o.cut(false)
			poll.Eventually(t, "the first verdict", poll.True(func() bool {
				allowed, _ := o.local.Allow(t.Context(), "outage")
				return allowed
			}))
			for _, sc := range cases {
				o.play(t, c, sc, sc.Before, false)
			}
			o.cut(true)
			for _, sc := range cases {
				o.play(t, c, sc, sc.During, true)
			}
			o.cut(false)
			poll.Eventually(t, "the late reports", func() error { return client.Recovered(c) })
			for _, sc := range cases {
				o.play(t, c, sc, sc.After, false)
			}
			for _, sc := range cases {
				if sc.Ledger > 0 {
					o.awaitLedger(t, sc.Client, sc.Ledger)
				}
			}
		})
	}
}

// sharedCases reads the cases and sets their records. An Async takes up to a second to see a reset.
func (o *outage) sharedCases(t *testing.T, async bool) (cases []*sharedCase) {
	t.Helper()
	text, err := os.ReadFile("../sdk/test/no-answer.json")
	var all []*sharedCase
	if err := errors.Join(err, json.Unmarshal(text, &all)); err != nil {
		t.Fatal(err)
	}
	for _, sc := range all {
		if !async || sc.Needs != "reset" {
			cases = append(cases, sc)
		}
		if sc.BlockedPath != "" {
			o.blockPath(t, sc.BlockedPath)
		}
		if sc.Record == nil {
			continue
		}
		if _, err := o.admin.SetClient(t.Context(), "outage", sc.Client, sc.Record); err != nil {
			t.Fatal(err)
		}
	}
	return cases
}

// blockPath sets a block list that has one path.
func (o *outage) blockPath(t *testing.T, path string) {
	t.Helper()
	o.putList(t, "closed", fmt.Sprintf(`{"attribute": "path", "action": "block", "entries": [{"value": %q}]}`, path))
}

func (o *outage) putList(t *testing.T, name, list string) {
	t.Helper()
	url := "http://" + o.node.Addresses().HTTP + "/v1/lists/outage/" + name
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, url, strings.NewReader(list))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Transport{DialContext: netstack.Dialer(), DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	if err := resp.Body.Close(); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("PUT %s: %s, %v", url, resp.Status, err)
	}
}

// newAsync returns an Async whose errors fail the test.
func newAsync(t *testing.T, c *client.Client) *client.Async {
	a := client.NewAsync(c, client.AsyncOptions{OnError: func(err error) { t.Error(err) }})
	t.Cleanup(func() { _ = a.Close() }) // it has no error
	return a
}

func TestLocalSettlementAfterItsReport(t *testing.T) {
	bubble.Run(t, testLocalSettlementAfterItsReport)
}

func testLocalSettlementAfterItsReport(t *testing.T) {
	o := newOutage(t)
	r := (&sharedStep{Path: "/tokens", Tokens: 30}).request("ann", 0)
	if _, err := o.local.Check(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	o.cut(true)
	reserved, err := o.local.Reserve(t.Context(), r)
	if err != nil || !reserved.Verdict.Local || reserved.Verdict.Remaining != 40 {
		t.Fatalf("got %+v, %v; want a local verdict with 40 remaining", reserved, err)
	}
	o.cut(false)
	o.awaitLedger(t, "ann", 60)
	if err := errors.Join(reserved.Commit(t.Context(), 12), o.local.Close()); err != nil { // Close sends the rest
		t.Fatal(err)
	}
	o.awaitLedger(t, "ann", 42)
}

// Concurrent checks share a message, whose verdicts share their descriptions.
func TestLocalRemembersConcurrentChecks(t *testing.T) {
	bubble.Run(t, testLocalRemembersConcurrentChecks)
}

func testLocalRemembersConcurrentChecks(t *testing.T) {
	o := newOutage(t)
	const callers = 40
	check := func(caller int, hits uint32) client.Verdict {
		step := sharedStep{Path: []string{"/api/#", "/sliding"}[caller%2]}
		r := step.request(strconv.Itoa(caller), int(hits))
		r.Hits = hits
		v, err := o.local.Check(t.Context(), r)
		if err != nil {
			t.Error(err)
		}
		return v
	}
	var all sync.WaitGroup
	for caller := range callers {
		all.Go(func() { check(caller, 3) })
	}
	all.Wait()
	o.cut(true)
	for caller := range callers {
		if v := check(caller, 1); !v.Local || v.Remaining != 1 {
			t.Errorf("caller %d: got %+v, want a local verdict with 1 remaining", caller, v)
		}
	}
}

// The age of a late report reaches the key's owner from any node.
func TestLateReportAtAnotherNode(t *testing.T) { bubble.Run(t, testLateReportAtAnotherNode) }

func testLateReportAtAnotherNode(t *testing.T) {
	cluster := nodetest.Start(t, 2)
	for i, n := range cluster.Nodes {
		limit := &weirv1.InlineLimit{Name: "l", Key: []byte("ann"), Algorithm: weirv1.Algorithm_ALGORITHM_TOKEN_BUCKET, Count: 10, Period: 3600}
		late := &weirv1.CheckRequest{Domain: "d", Limit: limit, Hits: 500, Age: 7200, IdempotencyKey: fmt.Sprint(i)}
		var v *weirv1.CheckResponse
		poll.Eventually(t, "the owner's answer", func() (err error) {
			if v, err = weirv1.NewLimiterClient(n.Conn).Check(t.Context(), late); v.GetDegraded() {
				return errors.New("degraded")
			}
			return err
		})
		if v.GetRemaining() != 10 {
			t.Errorf("node %d: got %v, want the hits to have drained", i, v)
		}
	}
}

func TestResetLimit(t *testing.T) { bubble.Run(t, testResetLimit) }

func testResetLimit(t *testing.T) {
	o := newOutage(t)
	r := (&sharedStep{PerHour: 1}).request("ann", 0)
	for i, want := range []bool{true, false, true} {
		if i == 2 {
			if err := o.local.ResetLimit(t.Context(), r.Domain, *r.Limit); err != nil {
				t.Fatal(err)
			}
		}
		if v, err := o.local.Check(t.Context(), r); err != nil || v.Allowed != want {
			t.Errorf("check %d: got %+v, %v; want allowed to be %v", i, v, err, want)
		}
	}
}

func TestBatchesFollowTheFailMode(t *testing.T) {
	for mode, want := range map[client.FailMode]bool{client.FailOpen: true, client.FailClosed: false} {
		bubble.Subtest(t, fmt.Sprint("allowed=", want), func(t *testing.T) {
			c := connect(t, deadAddr(t), client.WithNoAnswer(mode))
			good, bad := client.Request{Domain: "d"}, client.Request{Domain: "\xff"}
			if allowed, _, err := c.CheckTogether(t.Context(), good, good); allowed != want || err != nil {
				t.Errorf("CheckTogether = %v, %v", allowed, err)
			}
			got, err := c.CheckBatch(t.Context(), []client.Request{good, bad})
			if err != nil || got[0].Allowed != want || got[0].DegradedReason != "no_answer" || !errtest.Contains(got[1].Err, "not valid UTF-8") {
				t.Errorf("CheckBatch = %+v, %v; want a degraded verdict, and an error for the malformed request", got, err)
			}
		})
	}
}
