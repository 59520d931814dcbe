package integration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

// The two policies have different keys, so some clients have them at different owners.
const quotaAndTeamLimit = `domain: api
policies:
  - {name: plan, key: [api_key], meter: true, limits: [{algorithm: fixed_window, rate: 1000/month}]}
  - {name: team, key: [team], limits: [{algorithm: fixed_window, rate: 500/month}]}
`

func TestAVerdictSaysThatItsCallWasRepeated(t *testing.T) {
	bubble.Run(t, testAVerdictSaysThatItsCallWasRepeated)
}

func testAVerdictSaysThatItsCallWasRepeated(t *testing.T) {
	const repeated, fresh, allowed, denied = `"repeated":true`, "!repeated", `"allowed":true`, `"allowed":false`
	s := newSeller(t, "2031-01-16")
	s.cluster.Apply(s.cluster.Nodes[0], quotaAndTeamLimit)
	for i := range 8 {
		id := fmt.Sprint("client", i)
		call := func(team, fields string, want ...string) string {
			t.Helper()
			body := fmt.Sprintf(`{"domain":"api","attributes":{"api_key":%q,"team":%q},%s}`, id, id+team, fields)
			return s.visit("/v1/check", body, http.StatusOK, want...)
		}
		bills := func(after string, want int) {
			t.Helper()
			if got := s.billed(id); got != want {
				t.Errorf("%s is billed %d after %s, want %d", id, got, after, want)
			}
		}
		call("", `"hits":100,"report":true,"idempotency_key":"hour-10"`, fresh)
		call("", `"hits":130,"report":true,"idempotency_key":"hour-10"`, allowed, repeated)
		bills("two reports with one key", 100)

		const job7, job8 = `"reserve":true,"reservation_id":"job-7",`, `"reserve":true,"reservation_id":"job-8",`
		answers := []string{call("", job7+`"hits":400`, allowed, fresh), call("", job7+`"hits":400`, allowed, repeated)}
		call("", job7+`"hits":50`, denied, repeated)
		call("full", `"hits":500,"report":true`)
		call("full", job7+`"hits":400`, denied)
		bills("a reservation, and three repeats of which two are denied", 1000)
		s.visit("/ui/billing?domain=api", "", http.StatusOK, "Rows that hold estimates: 1.", "400 hits unsettled")
		for _, answer := range []string{answers[i%2], answers[1-i%2]} {
			var v struct{ Reservation string }
			if err := json.Unmarshal([]byte(answer), &v); err != nil {
				t.Fatal(err)
			}
			s.visit("/v1/settle", fmt.Sprintf(`{"reservation":%q,"hits":300}`, v.Reservation), http.StatusOK)
			bills("a settlement", 900)
		}

		call("", job8+`"hits":100`, allowed, fresh, `"remaining":0`)
		call("", job8+`"hits":100,"refund":true`, fresh)
		call("", job8+`"hits":100,"refund":true`, repeated)
		call("", job8+`"hits":100`, denied, repeated)
		bills("a cancel", 900)
	}
	in := apitest.Request("api", "api_key", "client0")
	in.Report, in.IdempotencyKey = true, "hour-10"
	if v, err := s.cluster.Nodes[1].Limiter.Check(t.Context(), in); !v.GetRepeated() {
		t.Errorf("gRPC: got %v, %v; want repeated", v, err)
	}
}

const planAndCap = `domain: api
policies:
  - {name: plan, key: [api_key], meter: true, limits: [{algorithm: fixed_window, rate: 1000/month}]}
  - {name: cap, key: [], limits: [{algorithm: fixed_window, rate: 100000/month}]}
`

func TestCallsThatShareAReservationIDAreBilled(t *testing.T) {
	bubble.Run(t, testCallsThatShareAReservationIDAreBilled)
}

func testCallsThatShareAReservationIDAreBilled(t *testing.T) {
	s := newSeller(t, "2031-01-16")
	s.cluster.Apply(s.cluster.Nodes[0], planAndCap)
	call := func(client, fields string, want ...string) string {
		t.Helper()
		time.Sleep(2 * time.Millisecond) // tokens of the same millisecond are equal
		const body = `{"domain":"api","attributes":{"api_key":%q},"reserve":true,"reservation_id":%q,%s}`
		id := "job-of-" + client
		if len(client) == 1 { // these clients share an id, and so a reservation in the bucket of the cap
			id = "job-1"
		}
		var v struct{ Reservation string }
		if err := json.Unmarshal([]byte(s.visit("/v1/check", fmt.Sprintf(body, client, id, fields), http.StatusOK, want...)), &v); err != nil {
			t.Fatal(err)
		}
		return v.Reservation
	}
	settle := func(token string, hits int) {
		t.Helper()
		s.visit("/v1/settle", fmt.Sprintf(`{"reservation":%q,"hits":%d}`, token, hits), http.StatusOK)
	}
	bills := func(client string, want int) {
		t.Helper()
		if got := s.billed(client); got != want {
			t.Errorf("%s is billed %d, want %d", client, got, want)
		}
	}
	const hundred, allowed = `"hits":100`, `"allowed":true`

	a, b := call("late", hundred), call("late", hundred)
	settle(a, 40)
	c := call("late", hundred, allowed)
	settle(b, 40)
	settle(c, 500)
	settle(c, 500)
	bills("late", 540)

	a = call("denied", hundred)
	call("denied", `"hits":200`, `"allowed":false`, `"retry_after":-1`, `"remaining":900`)
	call("denied", `"hits":200,"refund":true`)
	bills("denied", 100)
	settle(a, 90)
	bills("denied", 90)

	for client, hits := range map[string]int{"used": 90, "unused": 0} {
		a, b = call(client, hundred), call(client, hundred)
		settle(a, 0)
		settle(a, 0)
		settle(b, hits)
		bills(client, hits)
	}

	a, b = call("a", hundred, allowed, "!repeated"), call("b", hundred, allowed, "!repeated")
	call("c", `"hits":50`, allowed, "!repeated")
	time.Sleep(2 * time.Minute)
	settle(a, 70)
	settle(b, 80)
	bills("a", 70)
	bills("b", 80)
	// The cap has one record for the id, so there b's estimate stays, as it does in v0.8.0.
	call("d", hundred, allowed, fmt.Sprintf(`"remaining":%d`, 100000-540-90-90-70-100-50-100))
}
