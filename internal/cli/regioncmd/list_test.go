package regioncmd

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/weir-io/weir/internal/cli/console"
	_ "github.com/weir-io/weir/internal/test/testenv"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestTheListSaysWhatIsWrong(t *testing.T) {
	r := &weirv1.ListRegionsResponse{Region: "eu", Missing: []string{"n3"}, Regions: []*weirv1.RegionStatus{
		{Name: "ap", Lag: durationpb.New(90100 * time.Millisecond), Problem: "refused\x1b[2J", Addresses: []string{"a:1", "b:1"}},
		{Name: "sa", Compared: true, DifferingDomains: []string{"blog", "shop"}, UnjoinedRegions: []string{"af"}},
		{Name: "us", Compared: true, InSync: true, Lag: durationpb.New(0), RoundTrip: durationpb.New(80100 * time.Microsecond)},
	}}
	var out strings.Builder
	console.Run(strings.NewReader(""), &out, &out, func(s *console.Streams) error { printRegions(s, r); return nil })
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"ap no 1m30s - unknown a:1,b:1", "sa no - - differ", "us yes <1ms 80ms same",
		`ap: refused\`, "differ in blog, shop", "weir regions join in af", "lag more: n3",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in %q", want, got)
		}
	}
}
