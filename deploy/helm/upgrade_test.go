package helm

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

const (
	// lastRelease is the commit of v0.11.0.
	lastRelease = "0970dcfc"
	upgrade     = "helm upgrade --install weir deploy/helm/weir -n $NS --values values.yaml "
	rolledOut   = " && kubectl -n $NS rollout status statefulset/weir"
)

// manual returns the first block of code in docs/kubernetes.md that begins with some text.
func manual(begins string) string {
	text := string(must(os.ReadFile("../../docs/kubernetes.md")))
	return regexp.MustCompile("(?s)```\\w+\n(" + regexp.QuoteMeta(begins) + ".*?)```").FindStringSubmatch(text)[1]
}

func TestWithAnAPIServer(t *testing.T) {
	t.Parallel()
	p := startControlPlane(t)
	helm4 := filepath.Dir(must(helmPath()))
	start := func(name, namespace, helmDir string, test func(*site)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := p.newSite(t, namespace, helmDir)
			s.write("values.yaml", manual("image:"))
			test(s)
		})
	}
	for version, dir := range map[string]string{"3": kubernetesDir, "4": helm4} {
		start("bad upgrades by Helm "+version, "bad"+version, dir, testBadUpgrades)
		start("from the last release by Helm "+version, "last"+version, dir, testFromTheLastRelease)
	}
	start("jobs and the sidecar", "weir", helm4, testJobsAndSidecar)
}

// state returns what an upgrade may change: the pods, and the data of the Secrets and ConfigMaps.
func (s *site) state() map[string]any {
	state := map[string]any{}
	for _, pod := range s.nodes() {
		state[pod.Name] = pod.UID
	}
	list := must(s.objects())
	for _, secret := range all[*corev1.Secret](list) {
		state[secret.Name] = secret.Data
	}
	for _, config := range all[*corev1.ConfigMap](list) {
		state[config.Name] = config.Data
	}
	delete(state, "weir-validate")
	return state
}

func (s *site) keepsKeys(first map[string]any) {
	s.t.Helper()
	for _, name := range []string{"weir-ca", "weir-gossip"} {
		if first[name] == nil || !reflect.DeepEqual(s.state()[name], first[name]) {
			s.t.Errorf("the Secret %s is missing or has changed", name)
		}
	}
}

func testBadUpgrades(s *site) {
	s.run(upgrade + "--wait" + rolledOut)
	first := s.state()
	s.write("minuet.yaml", strings.Replace(manual("image:"), "5/minute", "5/minuet", 1))
	for flags, cause := range map[string]string{
		"--values minuet.yaml":            "shop.yaml:2:",
		"--set settings.log_lvl=debug":    "log_lvl: unknown setting",
		"--set settings.check_timeout=0s": "--check-timeout: 0s is not positive",
	} {
		out, err := s.try(upgrade + "--wait " + flags)
		if err == nil || !strings.Contains(s.lastJobLog(), cause) || !reflect.DeepEqual(s.state(), first) {
			s.t.Fatalf("%s: got %v, %s\nand the log %q; want a failure with %q that changes nothing", flags, err, out, s.lastJobLog(), cause)
		}
	}

	// The hook cannot know that a file will be missing, so this update ends at its first pod.
	before := s.nodes()
	s.run(upgrade + "--set settings.geo_db=/geo/missing.mmdb --set policies.files=null")
	await(s.t, func() error {
		for _, pod := range s.nodes() {
			if c := pod.Status.Conditions; pod.Name == "weir-2" && len(c) > 0 && strings.Contains(c[0].Message, "missing.mmdb") {
				return nil
			}
		}
		return fmt.Errorf("weir-2 has not failed in %s", s.namespace)
	})
	s.canRestart(before)

	copySecrets := `for n in ca gossip; do kubectl -n $NS get secret weir-$n -o json |
		sed -e "s/\"weir-$n\"/\"own-$n\"/" -e '/meta.helm.sh/d' | sed 's/"keep",/"keep"/' | kubectl create -f - || exit; done && `
	s.run(copySecrets + upgrade + "--set tls.authoritySecret=own-ca,gossipKeysSecret=own-gossip" + rolledOut)
	s.run("helm rollback weir 1 -n $NS --wait" + rolledOut)
	s.keepsKeys(first)
	s.run(`! kubectl -n $NS patch secret weir-gossip -p '{"stringData":{"gossip.keys":"other"}}'`)
}

func testFromTheLastRelease(s *site) {
	archive := exec.Command("git", "archive", "--output", filepath.Join(s.dir, "last.tar"), lastRelease, "deploy")
	archive.Dir = "../.."
	if out, err := archive.CombinedOutput(); err != nil {
		s.t.Fatalf("the chart of the last release: %v: %s", err, out)
	}
	s.run("mkdir last && tar -xf last.tar -C last && helm install weir last/deploy/helm/weir -n $NS --values values.yaml --wait" + rolledOut)
	first, old := s.state(), s.nodes()

	s.run(upgrade + "--wait --set settings.log_level=debug" + rolledOut)
	s.keepsKeys(first)
	s.canRestart(old)

	upgraded := s.nodes()
	s.run("helm rollback weir -n $NS --wait" + rolledOut)
	s.keepsKeys(first)
	s.canRestart(upgraded)
}

func testJobsAndSidecar(s *site) {
	if out := s.run("kubectl label namespace $NS pod-security.kubernetes.io/warn=restricted && " +
		"kubectl -n $NS apply --dry-run=server -f deploy/helm/examples/sidecar.yaml"); strings.Contains(out, "Warning") {
		s.t.Errorf("Pod Security would refuse the sidecar's example: %s", out)
	}

	addr := "127.0.0.1:" + freePort()
	serve(s.t, weirPath, "serve", "--data-dir", filepath.Join(s.dir, "lost"), "--grpc-addr", addr,
		"--http-addr=127.0.0.1:0", "--peer-addr=127.0.0.1:0", "--gossip-addr=127.0.0.1:0")
	await(s.t, func() error {
		wait := exec.Command(weirPath, "cluster", "wait", "--addr", addr)
		wait.Env = s.env
		return wait.Run()
	})
	s.run(weirPath + " snapshot save --addr " + addr + " --to file:backups/monday")
	s.run(upgrade + "--set replicas=0")

	restore := manual("job() {") + "job restore --set job.backupClaim=backups,"
	if out, err := s.try(restore + "job.backup=tuesday,job.pod=1"); err == nil || !strings.Contains(s.lastJobLog(), "no snapshot") {
		s.t.Errorf("a Job without its backup: got %v, %s\nand the log %q", err, out, s.lastJobLog())
	}
	s.run(restore + "job.backup=monday")
	if files, err := os.ReadDir(filepath.Join(s.dir, "data-weir-0")); len(files) == 0 {
		s.t.Errorf("the backup was not restored: %v", err)
	}
}
