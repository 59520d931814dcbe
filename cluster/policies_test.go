package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/test/bubble"
)

// A node that has other policies than most at the same version is not ready, and says so. A node
// that is a version behind is no concern.
func TestPoliciesThatDiffer(t *testing.T) { bubble.Run(t, testPoliciesThatDiffer) }

func testPoliciesThatDiffer(t *testing.T) {
	members := startMembers(t, 3)
	set := func(i int, version bucket.PolicyVersion, hash string) {
		members[i].policies.Store(&Policies{Version: version, Hash: hash})
	}
	for i := range members {
		set(i, 7, "x")
	}
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	conflict := func(i int, want string) {
		t.Helper()
		eventually(t, "node to say "+want, func() error {
			err := members[i].Ready()
			if want == "" && err == nil || err != nil && want != "" && strings.Contains(err.Error(), want) {
				return nil
			}
			return errors.Join(errNoLog, err)
		})
	}
	conflict(2, "")
	set(2, 7, "y")
	conflict(2, "other policies than n1, n2 at the same version 7")
	eventually(t, "n1 to find that n3 differs", func() error {
		if others, _ := members[0].conflicting(); len(others) != 1 || others[0] != "n3" {
			return fmt.Errorf("it finds that %v do", others)
		}
		return nil
	})
	if err := members[0].Ready(); err != nil {
		t.Errorf("n1, which most others agree with: %v", err)
	}
	eventually(t, "n3 to count two conflicts", func() error {
		registry := prometheus.NewRegistry()
		registry.MustRegister(members[2].metrics)
		families, err := registry.Gather()
		for _, f := range families {
			if f.GetName() == "weir_policy_conflicts" && f.GetMetric()[0].GetGauge().GetValue() == 2 {
				return nil
			}
		}
		return errors.Join(errors.New("weir_policy_conflicts is not 2"), err)
	})
	set(2, 8, "z")
	conflict(2, "")
}

func TestMembersTellTheirQuarantine(t *testing.T) {
	bubble.Run(t, testMembersTellTheirQuarantine)
}

func testMembersTellTheirQuarantine(t *testing.T) {
	members := startMembers(t, 2)
	held := []string{"shop@4", "web@5"}
	members[1].policies.Store(&Policies{Quarantined: held})
	routeBy(t, members, tableOf(1, members, func(int) int { return 0 }))
	if got := members[0].Quarantined("n2"); !slices.Equal(got, held) {
		t.Errorf("n1 knows that n2 has quarantined %v", got)
	}
}
