package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/test/bubble"
)

type anHourAhead struct{ clock.Clock }

func (c anHourAhead) Now() int64 { return c.Clock.Now() + int64(time.Hour) }

// All nodes find the one whose clock is wrong, also that node itself.
func TestPingsShowSkew(t *testing.T) { bubble.Run(t, testPingsShowSkew) }

func testPingsShowSkew(t *testing.T) {
	members := append(startMembers(t, 2), startMember(t, "n3", "c1", anHourAhead{clock.NewSystem()}))
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	eventually(t, "all nodes know all skews", func() error {
		for _, m := range members {
			for id, want := range map[string]time.Duration{"n1": 0, "n2": 0, "n3": time.Hour} {
				if got, known := m.Skew(id); !known || got.Round(time.Minute) != want {
					return fmt.Errorf("%s finds %s ahead by %v, want %v", m.cfg.Self.ID, id, got, want)
				}
			}
		}
		if got := members[2].metric(t, "weir_clock_skew_seconds", ""); got < 3570 || got > 3630 {
			return fmt.Errorf("the gauge of n3 is %v, want an hour", got)
		}
		return nil
	})
}
