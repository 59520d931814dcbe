package cli

import (
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/incidentstest"
	"github.com/weir-io/weir/internal/test/memnet"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// notReadBack lists the commands with --addr that TestChangesShowAtOnce does not run, by the reason.
var notReadBack = map[string][]string{
	"it changes nothing": {
		"keys inspect", "keys top", "stats", "usage", "billing", "losses list", "cost", "alerts", "security list", "security show",
		"violations", "doctor", "policy get", "policy list", "policy diff", "policy history", "policy show", "policy rollout status",
		"policy emergency list", "policy explain", "policy factors", "policy rules",
		"clients get", "clients list", "lists get", "lists list",
		"cluster members", "cluster table", "cluster wait", "regions list", "snapshot save", "auth list", "auth matrix", "audit list", "audit verify",
	},
	"it only sends checks":                              {"proxy", "replay", "bench"},
	"it returns after every member has made the change": {"cluster keys rotate", "losses accept"},
}

// A readBack runs commands at a follower that gets the leader's messages late.
type readBack struct {
	t       *testing.T
	node    *nodetest.Node
	changed []string // the command lines that made a change
}

func (r *readBack) run(line string) result {
	return weir(r.t, append(splitArgs(line), "--addr", r.node.Addresses().GRPC)...)
}

// change runs a command line, and returns its output. Right afterwards the command show must print a text that it did
// not print before. A text that begins with "!" must disappear instead.
func (r *readBack) change(line, show, text string) string {
	r.t.Helper()
	text, goes := strings.CutPrefix(text, "!")
	if before := r.run(show); strings.Contains(before.out, text) != goes {
		r.t.Errorf("before weir %s, weir %s already prints the result for %q:\n%s%s", line, show, text, before.out, before.err)
	}
	out := r.run(line).want(r.t, exitOK).out
	if after := r.run(show); strings.Contains(after.out, text) == goes {
		r.t.Errorf("after weir %s, weir %s does not print the result for %q:\n%s%s", line, show, text, after.out, after.err)
	}
	r.changed = append(r.changed, line)
	return out
}

// Every command that changes the cluster returns only once the node that was asked shows the change.
func TestChangesShowAtOnce(t *testing.T) { bubble.Run(t, testChangesShowAtOnce) }

func testChangesShowAtOnce(t *testing.T) {
	clock := incidentstest.NewClock()
	c := nodetest.Start(t, 3, func(cfg *node.Config) {
		cfg.Watch, cfg.KeyNames, cfg.RegionAddr, cfg.Clock = true, true, "127.0.0.1:0", clock
	})
	spare := c.Join("n4")
	list, err := spare.Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r := &readBack{t: t, node: c.Nodes[slices.IndexFunc(c.Nodes, func(n *nodetest.Node) bool { return n.ID() != list.GetLeader() })]}
	r.run("cluster wait --members 4 --timeout 1m").want(t, exitOK)
	// The follower's own calls to the leader, and their responses, are not delayed.
	port := netip.MustParseAddrPort(r.node.Addresses().Peer).Port()
	bubble.Network().Add(memnet.Fault{Port: port, Direction: memnet.Requests, Delay: 50 * time.Millisecond})

	r.changePolicies()
	r.changeRecords()
	r.changeCounts()
	r.changePrincipals()
	r.changeRegions()
	r.changeIncidents(clock)
	r.change("cluster drain n4 --no-wait", "cluster members", "leaving")
	r.change("cluster drain n4 --undo", "cluster members", "!leaving")
	c.Kill(spare)
	poll.Eventually(t, "n4 to be silent", poll.True(func() bool { return strings.Contains(r.run("cluster members -o json").out, "silent") }))
	r.change("cluster remove n4", "cluster members", "!n4")

	exempt := slices.Concat(slices.Collect(maps.Values(notReadBack))...)
	for words, leaf := range commandTree(t) {
		asksNode := false
		for _, f := range leaf.Flags {
			asksNode = asksNode || f.Name == "addr"
		}
		ran := slices.ContainsFunc(r.changed, func(line string) bool { return strings.HasPrefix(line+" ", words+" ") })
		if asksNode && ran == slices.Contains(exempt, words) {
			t.Errorf("weir %s must be either in this test or in notReadBack", words)
		}
	}
}

func (r *readBack) changePolicies() {
	document := func(domain string, rate int) string {
		return file(r.t, "policies.yaml", fmt.Sprintf(`domain: %s
policies:
  - {name: daily, key: [user], meter: true, limits: [{name: day, algorithm: fixed_window, rate: %d/day}]}
  - {name: wallet, key: [client], limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}
`, domain, rate))
	}
	r.change("policy apply --yes "+document("shop", 10), "policy get shop", "10/day")
	r.change("policy apply --yes "+document("shop", 20), "policy get shop", "20/day")
	r.change("policy rollback shop --to 1 --reason r --yes", "policy get shop", "10/day")
	r.change("policy rollout start --reason r -f "+document("shop", 30), "policy rollout status shop", "running")
	r.change("policy rollout abort shop", "policy rollout status shop", "!running")
	r.change("policy rollout start --reason r -f "+document("shop", 40), "policy rollout status shop", "running")
	r.change("policy rollout step shop", "policy rollout status shop", "at stage 25")
	r.change("policy rollout promote shop", "policy get shop", "40/day")
	tight := file(r.t, "tight.yaml", "domain: shop\npolicies: [{name: tight, key: [user], limits: [{algorithm: fixed_window, rate: 1/m}]}]\n")
	r.change("policy emergency start flood --for 1h --reason r -f "+tight, "policy emergency list", "flood")
	r.change("policy emergency end flood", "policy emergency list", "!flood")
	r.change("policy emergency bypass checkout shop/wallet --for 1h --reason r", "policy emergency list", "checkout")
	r.change("policy emergency end checkout", "policy emergency list", "!checkout")
	r.change("cluster warm --domain shop --reason disks-are-gone", "policy history shop", "disks-are-gone")

	r.change("policy apply --yes "+document("blog", 10), "policy list", "blog")
	backup := "file:" + filepath.Join(r.t.TempDir(), "backup")
	r.run("snapshot save --to "+backup).want(r.t, exitOK)
	r.change("policy delete blog --yes", "policy list", "!blog")
	r.change("snapshot restore --yes --from "+backup, "policy list", "blog")
}

func (r *readBack) changeRecords() {
	r.change("clients put shop acme --tier gold", "clients get shop acme", "gold")
	r.change("clients set shop acme --tier silver", "clients get shop acme", "silver")
	r.change("clients grant shop acme wallet/credit 100 --id payment1", "clients get shop acme", "payment1")
	r.change("clients withdraw shop acme wallet/credit 100 --id refund1", "clients get shop acme", "refund1")
	r.change("clients apply -f "+file(r.t, "clients.ndjson", `{"domain":"shop","id":"globex"}`), "clients list shop", "globex")
	r.change("clients remove shop globex", "clients list shop", "!globex")
	r.change("lists put shop bots --of user", "lists list", "bots")
	r.change("lists add shop bots crawler", "lists get shop bots", "crawler")
	r.change("lists remove shop bots crawler", "lists get shop bots", "!crawler")
	r.change("silence WeirNodeDown --for 1h --reason new-disk", "alerts", "new-disk")
}

func (r *readBack) changeCounts() {
	const inspect = "keys inspect shop user=ann -o json"
	r.change("check shop user=ann --hits 3", inspect, `"remaining": 37`)
	r.change("keys reset shop user=ann", inspect, `"remaining": 40`)
	r.run("check shop user=ann --hits 41").want(r.t, exitDenied)
	time.Sleep(2 * time.Second) // the ledger and the violations get the checks meanwhile
	r.change("keys purge --domain shop --without-record --yes", "usage --domain shop --by day --format csv", "!daily")
	r.change("keys forget user=ann", "violations", "!user=ann")
}

func (r *readBack) changePrincipals() {
	r.change("auth bootstrap", "auth list", "admin")
	key := r.change("auth key create --name web --role limiter --domain shop -o json", "auth list", "web")
	id := decode[struct{ ID string }](r.t, result{out: key}).ID
	r.change("auth key rotate web --overlap 1d", "auth list", time.Now().UTC().Add(24*time.Hour).Format(time.DateOnly))
	r.change("auth key revoke "+id, "auth list", "!"+id)
	r.change("auth put envoy --role limiter --domain edge", "auth list", "envoy")
	r.change("auth delete envoy", "auth list", "!envoy")
}

func (r *readBack) changeRegions() {
	other := nodetest.Start(r.t, 1, func(cfg *node.Config) { cfg.RegionAddr = "127.0.0.1:0" }).Nodes[0].Addresses()
	r.change("regions invite --name europe --address "+r.node.Addresses().Region, "regions list", "europe")
	token := weir(r.t, "regions", "invite", "--name", "asia", "--address", other.Region, "--addr", other.GRPC).want(r.t, exitOK).out
	r.change("regions join "+file(r.t, "token", token), "regions list", "asia")
	r.change("regions remove asia", "regions list", "!asia")
}

func (r *readBack) changeIncidents(clock *incidentstest.Clock) {
	r.run("policy apply --yes "+file(r.t, "site.yaml", strings.Replace(watchedShop, "shop", "site", 1))).want(r.t, exitOK)
	traffic := func(rounds, perSecond int, address string) {
		check := &weirv1.CheckRequest{Domain: "site", Attributes: []*weirv1.Attribute{{Key: "client_ip", Value: address}}}
		batch := &weirv1.CheckBatchRequest{Requests: slices.Repeat([]*weirv1.CheckRequest{check}, perSecond)}
		clock.Rounds(r.t.Context(), rounds, func() {
			if _, err := r.node.Limiter.CheckBatch(r.t.Context(), batch); err != nil {
				r.t.Fatal(err)
			}
		})
	}
	traffic(6, 1, "198.51.100.9")
	traffic(3, 30, flooder)
	found := decode[incidentsJSON](r.t, r.run("security list -o json")).Incidents
	if len(found) != 1 {
		r.t.Fatalf("%d incidents, want 1", len(found))
	}
	id := found[0].ID
	r.change("security apply "+id, "policy emergency list", id)
	r.change("security undo "+id, "policy emergency list", "!"+id)
	r.change("security dismiss "+id, "security list --open", "!"+id)
}
