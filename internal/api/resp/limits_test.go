package resp_test

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

// Each command of the pipeline meets 64 limits. All are answered in their order, with or without memory.
func TestPipelineOfManyLimitsIsDecidedInSteps(t *testing.T) {
	bubble.Run(t, testPipelineOfManyLimitsIsDecidedInSteps)
}

func testPipelineOfManyLimitsIsDecidedInSteps(t *testing.T) {
	var limits []string
	for i := range 64 {
		limits = append(limits, fmt.Sprintf("{name: l%d, algorithm: fixed_window, rate: 5000/h}", i))
	}
	s := open(t, "domain: many\npolicies: [{name: p, key: [], limits: ["+strings.Join(limits, ",")+"]}]")
	c, left := s.dial(t), 5000
	hold := s.budget.Client(nil).Hold()
	defer hold.Release()
	for _, held := range []int64{0, 64<<20 - 512<<10} { // then only the transaction fits
		hold.Resize(held)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := io.WriteString(c, "MULTI\r\n"+strings.Repeat("WEIR.CHECK many 1\r\n", 1000)+"EXEC\r\n"); err != nil {
			t.Fatal(err)
		}
		for range 1001 {
			c.reply(t)
		}
		replies := strings.Split(c.reply(t), "] [")
		runtime.ReadMemStats(&after)
		if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; len(replies) != 1000 || mib > 8 {
			t.Fatalf("%d replies after %d MiB, want 1000 after at most 8", len(replies), mib)
		}
		for i, got := range replies {
			if left--; !strings.Contains(got, fmt.Sprintf("0 5000 %d ", left)) {
				t.Fatalf("reply %d is %s, want %d left", i, got, left)
			}
		}
	}
}
