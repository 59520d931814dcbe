package ledger

import (
	"fmt"
	"strings"
	"testing"

	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestSum(t *testing.T) {
	// A row is "id key flags" and has used 1. Bars stand between regions, and # begins a hash.
	for _, tt := range []struct{ rows, want string }{
		{"a acme -, b bob - | c acme lost", "a=2lost b=1"},
		{"a acme superseded, b acme global", "b=2"},
		{"a acme -, b acme -", "a=1 b=1"},
		{"a - -, b - superseded", "a=1 b=1"},
		{"a #1 global | b #2 superseded, a #2 global", "a=3"},
		{"a #1 - | b #1 -", "a=1partial b=1partial"},
		{"a acme global | a - global", "a=2"},
	} {
		var regions [][]*weirv1.LedgerRow
		for region := range strings.SplitSeq(strings.ReplaceAll(tt.rows, "#", "#00000000000"), "|") {
			var rows []*weirv1.LedgerRow
			for text := range strings.SplitSeq(region, ",") {
				f := strings.Fields(text)
				row := &weirv1.LedgerRow{Id: f[0], Used: 1, Global: f[2] == "global", Superseded: f[2] == "superseded"}
				if f[1] != "-" {
					row.Key = map[string]string{"client": f[1]}
				}
				if f[2] == "lost" {
					row.Mark = f[2]
				}
				rows = append(rows, row)
			}
			regions = append(regions, rows)
		}
		var got []string
		for _, row := range Sum(regions...) {
			got = append(got, fmt.Sprintf("%s=%d%s", row.GetId(), row.GetUsed(), row.GetMark()))
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("Sum(%s) = %v, want %s", tt.rows, got, tt.want)
		}
	}
}
