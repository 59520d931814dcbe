package notify

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
)

const secret = "0123456789abcdef"

// start runs a Notifier for one receiver until the test ends.
func start(t *testing.T, kind, url string, transport http.RoundTripper) *Notifier {
	t.Helper()
	r := Receiver{Name: "ops", Type: kind, url: url, secret: []byte(secret)}
	n := New(Config{
		Receivers: []Receiver{r}, Cluster: func() string { return "c1" }, Transport: transport,
		Clock: clock.NewSystem(), Metrics: prometheus.NewRegistry(), Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { n.Run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	return n
}

func alert(name, node string) Alert {
	return Alert{
		Name: name, Severity: "critical", Labels: map[string]string{"instance": node}, Summary: node + " does not answer",
		Description: "Look at it.", Runbook: "https://docs.example/runbooks#down", Since: time.Unix(1e9, 0).UTC(),
	}
}

// at returns the value at a path of names and indexes, as text.
func at(v any, path string) string {
	for step := range strings.SplitSeq(path, ".") {
		if list, ok := v.([]any); ok {
			i, _ := strconv.Atoi(step)
			v = list[i]
		} else {
			v = v.(map[string]any)[step]
		}
	}
	return fmt.Sprint(v)
}

// Receivers refuse a signature from the future, and Alertmanager keeps an alert until its end.
func TestReceiversGetTheWallClockAfterItWasSetBack(t *testing.T) {
	for _, kind := range []string{webhook, alertmanager} {
		bubble.Subtest(t, kind, func(t *testing.T) {
			times := make(chan time.Time)
			server := bubble.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				seconds, _ := strconv.ParseInt(r.Header.Get("webhook-timestamp"), 10, 64)
				sent := time.Unix(seconds, 0)
				var alerts []struct{ EndsAt time.Time }
				if json.NewDecoder(r.Body).Decode(&alerts) == nil {
					sent = alerts[0].EndsAt.Add(-alertmanagerLife)
				}
				times <- sent
			}))
			defer server.Close()
			n := start(t, kind, server.URL, nil)
			n.cfg.Clock.(*clock.System).Advance(time.Hour)
			n.Update([]Alert{alert("WeirNodeDown", "n2")})
			if sent := <-times; time.Until(sent).Abs() > time.Second {
				t.Errorf("the message is dated %v, want %v", sent, time.Now())
			}
		})
	}
}

func TestEachReceiverThroughAnOutage(t *testing.T) {
	const hostile = "<!channel> <script>\n\x1b[2J"
	const shown = `<!channel> <script>\n\x1b[2J does not answer`
	const slackText = " WeirNodeDown (critical)\n" + `&lt;!channel&gt; &lt;script&gt;\n\x1b[2J does not answer` +
		"\n<https://docs.example/runbooks#down|Runbook> · cluster c1"
	a := alert("WeirNodeDown", hostile)
	for kind, want := range map[string][2]map[string]string{
		webhook: {
			{"status": "firing", "cluster": "c1", "alerts.0.labels.instance": hostile, "alerts.0.until": "<nil>"},
			{"status": "resolved", "alerts.0.id": a.id()},
		},
		slack: {
			{"text": "FIRING" + slackText, "blocks.1.text.type": "plain_text", "blocks.1.text.text": shown},
			{"text": "RESOLVED" + slackText},
		},
		pagerDuty: {
			{"event_action": "trigger", "routing_key": secret, "dedup_key": "weir-c1-" + a.id(), "payload.summary": "WeirNodeDown: " + shown},
			{"event_action": "resolve", "dedup_key": "weir-c1-" + a.id()},
		},
		alertmanager: {
			{"0.labels.alertname": "WeirNodeDown", "0.annotations.summary": shown, "0.startsAt": "2001-09-09T01:46:40Z"},
			{"0.labels.alertname": "WeirNodeDown", "0.labels.severity": "critical"},
		},
	} {
		bubble.Subtest(t, kind, func(t *testing.T) {
			bodies, status := make(chan any), make(chan int)
			server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				text, _ := io.ReadAll(r.Body)
				mac := hmac.New(sha256.New, []byte(secret))
				_, _ = fmt.Fprintf(mac, "%s.%s.%s", r.Header.Get("webhook-id"), r.Header.Get("webhook-timestamp"), text)
				if got := r.Header.Get("webhook-signature"); kind == webhook && got != "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)) {
					t.Errorf("signature %q does not fit", got)
				}
				var body any
				_ = json.Unmarshal(text, &body) // the test reads its fields
				bodies <- body
				w.WriteHeader(<-status)
			}))
			defer server.Close()
			n := start(t, kind, server.URL, nil)
			n.Update([]Alert{a})
			<-bodies
			n.Update(nil) // it ends while the receiver is down
			status <- http.StatusServiceUnavailable
			for i, fields := range want {
				body := <-bodies
				status <- http.StatusAccepted
				for path, want := range fields {
					if got := at(body, path); got != want {
						t.Errorf("message %d has %s = %q, want %q", i, path, got, want)
					}
				}
				if kind == alertmanager {
					if ends, _ := time.Parse(time.RFC3339, at(body, "0.endsAt")); ends.After(time.Now()) != (i == 0) {
						t.Errorf("message %d ends at %v", i, ends)
					}
				}
			}
			if got := testutil.ToFloat64(n.outcomes.WithLabelValues("ops", "failed")); got != 1 {
				t.Errorf("%v failures are counted, want 1", got)
			}
		})
	}
}

// An inbox is a receiver that needs no socket.
type inbox struct {
	mu       sync.Mutex
	refuses  string // bodies with this text; "" for none
	attempts []time.Time
	taken    []string // "STATUS NAME COUNT" of webhooks
}

func (in *inbox) RoundTrip(r *http.Request) (*http.Response, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	text, _ := io.ReadAll(r.Body)
	if in.attempts = append(in.attempts, time.Now()); in.refuses != "" && strings.Contains(string(text), in.refuses) {
		return nil, errors.New("refused")
	}
	var m struct {
		Status, Name string
		Alerts       []Alert
	}
	_ = json.Unmarshal(text, &m) // only webhooks have these
	in.taken = append(in.taken, fmt.Sprint(m.Status, " ", m.Name, " ", len(m.Alerts)))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

// after lets time pass, and returns the messages that were taken meanwhile.
func (in *inbox) after(d time.Duration) (taken []string) {
	time.Sleep(d)
	synctest.Wait()
	in.mu.Lock()
	defer in.mu.Unlock()
	taken, in.taken = in.taken, nil
	return taken
}

func (in *inbox) expect(t *testing.T, want ...string) {
	t.Helper()
	if got := in.after(10 * time.Minute); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestGroupedAndNotRepeatedByAnotherNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &inbox{}
		first, second := start(t, webhook, "http://a.example", in), start(t, webhook, "http://a.example", in)
		firing := []Alert{alert("Down", "a"), alert("Down", "b"), alert("Slow", "a")}
		first.Update(firing)
		in.expect(t, "firing Down 2", "firing Slow 1")
		first.Update(firing)
		in.expect(t)
		if err := second.Restore(first.State()); err != nil {
			t.Fatal(err)
		}
		first.Update(nil)
		first.Resign()
		in.after(time.Minute) // one message may have been on its way
		second.Update(firing[1:])
		in.expect(t, "resolved Down 1")
	})
}

func TestBackOffAndARefusedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &inbox{refuses: "Bad"}
		n := start(t, webhook, "http://a.example/s3cret", in)
		n.Update([]Alert{alert("Bad", "a")})
		in.expect(t)
		var pauses []int
		for i := range 8 {
			pauses = append(pauses, int(in.attempts[i+1].Sub(in.attempts[i]).Seconds()))
		}
		if want := []int{1, 2, 4, 8, 16, 32, 60, 60}; !slices.Equal(pauses, want) {
			t.Errorf("pauses of %v seconds, want %v", pauses, want)
		}
		n.Update([]Alert{alert("Bad", "a"), alert("Good", "a")})
		in.expect(t, "firing Good 1")
		if got, want := n.Statuses()[0], (Status{"ops", webhook, 1, "refused"}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// silence is a receiver that never answers.
type silence struct{}

func (silence) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

func TestAReceiverThatDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, webhook, "http://a.example/s3cret", silence{})
		n.Update([]Alert{alert("Down", "a")})
		time.Sleep(2 * SendTime)
		if got, want := n.Statuses()[0], (Status{"ops", webhook, 1, "the receiver did not respond within 10s"}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

func TestAlertmanagerHearsAgainEachMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &inbox{}
		n, messages := start(t, alertmanager, "http://a.example", in), 0
		for range 30 {
			n.Update([]Alert{alert("Down", "a")})
			messages += len(in.after(10 * time.Second))
		}
		if messages != 5 {
			t.Errorf("%d messages in five minutes, want 5", messages)
		}
	})
}

func TestLedgerIsBoundedAndKeepsWhatFires(t *testing.T) {
	l, stays, dropped := ledger{}, alert("Down", "a"), 0
	for round := range 3 {
		firing := []Alert{stays}
		for i := range 600 {
			firing = append(firing, alert("Flaps", fmt.Sprint(round, "/", i)))
		}
		dropped += l.update(time.Unix(2e9, 0), firing)
	}
	if len(l) != maxEntries || l[stays.id()] == nil || dropped != 1801-maxEntries {
		t.Errorf("%d entries, %d dropped, kept the one that fires: %v", len(l), dropped, l[stays.id()] != nil)
	}
}

func TestMinSeverity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := &inbox{}
		n := start(t, webhook, "http://a.example", in)
		n.senders[0].least = slices.Index(severities, "warning")
		n.Update([]Alert{{Name: "A", Severity: "info"}, {Name: "B", Severity: "warning"}, {Name: "C", Severity: "critical"}})
		in.expect(t, "firing C 1", "firing B 1")
	})
}

func TestIncidentalLabelsAreNoPartOfTheID(t *testing.T) {
	id := func(percent, used string) string {
		return (&Alert{Labels: map[string]string{"percent": percent, "used": used}, Incidental: []string{"used"}}).id()
	}
	if first := id("80", "800"); first != id("80", "803") || first == id("90", "800") {
		t.Error("the id must depend on percent, and not on used")
	}
}
