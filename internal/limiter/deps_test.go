package limiter_test

import (
	"os/exec"
	"strings"
	"testing"
)

// Packages that embed the limiter must not link the cluster, its transport or its log.
func TestLimiterLinksNoCluster(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "github.com/weir-io/weir/internal/limiter")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v", cmd, err)
	}
	deps := strings.Fields(string(out))
	if len(deps) < 10 {
		t.Fatalf("%v lists %d packages only", cmd, len(deps))
	}
	for _, dep := range deps {
		for _, not := range []string{"github.com/hashicorp/", "google.golang.org/grpc", "github.com/weir-io/weir/cluster", "github.com/weir-io/weir/policystore"} {
			if strings.HasPrefix(dep, not) {
				t.Errorf("package limiter links %s", dep)
			}
		}
	}
}
