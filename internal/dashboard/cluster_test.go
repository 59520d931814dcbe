package dashboard

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	_ "github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestRegionsTable(t *testing.T) {
	for want, regions := range map[string][]*weirv1.RegionStatus{
		`class="notices"></div>`: nil,
		">in sync<":              {{InSync: true}},
		">unknown<":              {{}},
		">same<":                 {{Compared: true}},
		"120 ms":                 {{Lag: durationpb.New(120 * time.Millisecond)}},
		">2h0m0s<":               {{Lag: durationpb.New(2*time.Hour + 1)}},
		"&lt;b&gt;":              {{Problem: "<b>"}},
		"in a, b":                {{DifferingDomains: []string{"a", "b"}}},
		"joined asia":            {{UnjoinedRegions: []string{"asia"}}},
	} {
		var html strings.Builder
		view := &clusterView{Regions: &weirv1.ListRegionsResponse{Regions: regions}}
		err := templatesOf("cluster").ExecuteTemplate(&html, "live-regions", map[string]any{"D": view})
		if err != nil || !strings.Contains(html.String(), want) {
			t.Errorf("%v lacks %q: %v\n%s", regions, want, err, &html)
		}
	}
}
