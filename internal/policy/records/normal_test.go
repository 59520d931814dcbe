package records_test

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/policy/records"
)

func TestLimitsOfAClientAreStoredInLowerCase(t *testing.T) {
	_, text, err := records.NormalClient([]byte(
		`{"domain":"d","id":"A","limits":{"Gold":{"Pace":{"rate":"5/Day","block":"1H30M","ttl":"1M"}}}}`))
	if want := `{"Gold":{"Pace":{"block":"1h30m","rate":"5/day","ttl":"1M"}}}`; err != nil || !strings.Contains(string(text), want) {
		t.Errorf("got %s, %v; want %s", text, err, want)
	}
}
