package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/test/bubble"
)

// Each row checks a request, settles it once or several times, and then looks at what both limits have counted.
func TestBills(t *testing.T) { bubble.Run(t, testBills) }

func testBills(t *testing.T) {
	d := apitest.Open(t, `domain: llm
policies:
  - name: plan
    key: [user]
    limits:
      - {name: money, algorithm: fixed_window, rate: 1_000_000/1h, cost: {weights: {usd: 1000000, images: 0.5}, unit: microusd}}
      - {name: calls, algorithm: fixed_window, rate: 10/1h}
`)
	const (
		reserve   = `"reserve":true`
		corrected = `"costs":{"usd":0.003},"revision":1,"previous":{"costs":{"usd":0.001}}`
	)
	for i, tt := range []struct {
		check        string
		bills        []string
		status       int // of the last bill
		money, calls int
	}{
		{reserve, []string{`"costs":{"usd":0.0042}`}, 200, 4200, 1},
		{reserve, []string{`"costs":{"usd":7.4e-06,"images":1}`}, 200, 8, 1},
		{reserve, []string{`"costs":{"microusd":7.2},"hits":2.0`}, 200, 8, 2},
		{reserve, []string{`"costs":{"usd":5000}`}, 400, 10_000, 1},
		{reserve, []string{`"hits":1e10`}, 400, 10_000, 1},
		{reserve, []string{`"costs":{"*":0}`}, 200, 0, 1},
		{reserve, []string{`"costs":{"*":0,"images":4}`}, 200, 2, 1},
		{reserve, []string{`"costs":{"usd":0.001}`, corrected, corrected}, 200, 3000, 1},
		{reserve, []string{`"costs":{"usd":0.001}`, corrected, `"hits":0,"revision":2,"previous":{"costs":{"usd":0.003}}`}, 200, 0, 0},
		{reserve, []string{`"hits":0,"revision":1`}, 400, 10_000, 1},
		{reserve + `,"free":true`, nil, 0, 10_000, 0},
		{reserve + `,"peek":true`, nil, 0, 0, 0},
		{reserve + `,"peek":true`, []string{`"hits":0`}, 200, 0, 0},
		{reserve + `,"peek":true`, []string{`"costs":{"usd":0.002}`, `"costs":{"usd":0.002}`}, 200, 2000, 1},
		{reserve + `,"peek":true,"hits":11`, []string{`"costs":{"usd":0.002},"hits":3`}, 200, 2000, 3},
	} {
		type limit struct{ Limit, Remaining int }
		var v struct {
			limit
			Reservation string
			Others      []limit
		}
		check := func(fields string) {
			got := d.Do(t, http.MethodPost, "/v1/check", fmt.Sprintf(`{"domain":"llm","attributes":{"user":"%d","usd":"0.01"},%s}`, i, fields))
			if err := json.Unmarshal([]byte(got.Text), &v); err != nil || got.StatusCode != http.StatusOK {
				t.Fatalf("%s: %s", fields, got.Text)
			}
		}
		check(tt.check)
		status := 0
		for _, bill := range tt.bills {
			status = d.Do(t, http.MethodPost, "/v1/settle", fmt.Sprintf(`{"reservation":%q,%s}`, v.Reservation, bill)).StatusCode
		}
		check(`"peek":true`)
		used := map[int]int{}
		for _, l := range append(v.Others, v.limit) {
			used[l.Limit] = l.Limit - l.Remaining
		}
		if status != tt.status || used[1_000_000] != tt.money || used[10] != tt.calls {
			t.Errorf("%s, then %s: status %d and %v used, want %d, %d microusd and %d calls", tt.check, tt.bills, status, used, tt.status, tt.money, tt.calls)
		}
	}
}
