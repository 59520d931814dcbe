package helm

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// helmPath returns the helm binary that tools/fetch.sh has downloaded, or builds the one that is a tool of this module.
var helmPath = sync.OnceValues(func() (string, error) {
	cmd := exec.Command("make", "-C", "../..", "dist/tools/helm")
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return "", err
	}
	return filepath.Abs("../../dist/tools/helm")
})

// helm runs the helm binary without the user's settings and clusters, and returns its output.
func helm(t *testing.T, args ...string) string {
	t.Helper()
	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), must(helmPath()), append(args, "--namespace", namespace)...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + t.TempDir()}, &log
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("helm %v: %v\n%s%s", args, err, out, &log)
	}
	return string(out)
}

// templated returns what helm template makes of a chart for the oldest Kubernetes that weir supports.
func templated(t *testing.T, chart string, args ...string) objects {
	t.Helper()
	list, err := decode(helm(t, append([]string{"template", release, chart, "--kube-version", "1.30.0"}, args...)...))
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(list, isHook)
}

func TestPackageHasTheLinkedFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	helm(t, "package", chartDir, "--destination", dir)
	list := templated(t, must(filepath.Glob(dir + "/*.tgz"))[0], "--values", "testdata/everything.yaml")
	rules, dashboards := only[*monitoringv1.PrometheusRule](t, list), named[*corev1.ConfigMap](list, "limits-dashboards")
	if len(rules.Spec.Groups) == 0 || len(dashboards.Data) == 0 {
		t.Errorf("the archive gives %d groups of rules and %d dashboards", len(rules.Spec.Groups), len(dashboards.Data))
	}
}

func TestNodesPrometheusAndClientsGetTheTrustBundle(t *testing.T) {
	t.Parallel()
	list := rendered(t, valuesOf("trust-bundle"))
	var mounted *corev1.ConfigMapProjection
	for _, v := range only[*appsv1.StatefulSet](t, list).Spec.Template.Spec.Volumes {
		if v.Name == "keys" {
			mounted = v.Projected.Sources[0].ConfigMap
		}
	}
	if mounted == nil || mounted.Name != "weir-trust" || mounted.Items[0] != (corev1.KeyToPath{Key: "bundle.pem", Path: "ca.crt"}) {
		t.Errorf("nodes trust %v", mounted)
	}
	ca := only[*monitoringv1.ServiceMonitor](t, list).Spec.Endpoints[0].TLSConfig.CA
	if ca.Secret != nil || ca.ConfigMap.Name != "weir-trust" || ca.ConfigMap.Key != "bundle.pem" {
		t.Errorf("Prometheus trusts %v", ca)
	}
	for values, want := range map[string]string{
		"trust-bundle": `get configmap weir-trust -o 'jsonpath={.data.bundle\.pem}' > ca.crt`,
		"plain":        `get secret weir-ca -o 'jsonpath={.data.ca\.crt}' | base64 -d > ca.crt`,
		"cert-manager": "Set tls.trustBundle",
	} {
		out := helm(t, "install", release, chartDir, "--dry-run=client", "--values", "testdata/"+values+".yaml")
		if _, notes, _ := strings.Cut(out, "NOTES:"); !strings.Contains(notes, want) {
			t.Errorf("%s: the notes lack %q:%s", values, want, notes)
		}
	}
}
