package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const wallets = `domain: pay
policies:
  - name: wallet
    key: [client]
    meter: true
    limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]
`

// walletsWith returns the document of the wallets with some strings replaced, which are given in pairs.
func walletsWith(oldAndNew ...string) string {
	return strings.NewReplacer(oldAndNew...).Replace(wallets)
}

// A bank is a cluster with prepaid balances. Its calls go to the first node that runs.
type bank struct {
	*testing.T
	*nodetest.Cluster
}

func newBank(t *testing.T, nodes int, document string, changes ...func(*node.Config)) bank {
	b := bank{t, nodetest.Start(t, nodes, changes...)}
	b.Apply(b.Nodes[0], document)
	return b
}

func (b bank) grant(id string, amount int64, clients ...string) {
	b.Helper()
	in := new(weirv1.ChangeRecordsRequest)
	for _, c := range clients {
		fields := fmt.Appendf(nil, `{"domain":"pay","id":%q,"grants":{%q:{"limit":"wallet/credit","amount":%d}}}`, c, id, amount)
		in.Changes = append(in.Changes, &weirv1.RecordChange{What: &weirv1.RecordChange_ClientFields{ClientFields: fields}})
	}
	if _, err := b.Running()[0].Admin.ChangeRecords(b.Context(), in); err != nil {
		b.Fatal(err)
	}
}

// check sends a request of a client, after edit has changed it.
func (b bank) check(client string, edit func(*weirv1.CheckRequest)) *weirv1.CheckResponse {
	b.Helper()
	in := apitest.Request("pay", "client", client)
	edit(in)
	v, err := b.Running()[0].Limiter.Check(b.Context(), in)
	if err != nil {
		b.Fatal(err)
	}
	return v
}

func (b bank) spend(client string, hits uint32) (allowed bool) {
	b.Helper()
	return b.check(client, func(in *weirv1.CheckRequest) { in.Hits = hits }).GetAllowed()
}

func (b bank) peek(client string) *weirv1.CheckResponse {
	b.Helper()
	return b.check(client, func(in *weirv1.CheckRequest) { in.Peek = true })
}

func (b bank) hasLeft(when, client string, want uint64) {
	b.Helper()
	if got := b.peek(client); got.GetRemaining() != want {
		b.Fatalf("%s: %s has %d left, want %d: %v", when, client, got.GetRemaining(), want, got)
	}
}

// apply returns the warnings of a change, and then its error.
func (b bank) apply(document string, in *weirv1.ApplyPoliciesRequest) string {
	in.Documents = []*weirv1.Document{{Text: document}}
	out, err := b.Running()[0].Admin.ApplyPolicies(b.Context(), in)
	return fmt.Sprint(out.GetWarnings(), err)
}

// awaitCheckpoint waits until this node's checkpoints of the wallets add up to an amount.
func (b bank) awaitCheckpoint(spent int64) {
	b.Helper()
	nodetest.Eventually(b.T, "a checkpoint", func() error {
		got := b.apply("{domain: pay, policies: []}", &weirv1.ApplyPoliciesRequest{DryRun: true})
		if !strings.Contains(got, fmt.Sprintf("had spent %d at", spent)) {
			return fmt.Errorf("the plan of a removal says %s", got)
		}
		return nil
	})
}

func numbered(n int) (clients []string) {
	for i := range n {
		clients = append(clients, fmt.Sprint("c", i))
	}
	return clients
}

func TestARestartChangesNoBalance(t *testing.T) {
	for _, setting := range []string{"cold_start: empty", "cold_start: half", "partition_mode: strict"} {
		bubble.Subtest(t, setting, func(t *testing.T) {
			b := newBank(t, 1, walletsWith("meter: true", setting))
			b.grant("a", 1000, "old")
			b.spend("old", 900)
			b.Leave(b.Nodes[0])
			b.Restart(b.Nodes[0])
			b.grant("b", 500, "new")
			b.hasLeft("after a restart", "old", 100)
			b.hasLeft("after a restart", "new", 500)
		})
	}
}

func TestALossOfCountsKeepsBalances(t *testing.T) { bubble.Run(t, testALossOfCountsKeepsBalances) }

func testALossOfCountsKeepsBalances(t *testing.T) {
	b := newBank(t, 1, walletsWith("meter: true", "cold_start: empty"), func(c *node.Config) { c.NoLocalCopy = true })
	b.grant("a", 1000, "busy", "idle")
	b.spend("busy", 900)
	b.spend("idle", 1000)
	b.awaitCheckpoint(1900)
	b.Kill(b.Nodes[0])
	b.Restart(b.Nodes[0])
	b.grant("b", 500, "new")
	b.spend("busy", 30)
	b.hasLeft("after the loss", "busy", 70)
	b.hasLeft("after the loss", "new", 500)

	if _, err := b.Running()[0].Admin.Warm(b.Context(), &weirv1.WarmRequest{All: true, ChangeReason: "test"}); err != nil {
		t.Fatal(err)
	}
	b.hasLeft("once it is warm", "busy", 70)
	b.hasLeft("once it is warm", "idle", 0)
	if got := b.peek("busy"); got.GetDegraded() {
		t.Errorf("once it is warm: got %v, want a verdict that is not degraded", got)
	}
}

// A round of checkpoints holds 2,000 balances. If more change all the time, the next round goes on with the others.
func TestEveryBusyBalanceGetsACheckpoint(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, testEveryBusyBalanceGetsACheckpoint)
}

func testEveryBusyBalanceGetsACheckpoint(t *testing.T) {
	const granted, batchSize = 100, 500
	b := newBank(t, 1, wallets, func(c *node.Config) { c.NoLocalCopy = true })
	clients := numbered(3000)
	for batch := range slices.Chunk(clients, batchSize) {
		b.grant("a", granted, batch...)
	}
	for range 6 { // in which there are at least two rounds
		for batch := range slices.Chunk(clients, batchSize) {
			allowedOf(t, b.Nodes[0].Limiter, len(batch), func(i int) *weirv1.CheckRequest {
				return apitest.Request("pay", "client", batch[i])
			})
		}
		time.Sleep(time.Second)
	}
	b.Kill(b.Nodes[0])
	b.Restart(b.Nodes[0])
	unspent := slices.DeleteFunc(slices.Clone(clients), func(c string) bool { return b.peek(c).GetRemaining() < granted })
	if len(unspent) > 0 {
		t.Errorf("after a loss of all counts, %d of %d balances have spent nothing, want none", len(unspent), len(clients))
	}
}

func TestANodeThatIsAloneAdmitsAShareOfWhatIsLeft(t *testing.T) {
	bubble.Run(t, testANodeThatIsAloneAdmitsAShareOfWhatIsLeft)
}

func testANodeThatIsAloneAdmitsAShareOfWhatIsLeft(t *testing.T) {
	b, clients := newBank(t, 3, wallets), numbered(30)
	b.grant("a", 1000, clients...)
	for _, c := range clients {
		poll.Eventually(t, "the grant to arrive", poll.True(func() bool { return b.spend(c, 940) }))
	}
	b.awaitCheckpoint(30 * 940)
	b.Kill(b.Nodes[1])
	b.Kill(b.Nodes[2])
	for _, c := range clients {
		if b.spend(c, 61) {
			t.Errorf("%s got more than the 60 that it had left", c)
		}
	}
}

func TestAnEditThatChangesBalancesMustBeForced(t *testing.T) {
	bubble.Run(t, testAnEditThatChangesBalancesMustBeForced)
}

func testAnEditThatChangesBalancesMustBeForced(t *testing.T) {
	b := newBank(t, 1, wallets)
	b.grant("a", 1000, "acme")
	b.spend("acme", 900)
	b.awaitCheckpoint(900)
	for want, document := range map[string]string{
		"the key changes":      walletsWith("[client]", "[client, model]"),
		"global changes":       walletsWith("meter:", "global:"),
		"no longer prepaid":    walletsWith("prepaid", "100/month"),
		`write "id: wallet"`:   walletsWith("name: wallet", "name: purse"),
		"it is removed":        walletsWith("name: credit", "name: money"),
		"its unit changes":     walletsWith("rate: prepaid", "rate: prepaid, cost: {attribute: cents}"),
		"clients.attribute ch": walletsWith("policies:", "clients: {attribute: team}\npolicies:"),
	} {
		got := b.apply(document, new(weirv1.ApplyPoliciesRequest))
		if !strings.Contains(got, want) || !strings.Contains(got, "were granted 1000 hits, and had spent 900") {
			t.Errorf("got %s, want a refusal with %q and the amounts", got, want)
		}
		b.hasLeft("after a refusal", "acme", 100)
	}

	for i, usage := range []string{"reset", "as_is", "proportional"} {
		document := walletsWith("rate: prepaid", fmt.Sprintf("rate: prepaid, block: %ds", i+1), "name: wallet", "name: purse\n    id: wallet")
		if got := b.apply(document, &weirv1.ApplyPoliciesRequest{Usage: usage}); got != "[] <nil>" {
			t.Fatalf("--usage %s: got %s", usage, got)
		}
		b.grant(usage, 10, "acme")
		b.hasLeft("after --usage "+usage, "acme", uint64(110+10*i))
	}

	got := b.apply(walletsWith("[client]", "[client, model]"), &weirv1.ApplyPoliciesRequest{Force: true})
	if !strings.HasSuffix(got, "<nil>") || !strings.Contains(got, "the whole of every grant") {
		t.Errorf("a forced change: got %s, want a warning and no error", got)
	}
}

func TestAQuotaThatBecomesPrepaidBeginsUnspent(t *testing.T) {
	bubble.Run(t, testAQuotaThatBecomesPrepaidBeginsUnspent)
}

func testAQuotaThatBecomesPrepaidBeginsUnspent(t *testing.T) {
	b := newBank(t, 1, walletsWith("prepaid", "1000/month"))
	b.spend("acme", 900)
	b.Apply(b.Nodes[0], wallets)
	b.grant("a", 500, "acme")
	b.hasLeft("after a grant", "acme", 500)
	b.apply(walletsWith("prepaid", "1000/month"), &weirv1.ApplyPoliciesRequest{Force: true})
	if got := b.apply(wallets, new(weirv1.ApplyPoliciesRequest)); !strings.Contains(got, "makes all its grants available") {
		t.Errorf("the way back: got %s, want a refusal", got)
	}
}

func TestAResetLeavesABalanceAlone(t *testing.T) { bubble.Run(t, testAResetLeavesABalanceAlone) }

func testAResetLeavesABalanceAlone(t *testing.T) {
	b := newBank(t, 1, walletsWith("}]", "}, {name: pace, algorithm: fixed_window, rate: 900/year}]"))
	b.grant("a", 1000, "acme")
	b.spend("acme", 900)
	reset := &weirv1.ResetRequest{Domain: "pay", Attributes: apitest.Request("pay", "client", "acme").GetAttributes(), Policy: "wallet"}
	if got, err := b.Nodes[0].Limiter.Reset(t.Context(), reset); err != nil || len(got.GetLimits()) != 1 {
		t.Fatalf("got %v, %v, want the pace alone", got, err)
	}
	b.hasLeft("after a reset", "acme", 100)
}

func TestFollowedFilesChangeNoBalance(t *testing.T) { bubble.Run(t, testFollowedFilesChangeNoBalance) }

func testFollowedFilesChangeNoBalance(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pay.yaml")
	write := func(document string) {
		if err := os.WriteFile(file, []byte(document), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(wallets)
	b := bank{t, nodetest.Start(t, 1, func(c *node.Config) { c.Policies, c.PoliciesFollow = file, true })}
	site := policySite{T: t, cluster: b.Cluster}
	awaitInvalid := func(value string) {
		poll.Eventually(t, "the metric of the alert", poll.True(func() bool {
			return strings.Contains(site.visit("/metrics", "", http.StatusOK), "\nweir_policy_files_invalid "+value)
		}))
	}
	b.grant("a", 1000, "acme")
	b.spend("acme", 900)
	global := walletsWith("meter:", "global:")
	write(global)
	awaitInvalid("1")
	b.hasLeft("while the file is refused", "acme", 100)

	text, _ := json.Marshal(walletsWith("meter: true", "meter: false"))
	site.visit("/v1/policies", fmt.Sprintf(`{"documents":[{"text":%s}],"force":true}`, text), http.StatusConflict, "follow")
	text, _ = json.Marshal(global)
	site.visit("/v1/policies", fmt.Sprintf(`{"documents":[{"text":%s}],"force":true}`, text), http.StatusOK)
	awaitInvalid("0")
	b.hasLeft("after it was forced", "acme", 1000)
}

func TestRemovingARegionThatHasSpentMustBeForced(t *testing.T) {
	bubble.Run(t, testRemovingARegionThatHasSpentMustBeForced)
}

func testRemovingARegionThatHasSpentMustBeForced(t *testing.T) {
	eu, us := startRegion(t, "eu", 1), startRegion(t, "us", 1)
	joinRegions(t, eu, us)
	here, there := bank{t, eu.Cluster}, bank{t, us.Cluster}
	if got := here.apply(wallets, &weirv1.ApplyPoliciesRequest{DryRun: true}); !strings.Contains(got, "is not global") {
		t.Errorf("the plan of a regional balance says %s", got)
	}
	for _, b := range []bank{here, there} {
		b.Apply(b.Nodes[0], walletsWith("meter:", "global:"))
		b.grant("a", 1000, "acme")
	}
	there.spend("acme", 900)
	here.awaitCheckpoint(900)
	peering, remove := eu.peering(), &weirv1.RemoveRegionRequest{Name: "us"}
	if _, err := peering.RemoveRegion(t.Context(), remove); !strings.Contains(fmt.Sprint(err), "900 hits of balance pay/wallet/credit") {
		t.Fatalf("got %v, want a refusal with the amount", err)
	}
	here.hasLeft("after the refusal", "acme", 100)
	remove.Force = true
	if _, err := peering.RemoveRegion(t.Context(), remove); err != nil {
		t.Fatal(err)
	}
}

func TestGrantsOfABalanceMayExceedTheHighestRate(t *testing.T) {
	bubble.Run(t, testGrantsOfABalanceMayExceedTheHighestRate)
}

func testGrantsOfABalanceMayExceedTheHighestRate(t *testing.T) {
	b := newBank(t, 2, wallets)
	b.Agree(poll.Patience)
	clients := numbered(4)
	b.grant("a", 1_000_000_000_000, clients...)
	b.grant("b", 1_000_000_000_000, clients...)
	for _, c := range clients {
		b.spend(c, 7)
		b.hasLeft("after two grants", c, 1_999_999_999_993)
	}
}

func TestACancelActsOnAReservationOfAFailover(t *testing.T) {
	bubble.Run(t, testACancelActsOnAReservationOfAFailover)
}

func testACancelActsOnAReservationOfAFailover(t *testing.T) {
	b, clients := newBank(t, 3, wallets), numbered(30)
	b.grant("a", 10_000, clients...)
	time.Sleep(5 * time.Second) // new nodes do not have their shares of the limits at once
	b.Kill(b.Nodes[2])
	degraded, reservations := 0, map[string][]byte{}
	reserve := func(in *weirv1.CheckRequest) { in.Hits, in.Reserve, in.ReservationId = 1000, true, "r" }
	for _, c := range clients {
		v := b.check(c, reserve)
		reservations[c] = v.GetReservation()
		if v.GetDegraded() && v.GetAllowed() {
			degraded++
		}
	}
	if degraded == 0 {
		t.Fatal("no reservation was made without its owner")
	}
	b.Restart(b.Nodes[2])
	b.WaitReady()
	for i, c := range clients {
		want := uint64(10_000)
		if i%2 == 1 && len(reservations[c]) > 0 { // a cancel after a settlement changes nothing
			want -= 200
			nodetest.Eventually(t, "a settlement", func() error {
				_, err := b.Nodes[0].Limiter.Settle(t.Context(), &weirv1.SettleRequest{Reservation: reservations[c], Hits: 200})
				return err
			})
		}
		b.check(c, func(in *weirv1.CheckRequest) { reserve(in); in.Refund = true })
		poll.Eventually(t, fmt.Sprint(c, " to have ", want), poll.True(func() bool { return b.peek(c).GetRemaining() == want }))
	}
}
