package watchcmd

import (
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/cli/console"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestPrintAccuracy(t *testing.T) {
	for want, a := range map[string]*weirv1.Accuracy{
		"": nil, // an older node
		"ACCURACY EVALUATED OVER UNDER SKIPPED sampled keys 1,200 3 2 40": {Judged: 1200, Over: 3, Under: 2, LeftOut: 40},
	} {
		var out strings.Builder
		printAccuracy(&console.Streams{Out: &out}, a)
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("%v is printed as %q, want %q", a, got, want)
		}
	}
}
