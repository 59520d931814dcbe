package cli

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/slow"
)

func TestImageIsSecureByDefault(t *testing.T) {
	const trial, page = "docker run", "docs/security.md"
	plain := new(container)
	advice := plain.validate(t).want(t, exitUsage, "beyond loopback", trial, page).err
	containerOf(advice).validate(t).want(t, exitOK)
	repoFile(t, page)

	plain.exec(t, "serve", "--stateless", "--check-values").want(t, exitUsage, "--oidc-issuer", trial)
	plain.exec(t, "serve", "--grpc-addr=127.0.0.1:7070", "--http-addr=127.0.0.1:7072", "--check-values").want(t, exitOK)
	if r := plain.exec(t, "serve", "--insecure", "--voters=2").want(t, exitUsage, "--voters"); strings.Contains(r.err, trial) {
		t.Errorf("another mistake gets the advice on security: %s", r.err)
	}
	t.Setenv("WEIR_DATA_DIR", t.TempDir())
	if r := weir(t, "serve", "--check-values").want(t, exitUsage, "beyond loopback"); strings.Contains(r.err, trial) {
		t.Errorf("a node outside the image gets the image's advice: %s", r.err)
	}
}

// wantValid wants some number of nodes, whose settings are all valid.
func wantValid(t *testing.T, file string, want int, nodes ...*container) {
	t.Helper()
	if len(nodes) != want {
		t.Errorf("%s has %d nodes, want %d", file, len(nodes), want)
	}
	for _, c := range nodes {
		if r := c.validate(t); r.code != exitOK {
			t.Errorf("%s: %s", file, r.err)
		}
	}
}

func TestOurContainersHaveValidSettings(t *testing.T) {
	runsTheImage := regexp.MustCompile(`docker run .* (weir:dev|"\$WEIR_IMAGE")`)
	for _, file := range []string{"deploy/README.md", "deploy/compose/test.sh"} {
		wantValid(t, file, 1, containerOf(runsTheImage.FindString(repoFile(t, file))))
	}
	// A node looks for a lock of git above its policies. In the clone, every command of git would void the cached result.
	root := t.TempDir()
	if err := os.CopyFS(filepath.Join(root, "deploy/compose"), os.DirFS("../../deploy/compose")); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"docker-compose.yml", "deploy/compose/regions.yml"} {
		wantValid(t, file, 3, nodesOf(composeServices(t, filepath.Join(root, filepath.Dir(file)), repoFile(t, file)))...)
	}

	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "policies"), os.DirFS("../../deploy/compose/policies")); err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(repoFile(t, "docs/stateless.md"), -1)
	service := composeServices(t, dir, blocks[1][1])["weir"]
	wantValid(t, "the Compose file of docs/stateless.md", 1, service)
	args := regexp.MustCompile(`args: \[(.*)\]`).FindStringSubmatch(blocks[0][1])[1]
	pod := &container{Command: strings.NewReplacer(",", "", `"`, "").Replace(args), mounts: service.mounts}
	wantValid(t, "the Deployment of docs/stateless.md", 1, pod)
}

func TestImageKeepsPoliciesOnItsVolume(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		c := containerOf(new(container).validate(t).err)
		c.mounts = map[string]string{"/data": t.TempDir()}
		stop := c.start(t)
		c.awaitHealthy(t)
		c.exec(t, "policy", "apply", "--yes", file(t, "shop.yaml", shopWith(twoPerDay))).want(t, exitOK)
		stop()
		c.start(t)
		c.awaitHealthy(t)
		c.exec(t, "policy", "get", "shop").want(t, exitOK, "2/d")
	})
}

func TestImageRunsTheProxyAndTheDemoWithoutAWaiver(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		c := new(container)
		c.exec(t, "demo", "--duration", "1s", "--rate", "300").want(t, exitOK, "Three nodes, one limit")
		settings := file(t, "proxy.yaml", fmt.Sprintf("data_dir: %q\n", t.TempDir()))
		get := runProxy(t, "0.0.0.0:8000", "--policies", file(t, "shop.yaml", shopWith(twoPerDay)), "--config", settings)
		for i, want := range []int{http.StatusOK, http.StatusOK, http.StatusTooManyRequests} {
			if got := get(); got != want {
				t.Errorf("request %d: status %d, want %d", i+1, got, want)
			}
		}
		c.awaitHealthy(t)
	})
}

// upCompose starts the nodes of docker-compose.yml and waits until they are healthy.
func upCompose(t *testing.T, services map[string]*container) (stops []func()) {
	for _, c := range nodesOf(services) {
		stops = append(stops, c.start(t))
	}
	for _, c := range nodesOf(services) {
		c.awaitHealthy(t)
	}
	return stops
}

// wantOneCount wants a user of compose-test.yaml to get five hits through some ports together.
func wantOneCount(t *testing.T, host *container, user string, ports ...string) {
	t.Helper()
	for i := range 5 + len(ports) {
		want := exitOK
		if i >= 5 {
			want = exitDenied
		}
		host.exec(t, "check", "compose-test", "user="+user, "--addr=127.0.0.1:"+ports[i%len(ports)]).want(t, want)
	}
}

// applyComposeTest applies compose-test.yaml through the node n2, and waits until all nodes have it.
func applyComposeTest(t *testing.T, host *container) {
	t.Helper()
	host.exec(t, "check", "shop-api", "client=acme", "--addr=127.0.0.1:7170").want(t, exitOK, "client-rate")
	host.exec(t, "policy", "apply", "--yes", "../../deploy/compose/compose-test.yaml", "--addr=127.0.0.1:7170").want(t, exitOK)
	host.exec(t, "cluster", "wait", "--members=3").want(t, exitOK)
}

func TestComposeFile(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		upCompose(t, composeServices(t, "../..", repoFile(t, "docker-compose.yml")))
		host := new(container)
		applyComposeTest(t, host)
		wantOneCount(t, host, "ann", "7070", "7170", "7270")
	})
}

func TestComposeSecureProfile(t *testing.T) {
	slow.Only(t)
	bubble.Run(t, func(t *testing.T) {
		services := composeServices(t, "../..", repoFile(t, "docker-compose.yml"), repoFile(t, "docker-compose.secure.yml"))
		for _, name := range []string{"ca", "data-key", "n1-cert", "n2-cert", "n3-cert"} {
			services[name].exec(t, services[name].args()...).want(t, exitOK)
		}
		stops, n1 := upCompose(t, services), services["n1"]
		host := &container{Environment: map[string]string{}}
		host.exec(t, "check", "shop-api", "client=acme").want(t, exitError, "TLS")
		host.Environment["WEIR_TLS_CA"] = n1.translate("/keys/ca.crt")
		host.exec(t, "check", "shop-api", "client=acme").want(t, exitError, "no credential")
		host.Environment["WEIR_KEY_FILE"] = file(t, "admin.key", n1.exec(t, "auth", "bootstrap").want(t, exitOK).out)
		poll.Eventually(t, "n2 to know the key", poll.True(func() bool {
			return host.exec(t, "cluster", "members", "--addr=127.0.0.1:7170").code == exitOK
		}))
		applyComposeTest(t, host)
		wantOneCount(t, host, "ann", "7070", "7170", "7270")

		host.exec(t, "cluster", "keys", "rotate").want(t, exitOK)
		stops[0]()
		wantOneCount(t, host, "bob", "7170", "7270")
		n1.start(t) // it can join only if its file has the new key
		n1.awaitHealthy(t)
		host.exec(t, "check", "compose-test", "user=bob").want(t, exitDenied)
	})
}
