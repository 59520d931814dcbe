package integration

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/client"
	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const meteredShop = `domain: shop
clients: {attribute: api_key}
policies:
  - name: quota
    key: [api_key]
    meter: true
    limits: [{name: tokens, algorithm: token_bucket, rate: 1000/366d}]
`

func TestSettlementsAndTheLedger(t *testing.T) { bubble.Run(t, testSettlementsAndTheLedger) }

func testSettlementsAndTheLedger(t *testing.T) {
	c, ctx := nodetest.Start(t, 2, func(c *node.Config) { c.Watch = false }), t.Context()
	c.Apply(c.Nodes[0], meteredShop)
	site, watch := policySite{T: t, cluster: c}, weirv1.NewWatchClient(c.Nodes[1].Conn)
	key := func(i int) *weirv1.CheckRequest { return apitest.Request("shop", "api_key", fmt.Sprint("sk-", i)) }

	reserve := key(0)
	reserve.Reserve, reserve.Hits = true, 300
	for _, step := range []struct{ cost, left uint32 }{{100, 900}, {100, 800}, {300, 500}, {350, 150}} {
		v, err := c.Nodes[0].Limiter.Check(ctx, reserve)
		if err != nil {
			t.Fatal(err)
		}
		for i, cost := range []uint32{step.cost, step.cost, 0, 999} { // only the first counts
			r, err := c.Nodes[i%2].Limiter.Settle(ctx, &weirv1.SettleRequest{Reservation: v.GetReservation(), Hits: cost})
			if err != nil || r.GetLimits()[0].GetRemaining() != uint64(step.left) || r.GetLimits()[0].GetLimitName() != "tokens" {
				t.Fatalf("settlement %d of %+v: got %v, %v", i, step, r, err)
			}
		}
	}
	const head = `{"domain":"shop","attributes":{"api_key":"sk-0"},"idempotency_key":"order-1",`
	for range 2 {
		site.visit("/v1/check", head+`"report":true,"hits":50}`, http.StatusOK, `"remaining":100`)
	}
	for range 2 {
		site.visit("/v1/check", head+`"refund":true,"hits":20}`, http.StatusOK, `"remaining":120`)
	}
	site.visit("/v1/check", head+`"hits":1}`, http.StatusBadRequest, "only a report or a refund")
	for _, n := range slices.Concat(c.Nodes, c.Nodes) { // these denials are hot
		allowedOf(t, n.Limiter, 25, func(int) *weirv1.CheckRequest { return reserve })
	}
	site.visit("/v1/ledger?domain=shop&key=sk-0&format=csv", "", http.StatusOK, ",quota,tokens,api_key=#", ",880,hits,100,", "!sk-0")

	allowedOf(t, c.Nodes[0].Limiter, 3000, key)
	seen := map[string]int{}
	for in := (&weirv1.GetLedgerRequest{Domain: "shop", Limit: 70}); ; {
		page, err := watch.GetLedger(ctx, in)
		if err != nil || len(page.GetRows()) > 70 {
			t.Fatalf("got %d rows, %v", len(page.GetRows()), err)
		}
		for _, row := range page.GetRows() {
			seen[row.GetKey()["api_key"]]++
		}
		if in.Cursor = page.GetNextCursor(); in.Cursor == "" {
			break
		}
	}
	if most := slices.Max(slices.Collect(maps.Values(seen))); len(seen) != 3000 || most != 1 {
		t.Errorf("the pages have %d keys, and one %d times; want each of 3000 once", len(seen), most)
	}

	site.visit("/v1/keys/forget", `{"attribute":"api_key","value":"sk-0"}`, http.StatusOK, `"erased":1`)
	site.visit("/v1/ledger?domain=shop&format=csv&limit=900", "", http.StatusOK, ",quota,tokens,,,881,hits,100,")
	site.visit("/v1/ledger?domain=shop&period=1999-01", "", http.StatusOK, `"rows":[]`)
	for _, query := range []string{"period=january", "period=2027-02..2027-01", "period=2027-01-31&by=month", "by=week", "cursor=-1-", "format=xml"} {
		site.visit("/v1/ledger?domain=shop&"+query, "", http.StatusBadRequest)
	}
}

const accounts = `domain: shop
policies:
  - {name: plan, key: [client], meter: true, limits: [{algorithm: fixed_window, rate: 100/366d, cost: {attribute: %s}}]}
  - {name: seats, group: seats, key: [user], meter: true, limits: [{algorithm: fixed_window, rate: 100/366d}]}
`

func TestFindingAndPurgingCustomers(t *testing.T) { bubble.Run(t, testFindingAndPurgingCustomers) }

func testFindingAndPurgingCustomers(t *testing.T) {
	c, ctx := nodetest.Start(t, 2), t.Context()
	site, watch := policySite{T: t, cluster: c}, weirv1.NewWatchClient(c.Nodes[1].Conn)
	for _, unit := range []string{"tokens", "cents"} {
		c.Apply(c.Nodes[0], fmt.Sprintf(accounts, unit))
		for _, key := range [][]string{{"client", "acme"}, {"client", "gold"}, {"client", "k1"}, {"client", "k2"}, {"client", "bob"}, {"user", "bob"}} {
			allowedOf(t, c.Nodes[0].Limiter, 1, func(int) *weirv1.CheckRequest {
				return apitest.Request("shop", append(key, "tokens", "7", "cents", "2")...)
			})
		}
	}
	var changes []*weirv1.RecordChange
	for _, record := range []string{`"k1","tier":"gold","labels":{"account":"big"}`, `"k2","labels":{"account":"big","was":"acme"}`} {
		changes = append(changes, &weirv1.RecordChange{What: &weirv1.RecordChange_Client{Client: []byte(`{"domain":"shop","id":` + record + "}")}})
	}
	if _, err := weirv1.NewAdminClient(c.Nodes[0].Conn).ChangeRecords(ctx, &weirv1.ChangeRecordsRequest{Changes: changes}); err != nil {
		t.Fatal(err)
	}
	finds := func(value, want string) {
		t.Helper()
		poll.Eventually(t, "the rows of "+value, func() error {
			page, err := watch.GetLedger(ctx, &weirv1.GetLedgerRequest{Domain: "shop", Key: value})
			var rows []string
			for _, r := range page.GetRows() {
				rows = append(rows, fmt.Sprint(r.GetKey()["client"], r.GetKey()["user"], ":", r.GetUsed(), r.GetUnit(), r.GetMark()))
			}
			if slices.Sort(rows); err != nil || strings.Join(rows, " ") != want {
				return errors.Join(err, fmt.Errorf("got %q, want %s", rows, want))
			}
			return nil
		})
	}
	finds("big", "k1:2cents k1:7tokens k2:2cents k2:7tokens")
	finds("acme", "acme:2cents acme:7tokens")
	finds("was=acme", "k2:2cents k2:7tokens")
	finds("gold", "gold:2cents gold:7tokens")
	finds("tier=gold", "k1:2cents k1:7tokens")
	finds("user=bob", "bob:2hits")
	site.visit("/v1/ledger?domain=shop&key=bob", "", http.StatusBadRequest, "client=VALUE or user=VALUE")

	c.Apply(c.Nodes[0], strings.Replace(fmt.Sprintf(accounts, "tokens"), "name: plan", "name: renamed, id: plan", 1))
	allowedOf(t, c.Nodes[0].Limiter, 1, func(int) *weirv1.CheckRequest { return apitest.Request("shop", "client", "acme", "tokens", "50") })
	purge := &weirv1.PurgeLedgerRequest{Domain: "shop", Policy: "plan", Key: "acme", UsedAtMost: new(int64(20))}
	if r, err := watch.PurgeLedger(ctx, purge); err != nil || r.GetKeys() != 0 {
		t.Errorf("a key that has used more under a later name: got %v, %v", r, err)
	}
	purge = &weirv1.PurgeLedgerRequest{Domain: "shop", Policy: "plan", WithoutRecord: true}
	for _, step := range []struct {
		dry  bool
		keys uint64
	}{{true, 3}, {false, 3}, {false, 0}} {
		purge.DryRun = step.dry
		if r, err := watch.PurgeLedger(ctx, purge); err != nil || r.GetKeys() != step.keys {
			t.Errorf("purge %+v: got %v, %v", step, r, err)
		}
	}
	finds("", "bob:2hits k1:2cents k1:7tokens k2:2cents k2:7tokens")
}

const pricedShop = `domain: shop
policies:
  - name: budget
    key: [client]
    leave_free: {share: 20%, when: attr.class == "batch"}
    limits:
      - {algorithm: token_bucket, rate: 1000/366d, block: 1h, cost: {weights: {in: 0.1, out: 10}, unit: cents, required: true}}
`

func TestWeightsAndPriority(t *testing.T) { bubble.Run(t, testWeightsAndPriority) }

func testWeightsAndPriority(t *testing.T) {
	c := nodetest.Start(t, 2)
	c.Apply(c.Nodes[0], pricedShop)
	for round, n := range c.Nodes { // one of them forwards
		for _, step := range []struct {
			attributes string
			costs      map[string]uint32 // of its settlement
			want       string
		}{
			{"in 30 out 0.7", nil, "true 990"},
			{"in 1 out 0", nil, "true 989"},
			{"in 10 out 50", map[string]uint32{"out": 8}, "true 908"},
			{"in 10 out 50", map[string]uint32{"cents": 8}, "true 900"},
			{"in 0 out 1", map[string]uint32{"in": 0, "output": 8}, `counts "output", and "out" is missing`},
			{"in 10 output 50", nil, "out: the attribute is missing"},
			{"in 1,5 out 1", nil, "send a number"},
			{"in 0 out 1e9", nil, "more than 1000000000"},
			{"in 0 out 69 class batch", nil, "true 200"},
			{"in 1 out 0 class batch", nil, "false 0"},
			{"in 0 out 20", nil, "true 0"},
		} {
			in := apitest.Request("shop", append(strings.Fields(step.attributes), "client", "acme")...)
			in.Reserve = true
			v, err := n.Limiter.Check(t.Context(), in)
			left := v.GetRemaining()
			if step.costs != nil {
				var settled *weirv1.SettleResponse
				settled, err = n.Limiter.Settle(t.Context(), &weirv1.SettleRequest{Costs: &weirv1.SettleCosts{Reservation: v.GetReservation(), Hits: step.costs}})
				for _, l := range settled.GetLimits() {
					left = l.GetRemaining()
				}
			}
			if got := fmt.Sprint(v.GetAllowed(), left, err); !strings.Contains(got, step.want) {
				t.Errorf("node %d, %+v: got %s", round, step, got)
			}
		}
		if _, err := n.Limiter.Reset(t.Context(), &weirv1.ResetRequest{Domain: "shop", Attributes: apitest.Request("", "client", "acme").GetAttributes()}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWatchingSeesAsync(t *testing.T) { bubble.Run(t, testWatchingSeesAsync) }

func testWatchingSeesAsync(t *testing.T) {
	s := startPolicySite(t, fmt.Sprintf(yearlyQuota, "local", 10))
	c, err := client.New([]string{s.cluster.Nodes[0].Addresses().GRPC}, client.WithTimeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	a, checks, denied := client.NewAsync(c, client.AsyncOptions{}), 0, 0
	request := client.Request{Domain: "shop", Attributes: []client.Attribute{{Key: "client", Value: "acme"}}}
	poll.Eventually(t, "the client has denied 25 checks", poll.True(func() bool {
		for ; denied < 25; denied++ {
			checks++
			if v, err := a.Check(t.Context(), request); err != nil {
				t.Fatal(err)
			} else if v.Allowed {
				return false
			}
		}
		return true
	}))
	_ = a.Close()
	s.visit("/v1/usage?by=client", "", http.StatusOK, fmt.Sprintf(`"value":"acme","checks":%d,"denied":25`, checks))
	s.visit("/v1/violations", "", http.StatusOK, `"client":"acme"`)
}

// A node may have admitted hits for any key, so the rows of the other owners are marked too.
func TestHitsThatANodeMayHaveTakenAlongMarkAllRows(t *testing.T) {
	for name, tt := range map[string]struct {
		nodes int
		after func(*testing.T, *nodetest.Cluster, *nodetest.Node) *nodetest.Node // returns a node that runs
	}{
		"it is back": {2, func(_ *testing.T, c *nodetest.Cluster, killed *nodetest.Node) *nodetest.Node {
			return c.Restart(killed)
		}},
		"it is removed": {3, func(t *testing.T, c *nodetest.Cluster, killed *nodetest.Node) *nodetest.Node {
			poll.Eventually(t, "the removal", func() error {
				_, err := weirv1.NewAdminClient(c.Nodes[0].Conn).RemoveMember(t.Context(), &weirv1.RemoveMemberRequest{NodeId: killed.Config.NodeID})
				return err
			})
			return c.Nodes[0]
		}},
		"the quorum is recovered": {2, func(t *testing.T, c *nodetest.Cluster, _ *nodetest.Node) *nodetest.Node {
			survivor := c.Nodes[0]
			c.Leave(survivor)
			dir, err := policystore.OpenSealedSurvivor(survivor.Config.DataDir, nil)
			if err == nil {
				err = errors.Join(dir.Recover(), dir.Close())
			}
			if err != nil {
				t.Fatal(err)
			}
			return c.Restart(survivor)
		}},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			c := nodetest.Start(t, tt.nodes, func(c *node.Config) { c.Watch, c.NoLocalCopy = false, name == "it is back" })
			c.Apply(c.Nodes[0], meteredShop)
			allowedOf(t, c.Nodes[0].Limiter, 50, func(i int) *weirv1.CheckRequest { return apitest.Request("shop", "api_key", fmt.Sprint(i)) })
			killed := c.Nodes[tt.nodes-1]
			poll.Eventually(t, "the file of unsent hits", func() error {
				_, err := os.Stat(filepath.Join(killed.Config.DataDir, "state", "unsent"))
				return err
			})
			killed.Kill()
			watch := weirv1.NewWatchClient(tt.after(t, c, killed).Conn)
			poll.Eventually(t, "the marks", func() error {
				page, err := watch.GetLedger(t.Context(), &weirv1.GetLedgerRequest{Domain: "shop"})
				unmarked := slices.IndexFunc(page.GetRows(), func(r *weirv1.LedgerRow) bool { return r.GetMark() != "lost" })
				if len(page.GetRows()) == 0 || unmarked >= 0 {
					return errors.Join(err, fmt.Errorf("of %d rows, number %d is not marked lost", len(page.GetRows()), unmarked))
				}
				return nil
			})
		})
	}
}
