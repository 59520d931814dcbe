package integration

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/incidentstest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	statelessWarning = "forgets manual changes"
	statelessShop    = "{domain: shop, policies: [{name: plan, key: [client], " +
		"limits: [{name: pace, algorithm: token_bucket, rate: 1/h, burst: 1}]}]}"
)

func makeStateless(c *node.Config) { c.Stateless, c.DataDir, c.BootstrapExpect = true, "", 0 }

// withAndWithoutDisk runs a test with a stateless node, and again with a node that has a data directory.
func withAndWithoutDisk(t *testing.T, change func(*node.Config), test func(t *testing.T, c *nodetest.Cluster, isStateless bool)) {
	for _, isStateless := range []bool{true, false} {
		t.Run(fmt.Sprint("stateless=", isStateless), func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				changes := []func(*node.Config){change}
				if isStateless {
					changes = append(changes, makeStateless)
				}
				test(t, nodetest.Start(t, 1, changes...), isStateless)
			})
		})
	}
}

func wantText(t *testing.T, what, page, text string, want bool) {
	t.Helper()
	if got := strings.Contains(page, text); got != want {
		t.Errorf("%s contains %q: %v, want %v\n%s", what, text, got, want, page)
	}
}

func TestOnlyAStatelessClusterWarnsOfManualChanges(t *testing.T) {
	withAndWithoutDisk(t, func(*node.Config) {}, func(t *testing.T, c *nodetest.Cluster, isStateless bool) {
		s := keysSite{t, c.Nodes[0]}
		c.Apply(s.node, statelessShop)
		key := s.denied("plan", "client=7")
		wantText(t, "the key's page", key, statelessWarning, false)
		reset := s.page(s.action(key, "reset"), url.Values{}, http.StatusOK, "was reset")
		wantText(t, "the page after a reset", reset, statelessWarning, false)

		blocked := s.page(s.action(key, "block"), keysBlock("client"), http.StatusOK, `data-test="done"`)
		s.next(keysBlocked, "client=7")
		unblock := url.Values{"block": {s.find(blocked, `name="block" value="([^"]*)"`)}}
		plan := policyForm(s.page("/ui/policies/shop/~edit", nil, http.StatusOK), url.Values{
			"text": {strings.Replace(statelessShop, "1/h", "2/h", 1)},
		})
		planForm, err := url.ParseQuery(plan)
		if err != nil {
			t.Fatal(err)
		}
		_, warm := send(t, s.node, "POST /v1/warm", `{"domain":"shop"}`, "")
		for what, page := range map[string]string{
			"the page after a block":    blocked,
			"the page after an unblock": s.page(s.action(blocked, "unblock"), unblock, http.StatusOK, "was ended"),
			"the customer's page after a change": s.page("/ui/customers/change?domain=shop&value=7",
				url.Values{"what": {"block"}, "why": {"a test"}}, http.StatusOK, "was created"),
			"the plan of an edit":      s.page("/ui/policies/shop/~edit", planForm, http.StatusOK, `data-test="apply"`),
			"the response to /v1/warm": warm,
		} {
			wantText(t, what, page, statelessWarning, isStateless)
		}
	})
}

func TestOnlyAStatelessClusterWarnsBeforeAResponseToAnAttack(t *testing.T) {
	var clock *incidentstest.Clock
	withClock := func(c *node.Config) {
		clock = incidentstest.NewClock()
		c.Clock = clock
	}
	withAndWithoutDisk(t, withClock, func(t *testing.T, c *nodetest.Cluster, isStateless bool) {
		s := keysSite{t, c.Nodes[0]}
		c.Apply(s.node, "{domain: shop, policies: [{name: pace, key: [client_ip], limits: [{algorithm: fixed_window, rate: 10000/1m}]}]}")
		attacked := &attackedSite{Cluster: c, t: t, clock: clock, random: rand.New(rand.NewPCG(1, 2))}
		attacked.rounds(6, 0)
		attacked.rounds(3, 20*usualRate)
		list, err := weirv1.NewSecurityClient(s.node.Conn).ListIncidents(t.Context(), &weirv1.ListIncidentsRequest{})
		if len(list.GetIncidents()) != 1 {
			t.Fatalf("ListIncidents = %v, %v; want one incident", list, err)
		}
		incident := "/ui/security/" + list.GetIncidents()[0].GetId()
		wantText(t, "the incident's page", s.page(incident, nil, http.StatusOK), statelessWarning, false)
		wantText(t, "the confirmation", s.page(incident+"/apply", nil, http.StatusOK), statelessWarning, isStateless)
	})
}

func TestAStatelessClusterOffersNoAPIKeys(t *testing.T) {
	withAndWithoutDisk(t, func(*node.Config) {}, func(t *testing.T, c *nodetest.Cluster, isStateless bool) {
		page := keysSite{t, c.Nodes[0]}.page("/ui/access", nil, http.StatusOK)
		for _, text := range []string{"keeps no principals", "--auth on and --oidc-issuer"} {
			wantText(t, "the Access page", page, text, isStateless)
		}
		for _, text := range []string{"weir auth bootstrap", `data-test="create-key"`, "API keys take effect"} {
			wantText(t, "the Access page", page, text, !isStateless)
		}
	})
}

func TestTheLoginPageOfAStatelessClusterAdvisesNoAPIKey(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, withProvider := privateProvider(t)
		cfg := nodetest.Config(t, "a")
		withProvider(&cfg)
		makeStateless(&cfg)
		n, err := node.Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(n.Kill)
		page := keysSite{t, &nodetest.Node{Node: n}}.page("/ui/login", nil, http.StatusOK, "keeps no API keys")
		wantText(t, "the login page", page, "weir auth key create", false)
	})
}
