package repo

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/weir-io/weir/internal/test/process"
)

// runBash returns the output of a script that must succeed. It skips the test without bash and git.
func runBash(t *testing.T, dir, script string) string {
	t.Helper()
	for _, program := range []string{"bash", "git"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = dir
	out, err := process.Output(cmd)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// treeWith returns a new folder that has a script as .ci/run.
func treeWith(t *testing.T, script string) (dir string) {
	dir = t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{".ci/run": {Data: []byte(script)}}); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestCISaysWhichStepsItHasSkipped(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, args, minutes, step, want string }{
		{"all steps", "all", "0", "true", `^all +held +\d+s  skipped: nothing$`},
		{"all steps of a plain run fit", "", "68", "true", `^all +incomplete +\d+s  skipped: sidecar$`},
		{"race needs 23 minutes, and the others less", "", "20", "true", `^all +incomplete +\d+s  skipped: race sidecar$`},
		{"sdk needs 16 minutes, and the others 14", "", "15", "true", `^all +incomplete +\d+s  skipped: race sdk sidecar$`},
		{"a program is missing", "all", "68", `[[ $2 != compose ]] || exit $skipped`, `^all +incomplete +\d+s  skipped: compose$`},
		{"the run's time ends during race", "", "30", `[[ $2 != race ]] || exit 124`, `^all +incomplete +\d+s  skipped: race sidecar$`},
	} {
		script := strings.NewReplacer(`"step_$2"`, c.step, "68 * 60", c.minutes+" * 60").Replace(read(t, ".ci/run"))
		lines := strings.Split(strings.TrimSpace(runBash(t, treeWith(t, script), "bash .ci/run "+c.args)), "\n")
		if last := lines[len(lines)-1]; !regexp.MustCompile(c.want).MatchString(last) {
			t.Errorf("%s: the last line is %q, want %s", c.name, last, c.want)
		}
	}
}

func TestCIFailsIfAStepDoesNotHold(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, minutes, step, want string }{
		{"a required step has no time left", "0", `[[ $2 != format ]] || sleep 60`, `format +out of time`},
		{"a step fails that a slower machine would skip", "68", `[[ $2 != race ]]`, `race +FAILED`},
		{"a step passes its own limit", "68", `[[ $2 != race ]] || exit 124`, `race +out of time`},
		{"a step fails shortly before the end", "30", `[[ $2 != race ]]`, `race +FAILED`},
	} {
		script := strings.NewReplacer(`"step_$2"`, c.step+" || exit", "68 * 60", c.minutes+" * 60").Replace(read(t, ".ci/run"))
		table := runBash(t, treeWith(t, script), "! bash .ci/run")
		if !regexp.MustCompile(`(?m)^` + c.want).MatchString(table) {
			t.Errorf("%s: want a line with %s in\n%s", c.name, c.want, table)
		}
	}
}
