package integration

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func budgetGrant(id string, amount int) string {
	return fmt.Sprintf(`{"grants":{%q:{"limit":"plan/budget","amount":%d}}}`, id, amount)
}

func TestASignUpThatComesLateOrTwiceKeepsPaidCredit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const signUp, now = `{"tier":"pro","start":"2031-01-17T11:00:00Z"}`, `{"tier":"pro","start":"now"}`
		s := newSeller(t, "2031-01-16")
		s.set("overtaken", budgetGrant("old", 30))
		s.skipTo("2031-01-17")
		for _, id := range []string{"overtaken", "two-days-late"} {
			s.set(id, budgetGrant("pay", 200))
		}
		s.set("overtaken", signUp, "previous one: old (30 of plan/budget)\"")
		s.has("overtaken", 0, 1200, 1200, "")

		s.set("now", now)
		s.set("now", budgetGrant("pay", 200))
		s.has("now", 100, 1100, 1200, "02-17 00:00")
		s.skipTo("2031-01-18 09:00:00")
		s.set("now", now, "!changes", "were ignored: start;")
		s.has("now", 0, 1100, 1200, "02-17 00:00")
		s.bills("since=2031-01-17")

		s.skipTo("2031-01-19")
		s.set("two-days-late", signUp, "!have ended")
		s.has("two-days-late", 1, 1199, 1200, "02-17 00:00")
		s.set("now", now, `"period":"2031-01-19..2031-02-18"`)

		for range 2 {
			s.send(http.MethodPut, "whole", signUp, http.StatusOK)
		}
		s.has("whole", 1, 999, 1000, "02-17 00:00")

		s.skipTo("2031-01-31")
		s.set("next-month", budgetGrant("pay", 200))
		s.skipTo("2031-02-01")
		s.set("next-month", `{"tier":"pro","start":"2031-01-31T11:00:00Z"}`)
		s.has("next-month", 1, 1199, 1200, "02-28 00:00")
	})
}

func TestAStartOnTheFirstDayKeepsThePeriod(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const upgrade, renewal = `{"tier":"pro","start":"2031-01-17T11:30:00Z"}`, `{"tier":"pro","start":"2031-02-17T11:00:00Z"}`
		s := newSeller(t, "2031-01-17")
		s.set("sk-1", `{"start":"2031-01-17T11:00:00Z"}`)
		s.has("sk-1", 10, 90, 100, "02-17 00:00")
		s.set("sk-1", upgrade, "+ tier: pro")
		s.has("sk-1", 0, 990, 1000, "02-17 00:00")

		s.skipTo("2031-02-18")
		s.set("sk-1", budgetGrant("pay", 200))
		s.has("sk-1", 100, 1100, 1200, "03-17 00:00")
		s.set("sk-1", renewal, `"period":"2031-02-17..2031-03-16"`)
		s.set("sk-1", `{"tier_until":"period","next_access":"block"}`)
		s.set("sk-1", renewal, "!changes", "were ignored: next_access, tier_until;")
		s.restartAll()
		s.has("sk-1", 0, 1100, 1200, "03-17 00:00")
		s.skipTo("2031-02-20")
		s.bills("since=2031-01-25", "#,plan,budget,2031-01-17,2031-02-16,10,hits,0,0,")

		s.skipTo("2031-03-17")
		s.set("sk-1", `{"start":"2031-03-17T11:00:00Z"}`, "- next_access: block")
		s.has("sk-1", 1, 999, 1000, "04-17 00:00")

		s.skipTo("2031-04-01") // the policy's month begins, and a sign-up still leaves the free use behind
		s.has("sk-2", 50, 50, 100, "")
		s.set("sk-2", `{"tier":"pro","start":"2031-04-01T11:59:00Z"}`)
		s.has("sk-2", 0, 1000, 1000, "")
	})
}

func TestWhatCancelsTheEndOfATier(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const whole = `{"tier":"pro","start":"2031-01-17T11:00:00Z","tier_until":"period","next_access":"block"}`
		s := newSeller(t, "2031-01-17")
		s.set("sk-1", `{"tier":"pro","start":"2031-01-17T11:00:00Z"}`)
		s.set("sk-1", whole, "!changes", "were ignored: next_access, tier_until;")
		s.set("sk-1", `{"tier_until":"period","next_access":"block"}`)
		s.set("sk-1", whole, "!warnings")
		s.set("sk-1", `{"tier_until":"2031-02-16T00:00:00Z"}`, "~ tier_until", "!next_access")
		s.set("trial", `{"tier":"pro","tier_until":"2031-01-20T00:00:00Z","next_access":"block"}`)
		s.set("trial", `{"tier_until":"2031-01-21T00:00:00Z","next_tier":"free"}`, "- next_access: block")

		s.skipTo("2031-02-02")
		s.set("sk-1", `{"start":"2030-12-01T00:00:00Z"}`, "!changes")
		s.set("sk-1", `{"start":"2031-02-02T11:00:00Z"}`, "- next_access: block")
		s.set("trial", `{"start":"2031-02-02T11:00:00Z"}`, "~ tier: pro")
		s.skipTo("2031-02-18")
		s.has("sk-1", 1, 999, 1000, "03-02 00:00")
		s.has("trial", 1, 99, 100, "03-02 00:00")
	})
}
