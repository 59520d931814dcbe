package integration

import (
	"net/http"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

// The judged checks are those of a few keys of any domain, so their number tells how busy another domain's key is.
func TestAccuracyNeedsAllDomains(t *testing.T) { bubble.Run(t, testAccuracyNeedsAllDomains) }

func testAccuracyNeedsAllDomains(t *testing.T) {
	g := startGuarded(t, 1)
	for name, domain := range map[string]string{"all": "*", "one": "shop"} {
		bearer := "Bearer " + g.newKey(name, "reader", domain).GetKey()
		for _, path := range []string{"/v1/stats", "/v1/stats?domain=shop", "/ui/"} {
			answer := g.ask("GET "+path, "", "Authorization", bearer).is(http.StatusOK)
			if shown := strings.Contains(answer.text, "judged") || strings.Contains(answer.text, "checks verified"); shown != (domain == "*") {
				t.Errorf("%s for a reader of %s: accuracy is shown: %t", path, domain, shown)
			}
		}
	}
}
