package policystore

import (
	"testing"
	"time"

	"github.com/weir-io/weir/internal/billing/terms"
	"github.com/weir-io/weir/internal/test/bubble"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// An upgradingNode is a lone store whose log gets records as release v0.5.0 wrote them.
type upgradingNode struct {
	*testNode
	now setClock
}

func newUpgradingNode(t *testing.T) *upgradingNode {
	c, n := newTestCluster(t), new(upgradingNode)
	c.clock = &n.now
	n.skipTo("2031-01-02")
	n.testNode = c.lone(t.TempDir())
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

// put commits a record without a history.
func (n *upgradingNode) put(t *testing.T, id, fields string) {
	text := []byte(`{"domain":"api","id":"` + id + `",` + fields + "}")
	old := Change{Records: []*weirv1.RecordChange{{What: &weirv1.RecordChange_Client{Client: text}}}}
	old.Time = n.now.Load()
	entry, err := old.Entry()
	if err != nil {
		t.Fatal(err)
	}
	if res, err := n.commit(within(t, long), entry); err != nil || res.Err() != nil {
		t.Fatal(err, res.Err())
	}
	if !n.Records().GetClient("api", id).PredatesHistory() {
		t.Fatalf("the record %s has a history", id)
	}
}

const someCredit = `"grants":{"pi_1":{"limit":"wallet/credit","amount":500}}`

// The record has expired after both its own month and that of the policy have ended. Whether or not v0.5.0 has exported
// the policy's month since, the next row has no day that was billed before, or ends on the day on which that export did.
func TestARecordThatExpiresDuringTheUpgradeRepeatsNoPeriod(t *testing.T) {
	bubble.Run(t, testARecordThatExpiresDuringTheUpgradeRepeatsNoPeriod)
}

func testARecordThatExpiresDuringTheUpgradeRepeatsNoPeriod(t *testing.T) {
	n := newUpgradingNode(t)
	n.put(t, "acme", `"month":{"day":27},"expires":"2031-03-01T06:00:00Z"`)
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
	n.put(t, "long ago", `"month":{"day":17},"expires":"2031-02-20T00:00:00Z",`+someCredit) // v0.5.0 has exported all of February
	n.put(t, "lately", `"month":{"day":3},"expires":"2031-03-04T00:00:00Z"`)                // it has exported the days up to 2 March
	n.put(t, "later", `"month":{"day":3},"expires":"2031-03-20T00:00:00Z"`)
	n.skipTo("2031-03-05")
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
	n.put(t, "acme", `"month":{"day":3},"expires":"2031-03-20T00:00:00Z"`)
	n.stop()
	n.testNode = n.c.start(n.id, n.path)
	eventually(t, "a history", func() bool {
		c := n.Records().GetClient("api", "acme")
		return c != nil && len(c.Past()) > 0
	})
}
