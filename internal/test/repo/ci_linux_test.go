package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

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

// A step would never run again if its folder were renamed.
func TestStepsOfCINameFilesThatExist(t *testing.T) {
	t.Parallel()
	if err := exec.Command("git", "ls-files", "--error-unmatch", "go.mod").Run(); err != nil {
		t.Skipf("this is no clone: %v", err)
	}
	read(t, ".ci/run") // so that go test runs this again after a change
	lists := regexp.MustCompile(`files: (.+)`).FindAllStringSubmatch(runBash(t, ".", "bash .ci/run --list"), -1)
	if len(lists) == 0 {
		t.Fatal("no step lists files")
	}
	for _, list := range lists {
		runBash(t, ".", "set -f; git ls-files --error-unmatch -- "+list[1])
	}
}

const commitInBash = "commit() { git add .; " +
	"GIT_COMMITTER_DATE=$1 git -c user.name=test -c user.email=test@example.com commit -qm change; }\n"

// repositoryWith returns a new repository that has a script as .ci/run, and whose first commit is a release.
func repositoryWith(t *testing.T, script string) (dir string) {
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "run"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	runBash(t, dir, commitInBash+`
		mkdir -p .ci internal/test/compat deploy/helm sdk/java proto
		mv run .ci
		git init -q
		commit 2020-01-01T00:00:00
		echo v1.0.0 $(git rev-parse HEAD) > internal/test/compat/releases.txt`)
	return dir
}

func TestPlainRunOfCIHasAllStepsInTheOrderOfTheChanges(t *testing.T) {
	t.Parallel()
	dir := repositoryWith(t, read(t, ".ci/run"))
	all := regexp.MustCompile(`(?m)^\w+`).FindAllString(runBash(t, dir, "bash .ci/run --list"), -1)
	slices.Sort(all)
	all = slices.DeleteFunc(all, func(step string) bool { return step == "sidecar" }) // only .ci/run all has it
	const core = "format needs test docs sim chaos compat lint race swarm"
	for _, c := range []struct{ change, first string }{
		{"touch README.md; commit 2020-01-02T00:00:00", core + " browser sdk"},
		{"touch sdk/java/pom.xml; commit 2020-01-03T00:00:00", core + " java browser"},
		{"touch deploy/helm/values.yaml; commit 2020-01-04T00:00:00", core + " helm java browser"},
		{"echo edited > sdk/java/pom.xml", core + " java helm browser"},
		{"rm sdk/java/pom.xml; commit 2020-01-05T00:00:00", core + " helm browser"},
		{"touch Dockerfile", core + " compose release helm browser"},
		{"echo v2.0.0 0123abc >> internal/test/compat/releases.txt", core + " browser sdk"}, // as in a shallow clone
	} {
		plan := strings.Fields(strings.ReplaceAll(runBash(t, dir, commitInBash+c.change+"; bash .ci/run --plan"), "run ", ""))
		if !strings.HasPrefix(strings.Join(plan, " "), c.first) || !slices.Equal(slices.Sorted(slices.Values(plan)), all) {
			t.Errorf("after %s: it runs %s, want all steps, and first %s", c.change, plan, c.first)
		}
	}
}

func TestCISaysWhichStepsItHasSkipped(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, minutes, step, want string }{
		{"all steps fit", "68", "true", `^all +held +\d+s$`},
		{"race needs 23 minutes, and the others less", "20", "true", `^all +incomplete +\d+s  skipped: race$`},
		{"sdk needs 16 minutes, and the others 12", "15", "true", `^all +incomplete +\d+s  skipped: race sdk$`},
		{"a program is missing", "68", `[[ $2 != compose ]] || exit $skipped`, `^all +incomplete +\d+s  skipped: compose$`},
	} {
		script := strings.NewReplacer(`"step_$2"`, c.step, "68 * 60", c.minutes+" * 60").Replace(read(t, ".ci/run"))
		lines := strings.Split(strings.TrimSpace(runBash(t, repositoryWith(t, script), "bash .ci/run")), "\n")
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
	} {
		script := strings.NewReplacer(`"step_$2"`, c.step+" || exit", "68 * 60", c.minutes+" * 60").Replace(read(t, ".ci/run"))
		table := runBash(t, repositoryWith(t, script), "! bash .ci/run")
		if !regexp.MustCompile(`(?m)^` + c.want).MatchString(table) {
			t.Errorf("%s: want a line with %s in\n%s", c.name, c.want, table)
		}
	}
}
