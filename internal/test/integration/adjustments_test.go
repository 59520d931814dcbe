package integration

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

const plansWithAFreeOne = `domain: api
clients: {attribute: api_key}
policies:
  - {name: pro, group: plan, match: {client.tier: pro}, key: [api_key], meter: true,
     limits: [{name: budget, algorithm: fixed_window, rate: 1000/month}]}
  - {name: team, group: plan, match: {client.tier: team}, key: [api_key], meter: true,
     limits: [{name: seats, algorithm: fixed_window, rate: 5000/month}]}
  - {name: free, group: plan, key: [api_key], limits: [{name: trial, algorithm: fixed_window, rate: 100/month}]}
`

// call sends a request of a client with some further fields.
func (s *seller) call(id, fields string, want ...string) {
	s.Helper()
	s.visit("/v1/check", fmt.Sprintf(`{"domain":"api","attributes":{"api_key":%q},%s}`, id, fields), http.StatusOK, want...)
}

// billed returns what the open period has of a client, under all policies.
func (s *seller) billed(id string) (used int) {
	for _, row := range s.export("period=current&key=api_key%3D" + id) {
		n, _ := strconv.Atoi(strings.Split(row, ",")[5])
		used += n
	}
	return used
}

func (s *seller) blockByList(ids []string) {
	s.Helper()
	body := `{"attribute":"api_key","action":"block","entries":[{"value":"` + strings.Join(ids, `"},{"value":"`) + `"}]}`
	address := "http://" + s.cluster.Nodes[0].Addresses().HTTP + "/v1/lists/api/banned"
	request, _ := http.NewRequestWithContext(s.Context(), http.MethodPut, address, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	r, err := http.DefaultClient.Do(request)
	if err != nil || r.StatusCode >= http.StatusBadRequest {
		s.Fatalf("got %+v, %v", r, err)
	}
	_ = r.Body.Close()
	s.agree()
}

// Each client uses 500 hits under the plan pro, and reserves 400. Then its record changes, and it makes one call twice.
func TestAnAdjustmentFollowsItsUse(t *testing.T) { bubble.Run(t, testAnAdjustmentFollowsItsUse) }

func testAnAdjustmentFollowsItsUse(t *testing.T) {
	const reserve = `"hits":400,"reserve":true,"reservation_id":"r"`
	changes := map[string]string{
		"same": `{"note":"x"}`, "listed": `{"note":"x"}`, "blocked": `{"access":"block"}`, "allowed": `{"access":"allow"}`,
		"free": `{"tier":null}`, "team": `{"tier":"team"}`, "expired": `{"expires":"2031-01-18T13:00:00Z"}`,
	}
	calls := []struct {
		fields string
		want   int
		// voidAfter has the changes after which the call leaves the bill as it is.
		voidAfter []string
	}{
		{reserve + `,"refund":true`, 500, nil},
		{`"hits":300,"refund":true,"idempotency_key":"k","age":518400`, 600, nil},
		{`"hits":300,"report":true,"idempotency_key":"k","age":518400`, 1200, nil},
		{`"hits":500,"report":true,"idempotency_key":"first","age":518400`, 900, nil},
		{`"hits":500,"report":true,"idempotency_key":"first","age":60`, 900, nil},
		{`"hits":300,"refund":true,"idempotency_key":"k"`, 600, []string{"allowed", "free", "team", "expired"}},
		{`"hits":300,"report":true,"idempotency_key":"k"`, 1200, []string{"allowed", "free", "expired"}},
	}
	s := newSeller(t, "2031-01-16")
	s.cluster.Apply(s.cluster.Nodes[0], "domain: api\npolicies: []") // the plans below share no count
	s.cluster.Apply(s.cluster.Nodes[0], plansWithAFreeOne)
	each := func(date string, do func(id, change string, call int)) {
		s.skipTo(date)
		for change := range changes {
			for call := range calls {
				do(fmt.Sprint(change, call), change, call)
			}
		}
	}
	each("2031-01-16 13:00:00", func(id, _ string, _ int) { s.set(id, `{"tier":"pro"}`) })
	each("2031-01-17", func(id, _ string, _ int) {
		s.call(id, `"hits":500,"report":true,"idempotency_key":"first"`)
		s.call(id, reserve, `"allowed":true`)
	})
	var listed []string
	each("2031-01-18", func(id, change string, _ int) {
		s.set(id, changes[change])
		if change == "listed" {
			listed = append(listed, id)
		}
	})
	s.blockByList(listed)
	s.restartAll()
	each("2031-01-23", func(id, change string, call int) {
		c := calls[call]
		s.call(id, c.fields)
		s.call(id, c.fields)
		if slices.Contains(c.voidAfter, change) {
			c.want = 900
		}
		if got := s.billed(id); got != c.want {
			t.Errorf("%s, then %s: billed %d, want %d", change, c.fields, got, c.want)
		}
	})
}

func TestLateUseOfAnExemptTimeIsNotBilled(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2031-01-10")
		for day, patch := range []string{
			`{"tier":"pro"}`, `{"access":"allow"}`, `{"note":"x"}`, `{"access":"none"}`,
			`{"access":"allow","access_until":"2031-01-16T12:00:00Z"}`,
		} {
			s.skipTo(fmt.Sprint("2031-01-", 11+day))
			s.set("acme", patch)
		}
		s.skipTo("2031-01-17 13:00:00")
		for day := range 6 {
			s.report("acme", 1<<day, time.Duration(6-day)*24*time.Hour)
		}
		if got := s.billed("acme"); got != 1+8+32 {
			t.Errorf("billed %d, want 1 + 8 + 32", got)
		}
	})
}

func TestALateRefundChangesNoClosedRow(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := newSeller(t, "2031-01-17")
		refunds := map[string]int{"part": 400, "all": 500}
		for id := range refunds {
			s.set(id, proSinceNoon)
		}
		s.skipTo("2031-02-16")
		for id := range refunds {
			s.ask(0, id, 500)
		}
		s.skipTo("2031-02-18")
		const export = "/v1/billing?domain=api&format=csv"
		closed := s.visit(export, "", http.StatusOK, ",500,")
		for id, hits := range refunds {
			s.ask(0, id, 30)
			s.call(id, fmt.Sprintf(`"hits":%d,"refund":true,"idempotency_key":"k","age":172800`, hits))
			s.has(id, 0, 970, 1000, "")
			if got, want := s.billed(id), 30-hits; got != want {
				t.Errorf("%s: the open period has %d, want %d", id, got, want)
			}
		}
		if got := s.visit(export, "", http.StatusOK); got != closed {
			t.Errorf("the closed rows were\n%s\nand are\n%s", closed, got)
		}
	})
}
