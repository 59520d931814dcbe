package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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

func TestPlainRunOfCIFollowsTheChanges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "run"), []byte(read(t, ".ci/run")), 0o600); err != nil {
		t.Fatal(err)
	}
	const commit = "commit() { git add .; GIT_COMMITTER_DATE=$1 git -c user.name=test -c user.email=test@example.com commit -qm change; }\n"
	runBash(t, dir, commit+`
		mkdir -p .ci internal/test/compat deploy/helm sdk/java proto
		mv run .ci
		git init -q
		commit 2020-01-01T00:00:00
		echo v1.0.0 $(git rev-parse HEAD) > internal/test/compat/releases.txt`)
	const core = "format needs test docs sim race compat swarm lint"
	for _, c := range []struct{ change, want string }{
		{"touch README.md; commit 2020-01-02T00:00:00", core},
		{"touch sdk/java/pom.xml; commit 2020-01-03T00:00:00", core + " java"},
		{"touch deploy/helm/values.yaml; commit 2020-01-04T00:00:00", core + " helm java"},
		{"echo edited > sdk/java/pom.xml", core + " java helm"},
		{"rm sdk/java/pom.xml; commit 2020-01-05T00:00:00", core + " helm"},
		{"touch Dockerfile", core + " compose release helm"},
	} {
		plan := runBash(t, dir, commit+c.change+"; bash .ci/run --plan")
		skipped, run, _ := strings.Cut(plan, "run ")
		if got := strings.TrimSpace(strings.ReplaceAll(run, "\nrun ", " ")); got != c.want {
			t.Errorf("after %s: it runs %s, want %s", c.change, got, c.want)
		}
		if !strings.Contains(skipped, "skip browser: its files are as in v1.0.0\n") {
			t.Errorf("after %s: the plan does not say why it skips browser:\n%s", c.change, plan)
		}
	}
	if plan := runBash(t, dir, "echo v2.0.0 0123abc >> internal/test/compat/releases.txt; bash .ci/run --plan"); strings.Contains(plan, "skip") {
		t.Errorf("without the release's commit, the plan is\n%s\nwant all steps", plan)
	}
}
