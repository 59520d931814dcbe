package integration

import (
	"net/http"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAPeriodIsExportedWithoutAnIDUntilItCloses(t *testing.T) {
	bubble.Run(t, testAPeriodIsExportedWithoutAnIDUntilItCloses)
}

func testAPeriodIsExportedWithoutAnIDUntilItCloses(t *testing.T) {
	s := newSeller(t, "2030-12-20")
	s.has("sk-1", 11, 89, 100, "")
	s.skipTo("2031-01-20")
	s.has("sk-1", 22, 78, 100, "")
	const (
		december = "#,plan,budget,2030-12-01,2030-12-31,11,hits,0,0,,#,2031-01-01T00:05:00Z,0,"
		closing  = "#,plan,budget,2031-01-01,2031-01-31,22,hits,0,0,,,,0,"
		january  = "#,plan,budget,2031-01-01,2031-01-31,22,hits,0,0,,#,2031-02-01T00:05:00Z,0,"
		page     = "/ui/billing?domain=api&period=closed"
	)
	s.skipTo("2031-01-31 23:56:00")
	s.exports("", december)

	s.skipTo("2031-02-01 00:00:00")
	s.exports("", closing)
	s.exports("account=account", "api_key="+closing)
	s.exports("since=2031-01-01", december)
	s.visit(page, "", http.StatusOK, "2031-01-01 to 2031-01-31", "not final")
	s.visit("/ui/billing.csv?domain=api&period=closed", "", http.StatusOK, "2031-01-01,2031-01-31,22,")
	s.visit("/ui/billing?domain=api&period=2031-02", "", http.StatusOK, "!not final")

	s.skipTo("2031-02-01 00:05:00")
	s.exports("", january)
	s.exports("since=2031-01-01", december, january)
	s.visit(page, "", http.StatusOK, "2031-01-01 to 2031-01-31", "!not final")
}

// A period that a sign-up ends at noon closes after the next midnight. It is not exported all afternoon.
func TestAPeriodThatEndsEarlyIsExportedFromMidnight(t *testing.T) {
	bubble.Run(t, testAPeriodThatEndsEarlyIsExportedFromMidnight)
}

func testAPeriodThatEndsEarlyIsExportedFromMidnight(t *testing.T) {
	s := newSeller(t, "2031-01-17")
	s.has("sk-1", 22, 78, 100, "")
	s.set("sk-1", `{"start":"now"}`)
	s.exports("")
	s.skipTo("2031-01-18 00:01:00")
	s.exports("", "#,plan,budget,2031-01-01,2031-01-17,22,hits,0,0,,,,0,")
}
