package integration

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAnExportFailsIfItsBillsHaveExpired(t *testing.T) {
	const export, dropped = "/v1/billing?domain=api&since=", "the oldest that the ledger keeps"
	usual := fmt.Sprintf(plans, 1000)
	walletKeepsLonger := strings.Replace(usual, "true\n    limits: [{name: credit", "{days: 400}\n    limits: [{name: credit", 1)
	for name, edited := range map[string]string{
		"usual meter":              usual,
		"another one keeps longer": walletKeepsLonger,
		"removed policy":           "domain: api\npolicies: []",
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			s := newSeller(t, "2031-01-02")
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
