package integration

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

// report reports hits of some time ago under one idempotency key, and returns the verdict.
func (s *seller) report(id string, hits int, age time.Duration) string {
	s.Helper()
	const body = `{"domain":"api","attributes":{"api_key":%q},"hits":%d,"report":true,"age":%g,"idempotency_key":"k%[2]d"}`
	return s.visit("/v1/check", fmt.Sprintf(body, id, hits, age.Seconds()), http.StatusOK)
}

const proSinceNoon = `{"tier":"pro","start":"2031-01-17T12:00:00Z"}`

func TestALateReportHasThePlanOfItsTime(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2031-01-17")
		ends := map[string]string{"blocked": `"next_access":"block"`, "prepaid": `"next_tier":"prepaid"`}
		for id, next := range ends {
			s.set(id, proSinceNoon)
			s.set(id, `{"tier_until":"period",`+next+`,"grants":{"pay":{"limit":"wallet/credit","amount":1000}}}`)
			s.ask(0, id, 100)
		}
		s.skipTo("2031-02-17 00:02:00")
		for id := range ends {
			s.report(id, 400, 30*time.Minute)
		}
		s.skipTo("2031-02-18")
		for id := range ends {
			s.report(id, 7, 48*time.Hour)
			s.bills("key=api_key%3D"+id, "#,plan,budget,2031-01-17,2031-02-16,500,hits,0,0,")
			row := s.export("period=current&key=api_key%3D" + id)
			if len(row) != 1 || !strings.HasPrefix(row[0], "#,plan,budget,2031-02-17,2031-03-16,7,") || !strings.Contains(row[0], ",,,7,") {
				t.Errorf("%s: the open period has %q, want 7 as adjusted", id, row)
			}
		}
		s.has("prepaid", 0, 1000, 1000, "")

		s.report("blocked", 30, 0)
		s.bills("period=current&key=api_key%3Dblocked", "#,plan,budget,2031-02-17,2031-03-16,37,hits,0,0,")
		if s.ask(0, "blocked", 1).GetAllowed() {
			t.Error("a blocked client is allowed")
		}
	})
}

func TestUseBeforeASignUpIsNotOfTheSubscription(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2031-01-17")
		s.set("new", proSinceNoon)
		s.skipTo("2031-01-17 13:00:00")
		s.has("new", 5, 995, 1000, "")
		s.report("new", 40, 2*time.Hour)
		s.report("new", 20, 30*time.Minute)
		s.has("new", 0, 975, 1000, "02-17 00:00")
		s.skipTo("2031-01-18")
		s.bills("key=api_key%3Dnew", "#,plan,budget,2031-01-01,2031-01-17,40,hits,0,0,")
		s.bills("period=current&key=api_key%3Dnew", "#,plan,budget,2031-01-17,2031-02-16,25,hits,0,0,")
	})
}

func TestAReportThatIsRepeatedAcrossAChangeOfPlanCountsOnce(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2031-01-17")
		ages := map[string]time.Duration{"plain": 0, "late": time.Minute}
		for id := range ages {
			s.set(id, `{"tier":"pro","grants":{"pay":{"limit":"wallet/credit","amount":1000}}}`)
		}
		s.skipTo("2031-01-17 13:00:00")
		for id, age := range ages {
			s.report(id, 400, age)
			s.set(id, `{"tier":"prepaid"}`)
		}
		s.skipTo("2031-01-17 14:00:00")
		for id, age := range ages {
			s.report(id, 400, age)
			s.report(id, 9, age)
			s.has(id, 0, 991, 1000, "")
			s.bills("period=current&key=api_key%3D"+id,
				"#,plan,budget,2031-01-01,2031-01-31,400,hits,0,0,", "#,wallet,credit,2031-01-01,2031-01-31,9,hits,0,0,")
		}
	})
}

func TestACorrectionGivesBackWhatASettlementWithoutAnEstimateTook(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2031-01-17")
		s.set("prepaid", `{"tier":"prepaid","grants":{"pay":{"limit":"wallet/credit","amount":100}}}`)
		for _, id := range []string{"free", "prepaid"} {
			s.ask(0, id, 5)
			in := apitest.Request("api", "api_key", id)
			in.Peek, in.Reserve = true, true
			v, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), in)
			if err != nil {
				t.Fatal(err)
			}
			reservation := fmt.Sprintf(`{"reservation":%q,`, base64.StdEncoding.EncodeToString(v.GetReservation()))
			s.visit("/v1/settle", reservation+`"hits":60}`, http.StatusOK)
			for range 2 {
				s.visit("/v1/settle", reservation+`"hits":10,"revision":1,"previous":{"hits":60}}`, http.StatusOK)
			}
			s.has(id, 0, 85, 100, "")
		}
	})
}

func TestACorrectionOvertakesASettlementWithoutAnEstimate(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2031-01-17")
		s.set("prepaid", `{"tier":"prepaid","grants":{"pay":{"limit":"wallet/credit","amount":100}}}`)
		s.ask(0, "prepaid", 50)
		in := apitest.Request("api", "api_key", "prepaid")
		in.Peek, in.Reserve = true, true
		v, err := s.cluster.Nodes[0].Limiter.Check(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		reservation := fmt.Sprintf(`{"reservation":%q,`, base64.StdEncoding.EncodeToString(v.GetReservation()))
		for _, bill := range []string{`"hits":10,"revision":1,"previous":{"hits":40}}`, `"hits":40}`} {
			s.visit("/v1/settle", reservation+bill, http.StatusOK)
			s.has("prepaid", 0, 40, 100, "")
			s.bills("period=current", "#,wallet,credit,2031-01-01,2031-01-31,60,hits,0,0,")
		}
	})
}
