package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAMoveToTodayKeepsTheGrantsOfThatDay(t *testing.T) {
	bubble.Run(t, testAMoveToTodayKeepsTheGrantsOfThatDay)
}

func testAMoveToTodayKeepsTheGrantsOfThatDay(t *testing.T) {
	grant := func(id string, amount int) string {
		return fmt.Sprintf(`{"grants":{%q:{"limit":"plan/budget","amount":%d}}}`, id, amount)
	}
	const move = `{"month":{"day":17}}`
	// Each client has 100 a month. Its record is changed on the 16th at 20:00 UTC, and on the 17th at noon.
	clients := []struct {
		id               string
		yesterday, today []string
		move             string
		limit            uint64
		// ended is how the response to the move names the grants that it ends.
		ended string
	}{
		{"today", nil, []string{grant("a", 20)}, move, 120, ""},
		{"both-days", []string{grant("a", 20), grant("b", 1)}, []string{grant("c", 7)}, move, 107,
			"a (20 of plan/budget), b (1 of plan/budget)"},
		{"with-the-move", nil, nil, `{"month":{"day":17},"grants":{"a":{"limit":"plan/budget","amount":20}}}`, 120, ""},
		{"part-refunded", nil, []string{grant("a", 20), grant("r", -5)}, move, 115, ""},
		{"withdrawn", nil, []string{grant("a", 20), grant("b", 7), `{"grants":{"a":null}}`}, move, 107, ""},
		{"earlier-refunded", []string{grant("a", 20)}, []string{grant("r", -20)}, move, 100,
			"a (20 of plan/budget), r (-20 of plan/budget)"},
		{"earlier-refunded-and-paid", []string{grant("a", 50)}, []string{grant("r", -50), grant("b", 20)}, move, 120,
			"a (50 of plan/budget), r (-50 of plan/budget)"},
		{"both-refunded", []string{grant("a", 50)}, []string{grant("r", -50), grant("b", 20), grant("s", -5)}, move, 115,
			"a (50 of plan/budget), r (-50 of plan/budget)"},
		{"refunded-together", []string{grant("a", 5)}, []string{grant("b", 20), grant("r", -25)}, move, 100,
			"a (5 of plan/budget), b (20 of plan/budget), r (-25 of plan/budget)"},
		{"earlier-withdrawn", []string{grant("a", 20)}, []string{grant("b", 30), `{"grants":{"a":null}}`}, move, 130,
			"a (20 of plan/budget), withdrawn:a (-20 of plan/budget)"},
		{"withdrawn-with-the-move", []string{grant("a", 20)}, nil, `{"month":{"day":17},"grants":{"a":null}}`, 100,
			"a (20 of plan/budget)"},
		{"today-in-tokyo", []string{grant("a", 20)}, nil, `{"month":{"day":17,"zone":"Asia/Tokyo"}}`, 120, ""},
		{"start", []string{grant("a", 20)}, nil, `{"start":"now"}`, 100, "a (20 of plan/budget)"},
	}
	s := newSeller(t, "2031-01-16 20:00:00")
	for _, c := range clients {
		for _, fields := range c.yesterday {
			s.set(c.id, fields)
		}
	}
	s.skipTo("2031-01-17")
	for _, c := range clients {
		for _, fields := range c.today {
			s.set(c.id, fields)
		}
		warning := "!have ended"
		if c.ended != "" {
			warning = "have ended with the previous one: " + c.ended + `"`
		}
		s.set(c.id, c.move, `"period":"2031-01-17..2031-02-16"`, warning)
		s.has(c.id, 1, c.limit-1, c.limit, "")
	}
	s.skipTo("2031-02-16")
	for _, c := range clients {
		s.set(c.id, `{"note":"a later change"}`, "!have ended")
		s.has(c.id, 0, c.limit-1, c.limit, "")
	}
	s.skipTo("2031-02-17")
	for _, c := range clients {
		s.has(c.id, 0, 100, 100, "")
	}
}

func TestAMoveToTodayKeepsGrantsByEveryRoute(t *testing.T) {
	bubble.Run(t, testAMoveToTodayKeepsGrantsByEveryRoute)
}

func testAMoveToTodayKeepsGrantsByEveryRoute(t *testing.T) {
	const ended = "old (20 of plan/budget)"
	s := newSeller(t, "2031-01-16")
	ids := []string{"sk-put", "sk-many", "sk-form", "sk-removed"}
	for _, id := range ids {
		s.set(id, `{"grants":{"old":{"limit":"plan/budget","amount":20}}}`)
	}
	s.skipTo("2031-01-17")
	for _, id := range ids {
		s.set(id, `{"grants":{"new":{"limit":"plan/budget","amount":7}}}`)
	}
	s.send(http.MethodPut, "sk-put", `{"month":{"day":17}}`, http.StatusOK)
	s.visit("/v1/clients", `{"domain":"api","id":"sk-many","month":{"day":17}}`, http.StatusOK)
	s.visit("/ui/customers/change?domain=api&value=sk-form", "what=month&day=17&why=asked", http.StatusOK, ended)
	s.send(http.MethodDelete, "sk-removed", "", http.StatusOK)
	s.set("sk-removed", `{"month":{"day":17}}`, ended, "!sk-removed") // the id is a secret
	for _, id := range ids {
		s.has(id, 1, 106, 107, "02-17 00:00")
	}
}

func TestAGrantMovesAlongAfterAnEditOfTheAnchor(t *testing.T) {
	bubble.Run(t, testAGrantMovesAlongAfterAnEditOfTheAnchor)
}

func testAGrantMovesAlongAfterAnEditOfTheAnchor(t *testing.T) {
	s := newSeller(t, "2031-01-17 09:00:00")
	s.set("sk-1", `{"grants":{"pay":{"limit":"plan/budget","amount":20}}}`)
	s.set("sk-3", `{"grants":{"pay":{"limit":"plan/budget","amount":20}}}`)
	s.skipTo("2031-01-17 10:00:00")
	s.cluster.Apply(s.cluster.Nodes[0], strings.ReplaceAll(fmt.Sprintf(plans, 1000), "/month}", "/month, anchor: {day: 20}}"))
	s.set("sk-1", `{"month":{"day":17}}`, "!have ended")
	// These changes come in the same second as the edit, so their grants have a time that lies before it.
	s.set("sk-2", `{"month":{"day":17},"grants":{"pay":{"limit":"plan/budget","amount":20}}}`)
	s.set("sk-3", `{"month":{"day":17}}`)
	s.set("sk-3", `{"grants":{"pay":null}}`)
	s.skipTo("2031-02-16")
	s.has("sk-1", 1, 119, 120, "02-17 00:00")
	s.has("sk-2", 1, 119, 120, "02-17 00:00")
	s.has("sk-3", 1, 99, 100, "02-17 00:00")
}

func TestAGrantThatHasMovedAlongCountsOnce(t *testing.T) {
	bubble.Run(t, testAGrantThatHasMovedAlongCountsOnce)
}

func testAGrantThatHasMovedAlongCountsOnce(t *testing.T) {
	const payment, move = `{"grants":{"pay":{"limit":"plan/budget","amount":20}}}`, `{"month":{"day":17}}`
	s := newSeller(t, "2031-01-17 09:00:00")
	s.set("sk-1", payment)
	s.set("sk-1", `{"grants":{"top-up":{"limit":"wallet/credit","amount":500}}}`)
	s.set("sk-1", `{"tier":"prepaid"}`)
	s.has("sk-1", 200, 300, 500, "")
	s.set("sk-1", `{"tier":null}`)
	s.set("sk-1", move, "!have ended")
	s.has("sk-1", 110, 10, 120, "02-17 00:00")
	for _, repeated := range []string{move, payment, `{"month":{"day":17,"zone":"UTC"}}`} {
		s.set("sk-1", repeated, "!have ended")
		s.has("sk-1", 0, 10, 120, "02-17 00:00")
	}
	s.restartAll()
	s.has("sk-1", 0, 10, 120, "02-17 00:00")
	s.set("sk-1", `{"grants":{"pay":null}}`)
	s.has("sk-1", 0, 0, 100, "02-17 00:00")
	s.set("sk-1", `{"tier":"prepaid"}`)
	s.has("sk-1", 0, 300, 500, "")
}
