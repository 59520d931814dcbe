//go:build slow

package release

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/poll"
)

func TestImage(t *testing.T) {
	t.Parallel()
	file, run := artifact(t, ".image.tar.gz"), host(t)
	if out, err := run("docker", "version").CombinedOutput(); err != nil {
		t.Skipf("no Docker engine answers: %v\n%s", err, out)
	}
	image := "weir:" + version() + "-" + runtime.GOARCH
	contains(t, "docker load", run.must(t, "docker", "load", "--input", file), image)
	remove(t, "image", image)

	const format = `{{.Os}}/{{.Architecture}} {{range $k, $v := .Config.Labels}}{{$k}}={{$v}} {{end}}`
	contains(t, "the image", run.must(t, "docker", "inspect", "--format", format, image), "linux/"+runtime.GOARCH,
		"org.opencontainers.image.version="+version()+" ", "image.licenses=Apache-2.0", "image.created=2")

	// The host's network lets the container reach the test's server.
	tryBinary(t, image, func(args ...string) *exec.Cmd {
		return run(append([]string{"docker", "run", "--rm", "--interactive", "--network", "host"}, args...)...)
	})

	node := fmt.Sprintf("weir-release-test-%d", os.Getpid())
	run.must(t, "docker", "run", "--detach", "--env", "WEIR_INSECURE=true", "--name", node, image)
	remove(t, "container", "--volumes", node)
	poll.Eventually(t, "the container is ready", func() error {
		return explained(run("docker", "exec", node, "/weir", "healthcheck"))
	})
	contains(t, "weir cluster members", run.must(t, "docker", "exec", node, "/weir", "cluster", "members"), version())
}

// remove removes an image or a container of Docker when the test ends.
func remove(t *testing.T, kind string, args ...string) {
	t.Cleanup(func() {
		if err := explained(exec.Command("docker", append([]string{kind, "rm", "--force"}, args...)...)); err != nil {
			t.Error(err)
		}
	})
}

// explained runs a command, and returns its error with its output.
func explained(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, out)
	}
	return nil
}
