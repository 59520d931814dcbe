package integration

import (
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestTheLastHoursOfASubscriptionGetNoNewAllowance(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const signUp, end = `{"tier":"pro","start":"2031-01-17T11:30:00Z"`, `"2031-02-17T11:30:00Z"`
		s := newSeller(t, "2031-01-17")
		s.set("at-once", budgetGrant("pay", 200))
		s.set("at-once", signUp+`,"tier_until":`+end+`}`)
		later := map[string]string{"cancels": "tier_until", "expires": "expires", "renews": "tier_until", "resumes": "tier_until"}
		s.has("at-once", 1100, 100, 1200, "02-17 11:30")
		for id := range later {
			s.set(id, signUp+"}")
			s.set(id, budgetGrant("pay", 200))
			s.has(id, 1100, 100, 1200, "02-17 00:00")
		}
		s.skipTo("2031-02-10")
		for id, field := range later {
			s.set(id, `{"`+field+`":`+end+`}`)
		}
		s.set("resumes", `{"tier":"pro"}`)
		s.restartAll()

		s.skipTo("2031-02-17 00:10:00")
		s.has("resumes", 1, 999, 1000, "03-17 00:00")
		for _, id := range []string{"at-once", "cancels", "expires", "renews"} {
			s.set(id, `{"note":"a later change"}`)
			s.has(id, 10, 90, 1200, "02-17 11:30")
		}
		s.set("renews", `{"tier":"pro"}`)
		s.has("renews", 1, 999, 1000, "03-17 00:00")

		s.skipTo("2031-02-17 11:31:00")
		for _, id := range []string{"at-once", "cancels", "expires"} {
			s.has(id, 1, 99, 100, "03-17 00:00")
		}
		s.bills("key=api_key%3Dcancels", "#,plan,budget,2031-01-17,2031-02-16,1100,hits,0,0,")
		s.bills("key=api_key%3Dcancels&period=current", "#,plan,budget,2031-02-17,2031-03-16,11,hits,0,0,")
	})
}

func TestAWithdrawalLastsAsLongAsItsGrant(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const forAYear = `{"grants":{"year":{"limit":"plan/budget","amount":50,"until":"2032-01-01"}}}`
		clients := []struct {
			id        string
			patches   []string
			now, next uint64
		}{
			{"whole", []string{budgetGrant("r", -50), budgetGrant("r", -50)}, 100, 100},
			{"parts", []string{budgetGrant("r", -20), budgetGrant("s", -10)}, 120, 120},
			{"not-covered", []string{budgetGrant("r", -60)}, 90, 150},
			{"two-ends", []string{budgetGrant("top-up", 20), budgetGrant("r", -20)}, 150, 150},
		}
		s := newSeller(t, "2031-01-17")
		for _, c := range clients {
			for _, fields := range append([]string{forAYear}, c.patches...) {
				s.set(c.id, fields)
			}
			s.has(c.id, 0, c.now, c.now, "")
		}
		s.skipTo("2031-03-17")
		for _, c := range clients {
			s.set(c.id, `{"note":"a later change"}`)
			s.has(c.id, 0, c.next, c.next, "")
		}
	})
}

func TestUseThatAnExtraAllowanceCoveredTakesNoPaidCredit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const gift = `{"grants":{"gift":{"limit":"plan/budget","amount":200,"until":"2031-01-18"}}}`
		const override = `{"overrides":{"plan":{"budget":{"rate":"300/month","until":"2031-01-18"}}}}`
		clients := []struct {
			id      string
			patches []string
			used    uint32
			// left is what the client has after it has bought 40.
			left, limit uint64
		}{
			{"gift", []string{gift}, 150, 40, 140},
			{"override", []string{override}, 150, 40, 140},
			{"within-the-plan", []string{gift}, 70, 70, 140},
			{"beyond-the-gift", []string{gift, budgetGrant("earlier", 50)}, 320, 70, 190},
		}
		s := newSeller(t, "2031-01-17")
		for _, c := range clients {
			for _, fields := range c.patches {
				s.set(c.id, fields)
			}
			s.ask(0, c.id, c.used)
		}
		s.skipTo("2031-01-20")
		for _, c := range clients {
			s.set(c.id, budgetGrant("pay", 40), "!warnings")
			s.has(c.id, 30, c.left-30, c.limit, "02-01 00:00")
		}
		s.restartAll()
		for _, c := range clients {
			s.set(c.id, budgetGrant("more", 1))
			s.has(c.id, 0, c.left-29, c.limit+1, "02-01 00:00")
		}
		s.bills("key=api_key%3Dgift&period=current", "#,plan,budget,2031-01-01,2031-01-31,180,hits,0,0,")
	})
}
