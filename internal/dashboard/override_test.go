package dashboard

import (
	"testing"

	"github.com/weir-io/weir/internal/policy/document"
	"github.com/weir-io/weir/internal/test/errtest"
)

func TestAnOverrideKeepsThePeriodOfAQuota(t *testing.T) {
	for _, tt := range []struct {
		rate, written string
		refused       bool
	}{
		{"100/month", "50/m", true},
		{"100/month", "50/day", true},
		{"100/month", "50/month", false},
		{"100/month", "50", false},
		{"100/s", "50/m", false},
	} {
		doc, err := document.Parse("", []byte("{domain: d, policies: [{name: plan, key: [client], limits: [{rate: "+tt.rate+"}]}]}"))
		if err != nil {
			t.Fatal(err)
		}
		l := planLimit{shownLimit: shownLimit{doc.Policies[0].Limits[0]}, Policy: "plan", countName: "plan"}
		for _, until := range []string{"", "2027-02-01T00:00:00Z"} {
			if _, err := l.override(tt.written, until); !errtest.ContainsIf(tt.refused, err, "another period would lose") {
				t.Errorf("%s on %s until %q: %v, want a refusal: %t", tt.written, tt.rate, until, err, tt.refused)
			}
		}
	}
}
