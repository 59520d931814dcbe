//go:build slow

package envoy

import (
	"encoding/csv"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
)

// withRecipe applies the policy of a recipe. It returns the example with the recipe's descriptors, and its third block.
func (s *site) withRecipe(heading string) (config, third string) {
	recipe := blocks(heading)
	s.apply(replaced(s.t, threeADay(), `(?s)  - name: by-key\n.*?}]\n`, indented(recipe[1], 2)))
	return replaced(s.t, read(examples+"envoy.yaml"), ` +- actions: \[.*api_key.*\n`, indented(recipe[0], 24)), recipe[2]
}

// awaitBill waits until the ledger has so many hits for a key.
func (s *site) awaitBill(key string, want int) {
	s.t.Helper()
	poll.Eventually(s.t, "the bill", func() error {
		out := s.command(s.nodes[0], "usage", "--domain", "edge", "--customer", "api_key="+key, "--format", "csv")
		rows, got := must(csv.NewReader(strings.NewReader(out)).ReadAll()), 0
		for _, row := range rows[1:] {
			got += must(strconv.Atoi(row[slices.Index(rows[0], "used")]))
		}
		if got != want {
			return fmt.Errorf("%d hits are billed, want %d:\n%s", got, want, out)
		}
		return nil
	})
}

func TestCostBeforeTheRequest(t *testing.T) {
	s := newSite(t, 1)
	config, header := s.withRecipe("A cost before the request")
	s.start(s.withAddresses(replaced(t, config, `request_headers_to_add:\n`, "request_headers_to_add:\n"+indented(header, 24))))
	s.wantServed(0, "X-Api-Key", "customer")
	for _, cost := range []string{"", "abc", "-40", "2000000000", "1" + strings.Repeat("0", 30)} {
		s.wantServed(0, "X-Api-Key", "customer", "X-Cost", cost)
	}
	s.wantServed(2, "X-Api-Key", "customer", "X-Cost", "40")
	s.awaitBill("customer", 80)
	s.wantServed(3)
	s.get("/", "X-Api-Key", "twice", "X-Cost", "1", "X-Cost", "90")
	for _, header := range s.takeServed() {
		if got := header["X-Cost"]; !slices.Equal(got, []string{"1"}) {
			t.Errorf("the service got the costs %q, want only the one that was counted", got)
		}
	}
}

func TestCostAfterTheResponse(t *testing.T) {
	s := newSite(t, 1)
	config, filter := s.withRecipe("A cost after the response")
	s.start(s.withAddresses(replaced(t, config, `http_filters:\n`, "http_filters:\n"+indented(filter, 18))))
	served := 0
	for range 6 {
		s.get("/?cost=40", "X-Api-Key", "customer", "X-Cost", "1")
		served += len(s.takeServed())
		s.awaitBill("customer", 40*served)
	}
	if served != 3 {
		t.Errorf("the service got %d requests, want 3", served)
	}
	s.get("/?cost=150", "X-Api-Key", "large")
	s.awaitBill("large", 150)
	s.takeServed()
	s.wantServed(0, "X-Api-Key", "large")
	s.wantServed(3)
	s.awaitBill("customer", 120)
}
