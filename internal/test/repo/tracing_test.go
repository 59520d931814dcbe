package repo

import (
	"os/exec"
	"strings"
	"testing"
)

// Programs that use the client or the limiter choose their own version of OpenTelemetry, or none.
func TestClientAndLimiterLinkNoOpenTelemetry(t *testing.T) {
	t.Parallel()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", module+"/client", module+"/internal/limiter").CombinedOutput()
	if err != nil || strings.Contains(string(out), "go.opentelemetry.io") {
		t.Errorf("got %v and these packages, want none of OpenTelemetry:\n%s", err, out)
	}
}
