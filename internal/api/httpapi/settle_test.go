package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/api/apitest"
	"github.com/weir-io/weir/internal/api/body"
	"github.com/weir-io/weir/internal/test/bubble"
)

// Clients can reserve, settle, report and refund hits over HTTP, and send a limit of
// their own, with the field names of gRPC.
func TestAdjustmentsOverHTTP(t *testing.T) { bubble.Run(t, testAdjustmentsOverHTTP) }

func testAdjustmentsOverHTTP(t *testing.T) {
	d := apitest.Open(t, `domain: costs
policies:
  - {name: tokens, key: [user], limits: [{algorithm: fixed_window, rate: 100/1h}]}
`)
	ask := func(fields string, left uint64) body.Verdict {
		t.Helper()
		got := d.Do(t, http.MethodPost, "/v1/check", `{"domain":"costs","attributes":{"user":"a"},`+fields+`}`)
		var v body.Verdict
		if err := json.Unmarshal([]byte(got.Text), &v); err != nil || v.Remaining == nil || *v.Remaining != left || *v.Window != 3600 {
			t.Fatalf("%s: %s (%v); want %d left", fields, got.Text, err, left)
		}
		return v
	}
	v := ask(`"hits":70,"reserve":true`, 30)
	reservation, err := json.Marshal(v.Reservation)
	if err != nil {
		t.Fatal(err)
	}
	if got := d.Do(t, http.MethodPost, "/v1/settle", fmt.Sprintf(`{"reservation":%s,"hits":40}`, reservation)); got.Text !=
		`{"limits":[{"policy":"tokens","limit_name":"1","limit":100,"remaining":60,"reset":2800,"degraded":false}]}`+"\n" {
		t.Errorf("settle: %s", got.Text)
	}
	ask(`"hits":70,"report":true`, 0)
	ask(`"hits":30,"refund":true`, 20)
	inline := `{"domain":"redis","limit":{"name":"a","key":"k","algorithm":"sliding_log","count":1,"period":0.5}}`
	for _, want := range []string{`"allowed":true`, `"retry_after":0.5`} {
		if got := d.Do(t, http.MethodPost, "/v1/check", inline); !strings.Contains(got.Text, want) {
			t.Errorf("an inline limit: %s, want %s", got.Text, want)
		}
	}
	for _, bad := range []string{``, `{}`, `{"reservation":"AQ==","hits":1} 2`, `{"reservation":"AQ==","hits":-1}`, `{"reservation":"AQ=="}`, `{"reservation":"!","hits":1}`, `{"hits":1}`, `{"reservation":"` + strings.Repeat("A", 8<<10) + `","hits":1}`} {
		if got := d.Do(t, http.MethodPost, "/v1/settle", bad); got.StatusCode != http.StatusBadRequest && got.StatusCode != http.StatusRequestEntityTooLarge {
			t.Errorf("%.40s: %d %s", bad, got.StatusCode, got.Text)
		}
	}
}
