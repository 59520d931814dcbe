package cli

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/proxy"
)

func TestProxyCountingRefusesBadFlags(t *testing.T) {
	for _, c := range []struct {
		statuses, fields string
		async            bool
		want             string
	}{
		{"401 4x1", "", false, `"4x1" is not a status`},
		{"101", "", false, `"101" is not a status`},
		{"", "=X-Cost", false, "names no field"},
		{"", "tokens=header:X-Cost", false, "names no field"},
		{"", "X-In X-Out", false, "report the same cost"},
		{"401", "", true, "leave out --async"},
	} {
		flags := proxyCounting{CountStatus: strings.Fields(c.statuses), CostField: strings.Fields(c.fields)}
		if err := flags.apply(new(proxy.Config), c.async); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v, want %q", flags, err, c.want)
		}
	}
}
