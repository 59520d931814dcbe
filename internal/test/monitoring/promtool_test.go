package monitoring

import (
	"os"
	"os/exec"
	"testing"
)

// unpacked is where fetch.sh puts promtool.
const unpacked = "../../dist/promtool/promtool"

// promtool runs a promtool that is installed or unpacked, or skips the test.
func promtool(t *testing.T, args ...string) {
	t.Helper()
	path, err := exec.LookPath("promtool")
	if err != nil {
		path, err = exec.LookPath(unpacked)
	}
	if err != nil {
		t.Skip("promtool is not here: install it, or run deploy/prometheus/fetch.sh on Debian")
	}
	cmd := exec.CommandContext(t.Context(), path, args...)
	cmd.Env = append(os.Environ(), "GOGC=400") // it spends much of its time collecting garbage
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

func TestPromtoolAcceptsTheRules(t *testing.T) {
	t.Parallel()
	promtool(t, "check", "rules", "--lint-fatal", "rules.yaml")
}

func TestPromtoolPassesTheCases(t *testing.T) {
	t.Parallel()
	for _, file := range glob(t, "*_test.yaml") {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			promtool(t, "test", "rules", file)
		})
	}
}
