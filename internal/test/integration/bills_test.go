package integration

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// export returns the rows of a bill without the hashes of their accounts and without their ids.
func (s *seller) export(query string) []string {
	s.Helper()
	text := s.visit("/v1/billing?domain=api&format=csv&"+query, "", http.StatusOK)
	text = regexp.MustCompile(`#\w{12}|id=\w{32}|\b[0-9a-f]{24}\b`).ReplaceAllString(text, "#")
	text = strings.ReplaceAll(text, ",\n", "\n") // a row without losses
	return strings.Split(strings.TrimSpace(text), "\n")[1:]
}

func (s *seller) exports(query string, want ...string) {
	s.Helper()
	if got := s.export(query); !slices.Equal(got, want) {
		s.Fatalf("%s: got\n%s\nwant\n%s", query, strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func (s *seller) restartAll() {
	for _, n := range slices.Clone(s.cluster.Nodes) {
		s.cluster.Leave(n)
		s.cluster.Restart(n)
		s.cluster.WaitReady()
	}
	s.cluster.Nodes = s.cluster.Running()
}

func TestACustomerWhoLeavesIsBilledOnce(t *testing.T) {
	bubble.Run(t, testACustomerWhoLeavesIsBilledOnce)
}

func testACustomerWhoLeavesIsBilledOnce(t *testing.T) {
	s := newSeller(t, "2031-02-18")
	s.set("sk-1", `{"tier":"pro","month":{"day":17},"labels":{"stripe":"cus_1"}}`, `"period":"2031-02-17..2031-03-16"`)
	s.has("sk-1", 100, 900, 1000, "03-17 00:00")
	s.skipTo("2031-03-15")
	s.has("sk-1", 20, 880, 1000, "03-17 00:00")
	s.send(http.MethodDelete, "sk-1", "", http.StatusOK)
	s.set("sk-1", `{"grants":{"re_1":{"limit":"wallet/credit","amount":-5}}}`, "!created", "+ grants.re_1", "has no record")
	s.has("sk-1", 0, 0, 100, "03-17 00:00")
	s.skipTo("2031-03-20")
	s.has("sk-1", 5, 95, 100, "04-01 00:00")
	s.restartAll()
	s.skipTo("2031-04-01")
	s.exports("since=2031-03-01&labels=tier,stripe",
		"#,plan,budget,2031-02-17,2031-03-16,120,hits,0,0,,pro,cus_1,#,2031-03-17T00:05:00Z,0,pro 2031-02-18..2031-03-15",
		"#,plan,budget,2031-03-17,2031-03-31,5,hits,0,0,,,cus_1,#,2031-04-01T00:05:00Z,0,")

	s.visit("/v1/keys/forget", `{"attribute":"api_key","value":"sk-1"}`, http.StatusOK)
	s.agree()
	s.exports("since=2031-03-01&labels=stripe",
		"#,plan,budget,2031-02-17,2031-03-16,120,hits,0,0,,,,2031-03-17T00:05:00Z,0,",
		"#,plan,budget,2031-03-17,2031-03-31,5,hits,0,0,,,,2031-04-01T00:05:00Z,0,")
	s.visit("/ui/billing.csv?domain=api", "", http.StatusOK, "label.account", "!stripe")
}

func TestAZoneThatChangesOnTheDayOfRenewal(t *testing.T) {
	bubble.Run(t, testAZoneThatChangesOnTheDayOfRenewal)
}

func testAZoneThatChangesOnTheDayOfRenewal(t *testing.T) {
	s := newSeller(t, "2031-02-18")
	s.set("sk-1", `{"month":{"day":15}}`)
	s.has("sk-1", 15, 85, 100, "03-15 00:00")
	s.skipTo("2031-03-15 03:00:00")
	s.set("sk-1", `{"month":{"zone":"America/Los_Angeles"}}`, `"period":"2031-03-15..2031-04-14"`)
	s.has("sk-1", 60, 40, 100, "04-15 07:00")
	s.bills("", "#,plan,budget,2031-02-15,2031-03-14,15,hits,0,0,")
	s.bills("period=current", "#,plan,budget,2031-03-15,2031-04-14,60,hits,0,0,")
}

func TestBillAndQuotaAgreeAfterAMoveWest(t *testing.T) {
	bubble.Run(t, testBillAndQuotaAgreeAfterAMoveWest)
}

func testBillAndQuotaAgreeAfterAMoveWest(t *testing.T) {
	s := newSeller(t, "2031-02-12")
	s.set("sk-1", `{"start":"2031-02-12T11:59:00Z"}`)
	s.skipTo("2031-02-13 04:40:00")
	s.has("sk-1", 15, 85, 100, "03-12 00:00")
	s.set("sk-1", `{"month":{"day":13,"zone":"America/Los_Angeles"}}`, `"period":"2031-02-12..2031-02-12"`)
	s.has("sk-1", 0, 85, 100, "02-13 08:00")
	s.bills("period=current", "#,plan,budget,2031-02-12,2031-02-12,15,hits,0,0,")
	s.skipTo("2031-02-13 09:00:00")
	s.has("sk-1", 7, 93, 100, "03-13 07:00")
	s.bills("period=current", "#,plan,budget,2031-02-13,2031-03-12,7,hits,0,0,")
	s.skipTo("2031-02-15")
	s.bills("", "#,plan,budget,2031-02-12,2031-02-12,15,hits,0,0,")
}

func TestAStartLeavesEarlierUseBehind(t *testing.T) { bubble.Run(t, testAStartLeavesEarlierUseBehind) }

func testAStartLeavesEarlierUseBehind(t *testing.T) {
	s := newSeller(t, "2031-01-20")
	s.has("sk-1", 100, 0, 100, "02-01 00:00")
	const signUp = `{"tier":"pro","labels":{"stripe":"cus_1"},"start":"2031-01-20T11:59:00Z"}`
	s.set("sk-1", signUp, `"period":"2031-01-20..2031-02-19"`, "+ month.day: 20")
	s.has("sk-1", 7, 993, 1000, "02-20 00:00")
	s.skipTo("2031-01-22")
	s.set("sk-1", signUp, "!changes")
	s.has("sk-1", 1, 992, 1000, "02-20 00:00")
	s.exports("labels=tier,stripe", "#,plan,budget,2031-01-01,2031-01-20,100,hits,0,0,,,,#,2031-01-21T00:05:00Z,0,")

	s.skipTo("2031-01-28")
	s.set("sk-1", `{"month":{"day":28}}`, `"period":"2031-01-28..2031-02-27"`)
	s.has("sk-1", 10, 990, 1000, "02-28 00:00")
	s.set("sk-1", signUp, "!changes")
	s.skipTo("2031-01-29")
	s.bills("", "#,plan,budget,2031-01-20,2031-01-27,8,hits,0,0,")
	s.send(http.MethodPatch, "sk-1", `{"start":"2031-02-01T00:00:00Z"}`, http.StatusBadRequest, "in the future")
}

func TestASignUpThatIsRepeatedUndoesNothing(t *testing.T) {
	bubble.Run(t, testASignUpThatIsRepeatedUndoesNothing)
}

func testASignUpThatIsRepeatedUndoesNothing(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	const signUp = `{"tier":"pro","start":"2031-01-10T11:59:00Z"}`
	s.set("sk-1", signUp)
	s.set("sk-1", `{"tier_until":"period","next_access":"block"}`)
	s.set("sk-1", signUp, "!changes")
	s.set("sk-1", `{"tier":"pro","grants":{"top-up":{"limit":"plan/budget","amount":500}}}`)
	s.has("sk-1", 1500, 0, 1500, "02-10 00:00")

	s.skipTo("2031-01-12")
	s.set("sk-1", `{"tier":null,"start":"2031-01-12T11:59:00Z"}`)
	s.set("sk-1", signUp, "!changes", "known already")
	s.has("sk-1", 10, 90, 100, "02-12 00:00")

	s.skipTo("2031-02-12")
	s.has("sk-1", 30, 70, 100, "03-12 00:00")
	s.set("sk-1", `{"start":"2031-02-12T11:59:00Z"}`) // a renewal
	s.has("sk-1", 0, 70, 100, "03-12 00:00")
	s.send(http.MethodDelete, "sk-1", "", http.StatusOK)
	s.set("sk-1", signUp, "!created")
	s.send(http.MethodGet, "sk-1", "", http.StatusNotFound)
}

func TestAFirstDayKeepsTheUseSinceThen(t *testing.T) {
	bubble.Run(t, testAFirstDayKeepsTheUseSinceThen)
}

func testAFirstDayKeepsTheUseSinceThen(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.has("sk-1", 30, 70, 100, "")
	s.has("sk-2", 1, 99, 100, "")
	s.skipTo("2031-01-18")
	s.has("sk-1", 20, 50, 100, "")
	s.skipTo("2031-01-25")
	s.set("sk-1", `{"month":{"day":17}}`, `"period":"2031-01-17..2031-02-16"`)
	s.has("sk-1", 0, 80, 100, "02-17 00:00")
	s.bills("period=current&key=sk-1", "#,plan,budget,2031-01-17,2031-02-16,20,hits,0,0,")
	s.skipTo("2031-02-03")
	s.bills("key=sk-1", "#,plan,budget,2031-01-01,2031-01-16,30,hits,0,0,")

	s.set("sk-2", `{"month":{"day":9}}`) // January was billed already
	s.has("sk-2", 2, 98, 100, "02-09 00:00")
	s.bills("key=sk-2", "#,plan,budget,2031-01-01,2031-01-31,1,hits,0,0,")
	s.bills("period=current&key=sk-2", "#,plan,budget,2031-02-01,2031-02-08,2,hits,0,0,")
}

func TestALateSettlementIsAnAdjustment(t *testing.T) {
	bubble.Run(t, testALateSettlementIsAnAdjustment)
}

func testALateSettlementIsAnAdjustment(t *testing.T) {
	s := newSeller(t, "2031-01-31 23:58:00")
	reserve := apitest.Request("api", "api_key", "sk-1")
	reserve.Reserve, reserve.Hits = true, 40
	var open [2][]byte
	for i := range open {
		v, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), reserve)
		if err != nil {
			t.Fatal(err)
		}
		open[i] = v.GetReservation()
	}
	settle := func(reservation []byte) {
		if _, err := s.cluster.Nodes[1].Limiter.Settle(t.Context(), &weirv1.SettleRequest{Reservation: reservation, Hits: 3}); err != nil {
			t.Fatal(err)
		}
	}
	s.skipTo("2031-02-01 00:03:00")
	settle(open[0])
	s.skipTo("2031-02-01 00:06:00")
	const january = "#,plan,budget,2031-01-01,2031-01-31,43,hits,0,40,,#,2031-02-01T00:05:00Z,0,"
	s.exports("", january)
	settle(open[1])
	s.restartAll()
	s.exports("", january)
	s.exports("period=2031-01", january)
	s.exports("period=current", "#,plan,budget,2031-02-01,2031-02-28,-37,hits,0,0,,,,-37,")
	s.visit("/v1/ledger?domain=api&format=csv&period=2031-01", "", http.StatusOK, ",6,hits,")
}

func TestALateReportIsAnAdjustment(t *testing.T) { bubble.Run(t, testALateReportIsAnAdjustment) }

func testALateReportIsAnAdjustment(t *testing.T) {
	s := newSeller(t, "2031-02-01 00:03:00")
	report := func(id string, hits uint32) {
		r := apitest.Request("api", "api_key", "sk-1")
		r.Report, r.Age, r.IdempotencyKey, r.Hits = true, 900, id, hits
		if _, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	report("before the close", 40)
	s.skipTo("2031-02-01 00:06:00")
	const january = "#,plan,budget,2031-01-01,2031-01-31,40,hits,0,0,,#,2031-02-01T00:05:00Z,0,"
	s.exports("", january)
	report("after the close", 3)
	s.exports("", january)
	s.exports("period=current", "#,plan,budget,2031-02-01,2031-02-28,3,hits,0,0,,,,3,")
}

func TestAnEditOfTheAnchorLeavesClosedPeriodsAlone(t *testing.T) {
	bubble.Run(t, testAnEditOfTheAnchorLeavesClosedPeriodsAlone)
}

func testAnEditOfTheAnchorLeavesClosedPeriodsAlone(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	anchored := func(day int) string {
		return strings.ReplaceAll(fmt.Sprintf(plans, 1000), "/month}", fmt.Sprintf("/month, anchor: {day: %d}}", day))
	}
	s.cluster.Apply(s.cluster.Nodes[0], anchored(28))
	s.set("sk-2", `{"month":{"day":3}}`)
	s.has("sk-1", 10, 90, 100, "01-28 00:00")
	s.has("sk-2", 20, 80, 100, "02-03 00:00")
	s.skipTo("2031-02-05")
	closed := s.export("")
	s.cluster.Apply(s.cluster.Nodes[0], anchored(20))
	s.has("sk-1", 1, 99, 100, "02-20 00:00")
	s.exports("", closed...)
	s.cluster.Apply(s.cluster.Nodes[0], "domain: api\npolicies: []")
	s.restartAll()
	s.exports("", closed...)
	s.bills("period=current", "#,plan,budget,2031-01-28,2031-02-19,1,hits,0,0,")
}

func TestARolloutMovesTheMonthAtItsPromotion(t *testing.T) {
	for name, tt := range map[string]struct{ meter, month, ends string }{
		"anchor":        {"true", "anchor: {day: 20}", "02-20 00:00"},
		"zone":          {"true", "anchor: {day: 20}, zone: Asia/Tokyo", "02-19 15:00"},
		"zone of meter": {"{zone: Europe/Berlin}", "anchor: {day: 20}", "02-20 00:00"},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s := newSeller(t, "2031-01-10")
			admin, current := s.cluster.Nodes[0].Admin, strings.ReplaceAll(fmt.Sprintf(plans, 1000), "true", tt.meter)
			s.cluster.Apply(s.cluster.Nodes[0], current)
			rollOut := func() {
				text := strings.ReplaceAll(current, "100/month}", "200/month}")
				text = strings.ReplaceAll(text, "/month}", "/month, "+tt.month+"}")
				in := &weirv1.StartRolloutRequest{
					Documents: []*weirv1.Document{{Text: text}}, Stages: []string{"100"}, ChangeReason: "another month",
				}
				if _, err := admin.StartRollout(s.Context(), in); err != nil {
					t.Fatal(err)
				}
				s.agree()
			}
			move := func(move weirv1.RolloutMove) {
				in := &weirv1.MoveRolloutRequest{Domain: "api", Move: move, ChangeReason: "it is time"}
				if _, err := admin.MoveRollout(s.Context(), in); err != nil {
					t.Fatal(err)
				}
				s.agree()
			}
			s.has("sk-1", 10, 90, 100, "02-01 00:00")
			rollOut()
			s.has("sk-1", 1, 189, 200, "02-01 00:00")
			s.skipTo("2031-01-22")
			s.has("sk-1", 1, 188, 200, "02-01 00:00")
			s.bills("period=current&key=sk-1", "#,plan,budget,2031-01-01,2031-01-31,12,hits,0,0,")
			move(weirv1.RolloutMove_ROLLOUT_MOVE_ABORT)
			s.has("sk-1", 1, 87, 100, "02-01 00:00")
			rollOut()
			s.has("sk-1", 1, 186, 200, "02-01 00:00")
			move(weirv1.RolloutMove_ROLLOUT_MOVE_PROMOTE)
			s.has("sk-1", 1, 185, 200, tt.ends)
			s.bills("period=current&key=sk-1", "#,plan,budget,2031-01-01,2031-02-19,15,hits,0,0,")
		})
	}
}

func TestAnIdleKeyKeepsItsCountInAPeriodThatAnEditProlongs(t *testing.T) {
	bubble.Run(t, testAnIdleKeyKeepsItsCountInAPeriodThatAnEditProlongs)
}

func testAnIdleKeyKeepsItsCountInAPeriodThatAnEditProlongs(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.has("sk-1", 60, 40, 100, "02-01 00:00")
	s.has("sk-2", 60, 40, 100, "02-01 00:00")
	s.skipTo("2031-01-25")
	s.cluster.Apply(s.cluster.Nodes[0], strings.ReplaceAll(fmt.Sprintf(plans, 1000), "/month}", "/month, anchor: {day: 20}}"))
	s.skipTo("2031-02-10")
	s.restartAll() // only the buckets that are still needed are saved
	s.has("sk-1", 1, 39, 100, "02-20 00:00")
	s.bills("period=current&key=sk-1", "#,plan,budget,2031-01-01,2031-02-19,61,hits,0,0,")
	s.skipTo("2031-02-20")
	s.has("sk-1", 1, 99, 100, "03-20 00:00")
	s.has("sk-2", 1, 99, 100, "03-20 00:00")
}

func TestAGrantEndsWithThePeriodThatAnEditMoves(t *testing.T) {
	const grant = `{"grants":{"pay":{"limit":"plan/budget","amount":50}}}`
	anchor := func(s *seller, day int) {
		month := fmt.Sprintf("/month, anchor: {day: %d}}", day)
		s.cluster.Apply(s.cluster.Nodes[0], strings.ReplaceAll(fmt.Sprintf(plans, 1000), "/month}", month))
	}
	bubble.Subtest(t, "prolonged", func(t *testing.T) {
		s := newSeller(t, "2031-01-02")
		s.set("sk-1", grant)
		s.set("sk-2", grant)
		s.has("sk-1", 10, 140, 150, "02-01 00:00")
		s.skipTo("2031-01-25")
		anchor(s, 20)
		s.send(http.MethodGet, "sk-1", "", http.StatusOK, `"until":"2031-02-20T00:00:00Z"`)
		s.skipTo("2031-02-10")
		s.set("sk-2", `{"labels":{"seat":"1"}}`) // a change drops the old grants that have ended
		s.has("sk-1", 1, 139, 150, "02-20 00:00")
		s.has("sk-2", 1, 149, 150, "02-20 00:00")
		s.skipTo("2031-02-20")
		s.has("sk-1", 1, 99, 100, "03-20 00:00")
		s.has("sk-2", 1, 99, 100, "03-20 00:00")
	})
	bubble.Subtest(t, "shortened", func(t *testing.T) {
		s := newSeller(t, "2031-01-02")
		s.set("sk-1", grant)
		s.set("sk-2", grant)
		s.set("sk-3", `{"grants":{"gift":{"limit":"plan/budget","amount":50,"until":"2031-02-01T00:00:00Z"}}}`)
		s.skipTo("2031-01-10")
		anchor(s, 20)
		s.has("sk-1", 10, 140, 150, "01-20 00:00")
		s.skipTo("2031-01-21")
		s.set("sk-2", `{"labels":{"seat":"1"}}`)
		s.has("sk-1", 1, 99, 100, "02-20 00:00")
		s.has("sk-2", 1, 99, 100, "02-20 00:00")
		s.has("sk-3", 1, 149, 150, "02-20 00:00")
	})
}

func TestAGrantOfAnUnmeteredQuotaEndsWithThePeriodThatAnEditMoves(t *testing.T) {
	bubble.Run(t, testAGrantOfAnUnmeteredQuotaEndsWithThePeriodThatAnEditMoves)
}

func testAGrantOfAnUnmeteredQuotaEndsWithThePeriodThatAnEditMoves(t *testing.T) {
	s := newSeller(t, "2031-01-02")
	unmetered := strings.ReplaceAll(fmt.Sprintf(plans, 1000), "meter: true", "meter: false")
	anchor := func(day int) {
		s.cluster.Apply(s.cluster.Nodes[0], strings.ReplaceAll(unmetered, "/month}", fmt.Sprintf("/month, anchor: {day: %d}}", day)))
	}
	anchor(1)
	s.set("sk-1", `{"grants":{"first":{"limit":"plan/budget","amount":50}}}`)
	s.has("sk-1", 10, 140, 150, "02-01 00:00")
	s.skipTo("2031-01-25")
	anchor(20)
	s.has("sk-1", 1, 139, 150, "02-20 00:00")
	s.skipTo("2031-02-10")
	s.has("sk-1", 1, 138, 150, "02-20 00:00")
	s.skipTo("2031-02-20")
	s.has("sk-1", 1, 99, 100, "03-20 00:00")

	s.set("sk-1", `{"grants":{"second":{"limit":"plan/budget","amount":50}}}`)
	anchor(25)
	s.has("sk-1", 1, 148, 150, "02-25 00:00")
	s.skipTo("2031-02-26")
	s.has("sk-1", 1, 99, 100, "03-25 00:00")
}

func TestBillsKeepAnEditedMonthAfterTheMeterIsRemoved(t *testing.T) {
	bubble.Run(t, testBillsKeepAnEditedMonthAfterTheMeterIsRemoved)
}

func testBillsKeepAnEditedMonthAfterTheMeterIsRemoved(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	anchored := strings.ReplaceAll(fmt.Sprintf(plans, 1000), "/month}", "/month, anchor: {day: 20}}")
	s.cluster.Apply(s.cluster.Nodes[0], anchored)
	s.skipTo("2031-01-25")
	s.has("sk-1", 10, 90, 100, "02-20 00:00")
	s.cluster.Apply(s.cluster.Nodes[0], strings.ReplaceAll(anchored, "meter: true", "meter: false"))
	s.skipTo("2031-02-21")
	s.bills("", "#,plan,budget,2031-01-20,2031-02-19,10,hits,0,0,")
}

// A first record lets its period claim days before the client came. Those must not make it seem longer than the ledger.
func TestAFirstPeriodThatIsProlongedDoesNotExpire(t *testing.T) {
	bubble.Run(t, testAFirstPeriodThatIsProlongedDoesNotExpire)
}

func testAFirstPeriodThatIsProlongedDoesNotExpire(t *testing.T) {
	s := newSeller(t, "2031-01-02")
	s.set("sk-1", `{"month":{"day":6}}`, `"period":"2030-12-06..2031-01-05"`)
	s.has("sk-1", 10, 90, 100, "01-06 00:00")
	s.set("sk-1", `{"month":{"day":30}}`)
	s.skipTo("2031-01-25")
	s.set("sk-1", `{"month":{"day":20}}`)
	s.skipTo("2031-02-21")
	s.bills("", "#,plan,budget,2031-01-01,2031-02-19,10,hits,0,0,")
}

func TestALateReportFromBeforeAStartIsNoUseOfTheSubscription(t *testing.T) {
	bubble.Run(t, testALateReportFromBeforeAStartIsNoUseOfTheSubscription)
}

func testALateReportFromBeforeAStartIsNoUseOfTheSubscription(t *testing.T) {
	s := newSeller(t, "2031-01-20")
	s.set("sk-1", `{"tier":"pro","start":"2031-01-20T11:59:00Z"}`)
	s.has("sk-1", 7, 993, 1000, "02-20 00:00")
	s.skipTo("2031-01-22")
	s.visit("/v1/check", `{"domain":"api","attributes":{"api_key":"sk-1"},"hits":30,"age":518400,"idempotency_key":"a"}`, http.StatusOK)
	for _, day := range []string{"2031-02-21", "2031-03-23"} { // by then the ledger has dropped the day of those hits
		s.skipTo(day)
		s.exports("since=2031-02-20", "#,plan,budget,2031-01-20,2031-02-19,37,hits,0,0,,#,2031-02-20T00:05:00Z,30,pro 2031-01-20..2031-02-19")
	}
}

func TestATierThatEnds(t *testing.T) { bubble.Run(t, testATierThatEnds) }

func testATierThatEnds(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.set("sk-1", `{"tier":"pro","tier_until":"2031-01-24 00:00:00Z"}`)
	s.has("sk-1", 50, 950, 1000, "")
	s.skipTo("2031-01-24")
	s.has("sk-1", 0, 50, 100, "")
	s.visit("/v1/clients/api?tier=pro", "", http.StatusOK, `"clients":[]`)

	const cancel = `{"tier_until":"period","next_access":"block"}`
	s.set("sk-2", `{"tier":"pro","tier_until":"2031-01-20T00:00:00Z"}`)
	s.set("sk-2", cancel, "- tier: pro", "+ next_access: block") // after its trial
	s.set("sk-1", `{"tier":"pro"}`, "- tier_until")
	s.set("sk-1", cancel, "+ tier_until: 2031-02-01T00:00:00Z")
	s.has("sk-1", 1, 949, 1000, "")
	s.skipTo("2031-02-01")
	s.set("sk-1", cancel, "!changes")
	if s.ask(0, "sk-1", 1).GetAllowed() {
		t.Fatal("a customer that has cancelled is served")
	}
	s.exports("labels=tier",
		"#,plan,budget,2031-01-01,2031-01-31,51,hits,0,0,,pro,#,2031-02-01T00:05:00Z,0,pro 2031-01-10..2031-01-23; pro 2031-01-24..2031-01-31")
	s.set("sk-1", `{"tier":"pro"}`)
	s.has("sk-1", 1, 999, 1000, "")
	s.send(http.MethodPatch, "sk-1", `{"next_tier":"free"}`, http.StatusBadRequest, "tier_until: missing")
}

func TestARemovedClientShowsItsDebt(t *testing.T) { bubble.Run(t, testARemovedClientShowsItsDebt) }

func testARemovedClientShowsItsDebt(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	s.set("sk-1", `{"tier":"prepaid","grants":{"pi_1":{"limit":"wallet/credit","amount":1000}}}`)
	s.has("sk-1", 330, 670, 1000, "")
	s.set("sk-1", `{"grants":{"pi_1":null}}`)
	s.send(http.MethodDelete, "sk-1", "", http.StatusOK)
	poll.Eventually(t, "the debt", poll.True(func() bool {
		return strings.Contains(s.send(http.MethodGet, "sk-1", "", http.StatusNotFound), "0 of wallet/credit, and owes 330")
	}))
}

func TestABalanceOutlivesTheRecord(t *testing.T) { bubble.Run(t, testABalanceOutlivesTheRecord) }

func testABalanceOutlivesTheRecord(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	credit := func(id string, amount int) string {
		return fmt.Sprintf(`{"grants":{%q:{"limit":"wallet/credit","amount":%d}}}`, id, amount)
	}
	s.set("sk-1", `{"tier":"prepaid","labels":{"name":"Zebra"}}`)
	s.set("sk-1", credit("re_2", -200), `"available":{"wallet/credit":0}`) // before its grant
	s.set("sk-1", credit("pi_1", 1000), `"available":{"wallet/credit":800}`)
	s.set("sk-1", credit("pi_2", 500), `"available":{"wallet/credit":1300}`)
	s.has("sk-1", 900, 400, 1300, "")
	s.send(http.MethodPatch, "Zebra", credit("pi_3", 1), http.StatusBadRequest, "has it as its name")

	s.send(http.MethodDelete, "sk-1", "", http.StatusOK)
	s.restartAll()
	s.set("sk-1", credit("pi_2", 500), "!created")
	s.send(http.MethodGet, "sk-1", "", http.StatusNotFound, "1300 of wallet/credit, of which 400 are left")
	s.send(http.MethodPut, "sk-1", `{"tier":"prepaid"}`, http.StatusOK)
	s.has("sk-1", 0, 400, 1300, "")

	s.send(http.MethodPatch, "sk-1", `{"grants":{"pi_2":null}}`, http.StatusBadRequest, "may have been withdrawn already")
	s.send(http.MethodPatch, "sk-1", `{"grants":{"re_2":null}}`, http.StatusBadRequest, "cannot be removed")
	s.set("sk-1", credit("re_3", -500), `"available":{"wallet/credit":0}`)
	s.set("sk-2", credit("pi_5", 70))
	s.set("sk-2", `{"grants":{"pi_5":null}}`, "+ grants.withdrawn:pi_5: -70")
	s.set("sk-2", `{"grants":{"pi_9":null}}`, "nothing was withdrawn")
	saved := s.send(http.MethodGet, "sk-1", "", http.StatusOK)

	s.skipTo("2031-06-01")
	s.set("sk-1", credit("pi_3", 150), "only 50 of grant")
	s.send(http.MethodGet, "sk-1", "", http.StatusOK, "re_2", "earlier:")
	s.send(http.MethodPatch, "sk-1", saved, http.StatusOK)
	s.send(http.MethodPut, "sk-1", saved, http.StatusOK)
	s.has("sk-1", 0, 50, 950, "")
	s.set("sk-2", credit("pi_6", 1))
	s.set("sk-2", credit("pi_5", 70), "!changes")
	s.set("sk-2", `{"grants":{"pi_5":null}}`, "!changes")
	s.set("sk-2", `{"grants":{"re_7":{"limit":"plan/budget","amount":-5}}}`, "lowers the plan's own allowance")
	s.set("sk-1", `{"grants":{"pi_4":{"limit":"plan/budget","amount":5}}}`, "do not meet plan/budget")
}

func TestConditionalChangesOfRecords(t *testing.T) { bubble.Run(t, testConditionalChangesOfRecords) }

func testConditionalChangesOfRecords(t *testing.T) {
	s := newSeller(t, "2031-01-10")
	send := func(method, path, header, value string, want int) (etag string) {
		t.Helper()
		body := `{"note":"n"}`
		if strings.Contains(path, "lists") {
			body = `{"attribute":"user","entries":[]}`
		}
		request, _ := http.NewRequestWithContext(t.Context(), method, "http://"+s.cluster.Nodes[1].Addresses().HTTP+path, strings.NewReader(body))
		request.Header.Set(header, value)
		r, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if _ = r.Body.Close(); r.StatusCode != want {
			t.Fatalf("%s %s with %s: %s: got %d, want %d", method, path, header, value, r.StatusCode, want)
		}
		return r.Header.Get("ETag")
	}
	for _, path := range []string{"/v1/clients/api/sk-1", "/v1/lists/api/bots"} {
		send(http.MethodPut, path, "If-Match", "*", http.StatusPreconditionFailed)
		send(http.MethodPut, path, "If-None-Match", "*", http.StatusOK)
		send(http.MethodPut, path, "If-None-Match", "*", http.StatusPreconditionFailed)
		read := send(http.MethodGet, path, "Accept", "*/*", http.StatusOK)
		s.set("sk-2", fmt.Sprintf(`{"note":%q}`, path))
		send(http.MethodPut, path, "If-Match", read, http.StatusOK)
		send(http.MethodPut, path, "If-Match", read, http.StatusPreconditionFailed)
		send(http.MethodDelete, path, "If-Match", read, http.StatusPreconditionFailed)
		send(http.MethodDelete, path, "If-Match", "yesterday", http.StatusBadRequest)
	}
	send(http.MethodPatch, "/v1/clients/api/sk-1", "If-Match", `"2"`, http.StatusPreconditionFailed)
}

// One key of an account has a long period open. Its last closed one is then two months old, and the other key's too.
func TestAnOldRowKeepsEveryKeyOfItsAccount(t *testing.T) {
	bubble.Run(t, testAnOldRowKeepsEveryKeyOfItsAccount)
}

func testAnOldRowKeepsEveryKeyOfItsAccount(t *testing.T) {
	s := newSeller(t, "2031-01-02")
	for _, key := range []string{"sk-1", "sk-2"} {
		s.set(key, `{"month":{"day":1},"labels":{"stripe":"cus_1"}}`)
		s.has(key, 10, 90, 100, "02-01 00:00")
	}
	s.skipTo("2031-02-25")
	s.set("sk-2", `{"month":{"day":20}}`, `"period":"2031-02-01..2031-03-19"`)
	for _, day := range []string{"2031-02-26", "2031-03-02", "2031-03-04"} {
		s.skipTo(day)
		s.exports("account=stripe", "cus_1,plan,budget,2031-01-01,2031-01-31,20,hits,0,0,,#,2031-02-01T00:05:00Z,0,")
	}
}

// A bucket is named again on each day, by a check that may or may not say that its key is a credential.
func TestClosedRowsKeepTheirIDsWhenChecksNameCredentials(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2027-01-20")
		s.cluster.Apply(s.cluster.Nodes[0], "domain: shop\npolicies: [{name: p, key: [client], meter: true, limits: [{rate: 9/month}]}]")
		check := func(attributes ...string) {
			if _, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), apitest.Request("shop", attributes...)); err != nil {
				t.Fatal(err)
			}
		}
		january := func() string { return s.visit("/v1/billing?domain=shop&format=csv&period=closed", "", http.StatusOK) }
		check("client", "sk-earlier")
		check("client", "sk-later", "weir.secret", "client")
		s.skipTo("2027-02-02")
		time.Sleep(10 * time.Minute)
		want := january()
		if len(regexp.MustCompile(`,[0-9a-f]{24},`).FindAllString(want, -1)) != 2 || strings.Contains(want, "sk-later") {
			t.Fatalf("got %s, want two closed rows, and a hash for sk-later", want)
		}
		check("client", "sk-earlier", "weir.secret", "client")
		check("client", "sk-later")
		if got := january(); got != want {
			t.Errorf("the next checks have changed the bill from\n%s\nto\n%s", want, got)
		}
	})
}
