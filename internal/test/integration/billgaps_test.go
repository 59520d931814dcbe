package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/slow"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestAnExportFailsIfItsBillsHaveExpired(t *testing.T) {
	const export, dropped = "/v1/billing?domain=api&since=", "the oldest that the ledger keeps"
	usual := strings.ReplaceAll(fmt.Sprintf(plans, 1000), "meter: true", "meter: {days: 62}")
	walletKeepsLonger := strings.Replace(usual, "{days: 62}\n    limits: [{name: credit", "{days: 400}\n    limits: [{name: credit", 1)
	for name, edited := range map[string]string{
		"usual meter":              usual,
		"another one keeps longer": walletKeepsLonger,
		"removed policy":           "domain: api\npolicies: []",
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s := newSeller(t, "2031-01-02")
			if edited != walletKeepsLonger {
				s.cluster.Apply(s.cluster.Nodes[0], usual)
			}
			s.has("sk-1", 10, 90, 100, "02-01 00:00")
			s.cluster.Apply(s.cluster.Nodes[0], edited)
			s.skipTo("2031-02-20")
			s.visit(export+"2031-01-21", "", http.StatusOK, `"used":10`, `"lossy":false`)
			s.skipTo("2031-03-20")
			s.visit(export+"2031-01-21", "", http.StatusBadRequest, dropped, "2031-01-17")
			s.visit(export+"60d&format=csv", "", http.StatusBadRequest, dropped)
			s.visit(export, "", http.StatusBadRequest, "is empty")
			s.visit(export+"30d", "", http.StatusOK, `"lossy":false`)
			if edited == walletKeepsLonger {
				s.visit(export+"60d&policy=wallet", "", http.StatusOK, `"lossy":false`)
			}
		})
	}
	bubble.Subtest(t, "prolonged period", func(t *testing.T) {
		s := newSeller(t, "2031-01-02")
		s.cluster.Apply(s.cluster.Nodes[0], usual)
		s.set("sk-1", `{"month":{"day":1}}`)
		s.has("sk-1", 10, 90, 100, "02-01 00:00")
		s.skipTo("2031-01-25")
		s.set("sk-1", `{"month":{"day":20}}`, `"period":"2031-01-01..2031-02-19"`)
		s.skipTo("2031-03-01")
		s.visit(export+"2031-02-19", "", http.StatusOK, `"used":10`)
		s.skipTo("2031-03-10")
		s.visit(export+"2031-02-19", "", http.StatusBadRequest, dropped)
		s.visit(export+"2031-02-21", "", http.StatusOK, `"lossy":false`)
	})
}

func TestAnExportKnowsWhichDaysTheLedgerHas(t *testing.T) {
	const export = "/v1/billing?domain=api&since="
	keeping := func(days int) string {
		return strings.ReplaceAll(fmt.Sprintf(plans, 1000), "meter: true", fmt.Sprintf("meter: {days: %d}", days))
	}
	// The policy has 62 days in January, unless raised is empty. The export of March is missed.
	for name, c := range map[string]struct {
		raised string
		status int
		want   string
	}{
		"by default":           {"", http.StatusOK, `"used":15`},
		"days rise afterwards": {"2031-04-01", http.StatusBadRequest, "before 2031-01-29"},
		"days rise meanwhile":  {"2031-01-26", http.StatusBadRequest, "before 2031-01-28"},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s := newSeller(t, "2031-01-02")
			if c.raised != "" {
				s.cluster.Apply(s.cluster.Nodes[0], keeping(62))
			}
			s.set("sk-1", `{"month":{"day":2}}`)
			s.visit(export+"2030-01-01", "", http.StatusOK, `"lossy":false`) // the domain is new
			s.has("sk-1", 10, 90, 100, "")
			for _, date := range []string{"2031-01-26", "2031-04-01"} {
				s.skipTo(date)
				if date == c.raised {
					s.cluster.Apply(s.cluster.Nodes[0], keeping(120))
				}
				s.ask(0, "sk-1", 5)
			}
			s.visit(export+"2031-02-01T06:00:00Z", "", c.status, c.want)
			s.visit(export+"2031-02-28T06:00:00Z", "", http.StatusOK, `"lossy":false`) // its periods begin on 1 February
		})
	}
}

func TestAnExportWaitsForPartitionsWithoutACopy(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		const export, customers = "/v1/billing?domain=api&format=csv&since=2031-01-25", 60
		s := &seller{policySite: policySite{T: t}}
		s.skipTo("2031-01-20")
		s.cluster = nodetest.Start(t, 5, func(c *node.Config) { c.Clock = s })
		s.cluster.Apply(s.cluster.Nodes[0], fmt.Sprintf(plans, 1000))
		for i := range customers {
			s.ask(0, fmt.Sprint("sk-", i), 1)
		}
		s.skipTo("2031-02-02")
		time.Sleep(10 * time.Second)
		if rows := strings.Count(s.visit(export, "", http.StatusOK), "\n") - 1; rows != customers {
			t.Fatalf("got %d rows, want %d", rows, customers)
		}
		s.cluster.Kill(s.cluster.Nodes[3])
		s.cluster.Kill(s.cluster.Nodes[4])
		time.Sleep(30 * time.Second)
		s.visit(export, "", http.StatusServiceUnavailable, "missing with its replica")
		if _, err := weirv1.NewWatchClient(s.cluster.Nodes[0].Conn).AcceptLosses(t.Context(), &weirv1.AcceptLossesRequest{}); err != nil {
			t.Fatal(err)
		}
		s.visit(export, "", http.StatusOK)
	})
}
