package cli

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/incidentstest"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const flooder = "203.0.113.7"

type incidentsJSON struct {
	Incidents []struct {
		ID, Kind, Severity     string
		Since, Until, Detected time.Time
		Subjects               []struct{ Attribute, Value string }
		Target                 struct{ Path string }
		Checks                 int
		Confidence             float64
		Evidence               []struct {
			What            string
			Value, Baseline *float64
		}
		Proposal struct{ State, Document string }
	}
}

// floodLog returns five minutes of ordinary clients. The third has 30 requests a second from one address too.
func floodLog(start time.Time) string {
	var log strings.Builder
	for second := range 300 {
		const line = "%s - - [%s] \"GET %s HTTP/1.1\" 200 512 \"-\" \"Mozilla/5.0\"\n"
		at := start.Add(time.Duration(second) * time.Second).Format("02/Jan/2006:15:04:05 -0700")
		fmt.Fprintf(&log, line, fmt.Sprintf("198.51.%d.9", second%150), at, "/")
		if second/60 == 2 {
			log.WriteString(strings.Repeat(fmt.Sprintf(line, flooder, at, "/search"), 30))
		}
	}
	return log.String()
}

func TestDetect(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 3, 2, 12, 2, 0, 0, time.UTC)
	log := file(t, "access.log", floodLog(began.Add(-2*time.Minute)))
	weir(t, "detect", log).want(t, exitOK, "1 incident\n", "flood  ended", "client_ip "+flooder, "evidence", "proposed: Limit",
		"rule      flood: ", "accuses 1 client", "victims   unknown")
	weir(t, "security", "rules").want(t, exitOK, "flood  critical  flood  automatic", "min_rate")

	r := weir(t, "detect", log, "-o", "json")
	all := decode[incidentsJSON](t, r).Incidents
	if len(all) != 1 {
		t.Fatalf("got %s, want one incident", r.out)
	}
	m := all[0]
	for what, holds := range map[string]bool{
		"an id, a kind and an alarm": m.ID != "" && m.Kind == "flood" && (m.Severity == "warning" || m.Severity == "critical"),
		"the minute of the flood":    m.Since.Sub(began).Abs() <= 10*time.Second && m.Until.Sub(began.Add(time.Minute)).Abs() <= 10*time.Second,
		"an alarm within 30 s":       m.Detected.After(began) && m.Detected.Sub(began) <= 30*time.Second,
		"its subject":                slices.Equal(m.Subjects, []struct{ Attribute, Value string }{{"client_ip", flooder}}),
		"its checks":                 m.Checks == 1800 && m.Confidence > 0,
		"evidence":                   len(m.Evidence) > 0 && m.Evidence[0].What != "" && m.Evidence[0].Value != nil && m.Evidence[0].Baseline != nil,
		"a proposal":                 m.Proposal.State == "proposed" && strings.Contains(m.Proposal.Document, flooder),
	} {
		if !holds {
			t.Errorf("the incident lacks %s: %s", what, r.out)
		}
	}

	lists := file(t, "lists.jsonl", `{"domain":"default","name":"ours","attribute":"client_ip","action":"allow","entries":[{"value":"`+flooder+`"}]}`)
	weir(t, "detect", log, "--lists", lists, "-o", "json").want(t, exitOK, `"incidents": []`)
}

// jsonLog returns ten lines a second for five minutes. fields gives the rest of each line.
func jsonLog(fields func(n int) string) string {
	var log strings.Builder
	for n := range 3000 {
		fmt.Fprintf(&log, `{"time":"2026-03-02T10:%02d:%02dZ",%s}`+"\n", n/600, n/10%60, fields(n))
	}
	return log.String()
}

func TestDetectKnowsClientsByTheAttributesOfANode(t *testing.T) {
	t.Parallel()
	log := file(t, "api.json", jsonLog(func(n int) string {
		if n < 1200 {
			return `"client_ip":"198.51.100.9","method":"GET","path":"/"`
		}
		return fmt.Sprintf(`"client_ip":%q,"method":"GET","path":"/quote","caller":"k%d"`, flooder, n/20)
	}))
	for _, attribute := range []string{"user", "client", "api_key"} {
		weir(t, "detect", log, "--field", attribute+"=caller").want(t, exitOK, "key_rotation")
	}
}

func TestDetectProposesAgainWhenARemarkBecomesAnAlarm(t *testing.T) {
	t.Parallel()
	log := file(t, "login.json", jsonLog(func(n int) string {
		return fmt.Sprintf(`"client_ip":%q,"method":"POST","path":"/login","status":401,"user":"u%d"`, flooder, n)
	}))
	if r := weir(t, "detect", log).want(t, exitOK, "critical"); strings.Contains(r.out, "no harm was seen") {
		t.Errorf("a critical incident has the proposal of a remark:\n%s", r.out)
	}
}

func TestSecurityCommands(t *testing.T) { bubble.Run(t, testSecurityCommands) }

func testSecurityCommands(t *testing.T) {
	clock := incidentstest.NewClock()
	c := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Clock = clock })
	n := c.Nodes[0]
	c.Apply(n, watchedShop+"respond: apply\n")
	at := func(line string) result {
		return weir(t, append(splitArgs(line), "--addr", n.Addresses().GRPC)...)
	}
	at("security list").want(t, exitOK, "no checks were evaluated yet")
	flood := slices.Repeat([]*weirv1.CheckRequest{{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "client_ip", Value: flooder}}}}, 30)
	checks := []*weirv1.CheckRequest{{Domain: "shop", Attributes: []*weirv1.Attribute{{Key: "client_ip", Value: "198.51.100.9"}}}}
	rounds := func(rounds int) {
		clock.Rounds(t.Context(), rounds, func() {
			if _, err := n.Limiter.CheckBatch(t.Context(), &weirv1.CheckBatchRequest{Requests: checks}); err != nil {
				t.Fatal(err)
			}
		})
		c.Agree(10 * time.Second)
	}
	rounds(6) // the usual traffic
	checks = flood
	rounds(3)
	list := at("security list -o json")
	if got, want := decode[any](t, list), getJSON(t, n, "incidents"); !reflect.DeepEqual(got, want) {
		t.Errorf("weir security list -o json is %v, and the HTTP API says %v", got, want)
	}
	all := decode[incidentsJSON](t, list).Incidents
	if len(all) != 1 {
		t.Fatalf("got %s, want one incident", list.out)
	}
	id := all[0].ID
	at("security list --open").want(t, exitOK, id, "flood", "applied", "client_ip="+flooder)
	at("security show "+id).want(t, exitOK, "evidence", "applied: Limit", "client_ip "+flooder, "shop")
	// The limit is at most twice the 60 checks a minute of the ordinary client.
	at("check shop --hits 121 client_ip="+flooder).want(t, exitDenied, "incident-"+id)

	at("security undo "+id).want(t, exitOK, "open", "undone")
	rounds(4)
	at("check shop --hits 121 client_ip="+flooder).want(t, exitOK)
	at("security dismiss "+id).want(t, exitOK, "false")
	rounds(3)
	at("security list --open").want(t, exitOK, "no incidents")
	at("security apply "+id).want(t, exitError, "is over")
	at("security show 0123456789ab").want(t, exitError, "weir security list")
}
