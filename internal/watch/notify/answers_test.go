package notify

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
)

// handled is a transport that calls a handler, for tests within a bubble.
type handled http.HandlerFunc

func (h handled) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

func TestAnswersAreHonouredAndShown(t *testing.T) {
	for _, tt := range []struct {
		status     int
		retryAfter string
		want       int32 // requests for two alerts in nine minutes
	}{
		{429, "300", 2},
		{503, "Sat, 01 Jan 2000 00:10:00 GMT", 1},
		{400, "", 2},
		{410, "", 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			var refused, taken atomic.Int32
			n := start(t, slack, "http://a.example/hooks/s3crets3cret", handled(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/new" {
					taken.Add(1)
					return
				}
				refused.Add(1)
				w.Header().Set("Retry-After", tt.retryAfter)
				http.Error(w, "no_service\x1b\n"+r.URL.Path, tt.status)
			}))
			run := func(wantUp float64) {
				for range 9 {
					n.Update([]Alert{alert("Down", "a"), alert("Slow", "a")})
					time.Sleep(time.Minute)
				}
				if got := testutil.ToFloat64(n.up); got != wantUp || refused.Load() != tt.want {
					t.Errorf("%v: up is %v after %d refusals, want %v", tt, got, refused.Load(), wantUp)
				}
			}
			run(0)
			if got, want := n.Statuses()[0].Failure, `: no_service\x1b /hooks/…`; !strings.HasSuffix(got, want) {
				t.Errorf("%v: the failure is %q, want it to end in %q", tt, got, want)
			}
			for range 2 {
				n.SetReceivers([]Receiver{{Name: "ops", Type: slack, url: "http://a.example/new"}})
				run(1)
			}
			if got := taken.Load(); got != 2 {
				t.Errorf("%v: the new address got %d messages, want 2", tt, got)
			}
		})
	}
}

func TestTheStandardWebhooksLibraryVerifies(t *testing.T) {
	const encoded = "MDEyMzQ1Njc4OWFi/2RlZjAxMjM0NTY3ODlhYmNkZWY="
	for text, wantRefused := range map[string]int32{"whsec_" + encoded: 0, encoded: 1} {
		receivers, err := read(t, "receivers: [{type: webhook, url: 'http://a.example', secret: '"+text+"'}]")
		library, bad := standardwebhooks.NewWebhook(text)
		if err != nil || bad != nil {
			t.Fatal(err, bad)
		}
		synctest.Test(t, func(t *testing.T) {
			var refused, taken atomic.Int32
			n := start(t, webhook, "", handled(func(w http.ResponseWriter, r *http.Request) {
				if body, _ := io.ReadAll(r.Body); library.Verify(body, r.Header) == nil {
					taken.Add(1)
					return
				}
				refused.Add(1)
				w.WriteHeader(http.StatusBadRequest)
			}))
			n.SetReceivers(receivers)
			synctest.Wait()
			n.Update([]Alert{alert("Down", "a"), alert("Slow", "a")})
			time.Sleep(time.Minute)
			if taken.Load() != 2 || refused.Load() != wantRefused {
				t.Errorf("%s: %d verified and %d refused, want 2 and %d", text, taken.Load(), refused.Load(), wantRefused)
			}
		})
	}
}

func TestPastedAddresses(t *testing.T) {
	for _, tt := range [][3]string{
		{slack, " <https://a.example/x> ", "https://a.example/x"},
		{alertmanager, "http://a.example/am/#/alerts?silenced=false", "http://a.example/am/api/v2/alerts"},
		{alertmanager, "http://a.example/api/v1/alerts", "http://a.example/api/v2/alerts"},
		{alertmanager, "http://a.example/api/v2/alerts/", "http://a.example/api/v2/alerts"},
		{pagerDuty, "https://events.eu.pagerduty.com", "https://events.eu.pagerduty.com/v2/enqueue"},
		{pagerDuty, "https://events.pagerduty.com/integration/0123/enqueue", pagerDutyURL},
		{pagerDuty, "https://a.example/relay", "https://a.example/relay"},
	} {
		if got, err := addressOf(tt[0], tt[1]); got != tt[2] {
			t.Errorf("%s: got %q, %v; want %q", tt[1], got, err, tt[2])
		}
	}
}

// startAlertmanager runs the real program until the test ends, and returns its address.
func startAlertmanager(t *testing.T) string {
	program, err := exec.LookPath("prometheus-alertmanager")
	if err != nil {
		t.Skip("Alertmanager is not here: install Debian's prometheus-alertmanager")
	}
	addr := freeaddr.Free(t)
	cmd := exec.CommandContext(t.Context(), program,
		"--config.file=am.yaml", "--storage.path=data", "--cluster.listen-address=", "--web.listen-address="+addr)
	cmd.Dir = t.TempDir()
	config := "route: {receiver: none}\nreceivers: [{name: none}]"
	if err := os.WriteFile(filepath.Join(cmd.Dir, "am.yaml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the context kills it
	return addr
}

func TestARealAlertmanagerFiresAndResolves(t *testing.T) {
	t.Parallel()
	url, err := addressOf(alertmanager, "http://"+startAlertmanager(t)+"/#/alerts")
	if err != nil {
		t.Fatal(err)
	}
	n := start(t, alertmanager, url, nil)
	for _, firing := range [][]Alert{nil, {alert("Down", "a"), alert("Down", "b")}, nil} {
		n.Update(firing)
		poll.Eventually(t, fmt.Sprint("Alertmanager lists ", len(firing)), func() error {
			answer, err := n.client.Get(url)
			if err != nil {
				return err
			}
			defer func() { _ = answer.Body.Close() }()
			if text, _ := io.ReadAll(answer.Body); strings.Count(string(text), `"alertname":"Down"`) != len(firing) {
				return fmt.Errorf("it lists %s; %v", text, n.Statuses())
			}
			return nil
		})
	}
}
