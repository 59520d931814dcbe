package policystore

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An upgradingNode is a lone store whose cluster has a member of release v0.5.0 until protocol is raised.
type upgradingNode struct {
	*testNode
	protocol atomic.Uint32
	now      setClock
}

func newUpgradingNode(t *testing.T) *upgradingNode {
	c, n := newTestCluster(t), new(upgradingNode)
	c.protocol, c.clock = n.protocol.Load, &n.now
	n.protocol.Store(format.Plans)
	n.skipTo("2031-01-02")
	n.testNode = c.lone("")
	n.mustApply(change(Document{Text: `domain: api
policies:
  - {name: plan, key: [client], meter: true, limits: [{name: budget, algorithm: fixed_window, rate: 100/month}]}
  - {name: wallet, key: [client], limits: [{name: credit, algorithm: fixed_window, rate: prepaid}]}`}))
	return n
}

func (n *upgradingNode) skipTo(date string) {
	at, _ := time.Parse(time.DateOnly, date)
	n.now.Store(at.UnixNano())
}

func (n *upgradingNode) put(id, fields string) {
	text := []byte(`{"domain":"api","id":"` + id + `",` + fields + "}")
	n.mustApply(Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_Client{Client: text}}}})
}

func removalOf(id string) Change {
	name := &weirv1.RecordName{Domain: "api", Name: id}
	return Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_RemoveClient{RemoveClient: name}}}}
}

const someCredit = `"grants":{"pi_1":{"limit":"wallet/credit","amount":500}}`

func TestARemovalThatWouldLoseMoneyWaitsForTheUpgrade(t *testing.T) {
	bubble.Run(t, testARemovalThatWouldLoseMoneyWaitsForTheUpgrade)
}

func testARemovalThatWouldLoseMoneyWaitsForTheUpgrade(t *testing.T) {
	n := newUpgradingNode(t)
	n.put("plain", `"tier":"pro"`)
	n.put("prepaid", someCredit)
	n.put("subscriber", `"month":{"day":17}`)
	n.mustApply(removalOf("plain"))
	for _, id := range []string{"prepaid", "subscriber"} {
		removal := removalOf(id)
		if _, err := n.Apply(within(t, long), removal); err == nil || !strings.Contains(err.Error(), "finish the upgrade first") {
			t.Errorf("the removal of %s: got %v, want a refusal", id, err)
		}
		if res, err := n.proposeLocal(within(t, long), &removal); err != nil || !errtest.Contains(res.Err(), "release v0.5.0") {
			t.Errorf("the removal of %s through an older node: got %v and %v, want a refusal", id, res.Err(), err)
		}
	}
	n.protocol.Store(format.Bills)
	n.mustApply(removalOf("prepaid"))
	if c := n.Records().KnownClient("api", "prepaid"); c == nil || len(c.Grants) != 1 {
		t.Errorf("after the upgrade, a removal leaves %+v, want the grant", c)
	}
}

func TestAWithdrawalWaitsForTheUpgrade(t *testing.T) {
	bubble.Run(t, testAWithdrawalWaitsForTheUpgrade)
}

func testAWithdrawalWaitsForTheUpgrade(t *testing.T) {
	n := newUpgradingNode(t)
	n.put("acme", someCredit)
	patchOf := func(fields string) Change {
		text := []byte(`{"domain":"api","id":"acme",` + fields + "}")
		return Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_ClientFields{ClientFields: text}}}}
	}
	for fields, refused := range map[string]bool{
		`"grants":{"re_1":{"limit":"wallet/credit","amount":-5}}`: true,
		`"grants":{"pi_2":{"limit":"wallet/credit","amount":5}}`:  false,
		`"grants":{"pi_1":null}`:                                  true,
		`"grants":{"pi_9":null}`:                                  false,
		`"grants":null`:                                           true,
		`"note":null`:                                             false,
	} {
		change := patchOf(fields)
		err := n.checkRemovals(&change).Err() // as the node that is asked does before it calls an older leader
		if (err != nil) != refused || (refused && !strings.Contains(err.Error(), "finish the upgrade first")) {
			t.Errorf("%s: got %v, want a refusal: %t", fields, err, refused)
		}
	}
	n.protocol.Store(format.Bills)
	n.mustApply(patchOf(`"grants":null`))
}

// The record has expired after both its own month and that of the policy have ended. Whether or not v0.5.0 has exported
// the policy's month since, the next row has no day that was billed before, or ends on the day on which that export did.
func TestARecordThatExpiresDuringTheUpgradeRepeatsNoPeriod(t *testing.T) {
	bubble.Run(t, testARecordThatExpiresDuringTheUpgradeRepeatsNoPeriod)
}

func testARecordThatExpiresDuringTheUpgradeRepeatsNoPeriod(t *testing.T) {
	n := newUpgradingNode(t)
	n.put("acme", `"month":{"day":27},"expires":"2031-03-01T06:00:00Z"`)
	n.skipTo("2031-03-02")
	check := func(when string) {
		for day, want := range map[string]string{
			"2031-02-26": "2031-01-27..2031-02-26", "2031-02-28": "2031-02-27..2031-02-28", "2031-03-02": "2031-03-01..2031-03-31",
		} {
			at, _ := time.Parse(time.DateOnly, day)
			p, _ := n.Policies().Period("api", n.Records().KnownClient("api", "acme").Compiled(n.now.Load()), at.UnixNano())
			if got := terms.Format(p.Began) + ".." + terms.Format(p.Last); got != want {
				t.Errorf("%s the upgrade, the period of %s is %s, want %s", when, day, got, want)
			}
		}
	}
	eventually(t, "the policies", func() bool { return len(n.Policies().Policies) > 0 })
	check("during")
	n.protocol.Store(format.Bills)
	if _, err := n.beginHistories(within(t, long)); err != nil {
		t.Log(err) // the store's own attempt may have come first
	}
	check("after")
}

func TestTheUpgradeBillsNoDayOfAnExpiredRecordAgain(t *testing.T) {
	bubble.Run(t, testTheUpgradeBillsNoDayOfAnExpiredRecordAgain)
}

func testTheUpgradeBillsNoDayOfAnExpiredRecordAgain(t *testing.T) {
	n := newUpgradingNode(t)
	// The first day of the period that has 10 March, and that is not billed yet.
	firstDays := map[string]string{"long ago": "2031-03-01", "lately": "2031-03-03", "later": "2031-03-03"}
	n.put("long ago", `"month":{"day":17},"expires":"2031-02-20T00:00:00Z",`+someCredit) // v0.5.0 has exported all of February
	n.put("lately", `"month":{"day":3},"expires":"2031-03-04T00:00:00Z"`)                // it has exported the days up to 2 March
	n.put("later", `"month":{"day":3},"expires":"2031-03-20T00:00:00Z"`)
	n.skipTo("2031-03-05")
	n.protocol.Store(format.Bills)
	for _, today := range []string{"2031-03-05", "2031-05-05"} {
		n.skipTo(today)
		for range 2 {
			if _, err := n.beginHistories(within(t, long)); err != nil {
				t.Log(err) // the store's own attempt may have come first
			}
		}
		for id, want := range firstDays {
			calendar := terms.Calendar{Own: n.Records().KnownClient("api", id).HistoryAt(n.now.Load()), Usual: terms.History{{}}}
			if got := terms.Format(calendar.At(time.Date(2031, 3, 10, 0, 0, 0, 0, time.UTC)).Began); got != want {
				t.Errorf("on %s, the period of %q begins on %s, want %s", today, id, got, want)
			}
		}
	}
	if done, err := n.beginHistories(within(t, long)); !done || err != nil {
		t.Errorf("got %t and %v, want that nothing is left to do", done, err)
	}
	if c := n.Records().KnownClient("api", "long ago"); len(c.Grants) != 1 {
		t.Errorf("got %+v, want it to keep its grant", c)
	}
}

func TestTheLeaderBeginsHistoriesByItself(t *testing.T) {
	bubble.Run(t, testTheLeaderBeginsHistoriesByItself)
}

func testTheLeaderBeginsHistoriesByItself(t *testing.T) {
	n := newUpgradingNode(t)
	n.put("acme", `"month":{"day":3},"expires":"2031-03-20T00:00:00Z"`)
	n.protocol.Store(format.Bills)
	eventually(t, "a history", func() bool { return len(n.Records().GetClient("api", "acme").Past()) > 0 })
}
