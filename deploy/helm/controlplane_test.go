package helm

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"
)

// kubernetesDir is where tools/fetch.sh puts the control plane, kubectl and Helm 3.
var kubernetesDir = must(filepath.Abs("../../dist/ready/kubernetes"))

// A controlPlane is a real etcd, API server and controller manager on loopback. It has no scheduler and no kubelet.
type controlPlane struct {
	kubeconfig string
	core       *typedcorev1.CoreV1Client
}

func startControlPlane(t *testing.T) *controlPlane {
	if _, err := os.Stat(kubernetesDir); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatal(err)
		}
		t.Skip("needs etcd and Kubernetes' servers: run tools/fetch.sh")
	}
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	signing := x509.MarshalPKCS1PrivateKey(must(rsa.GenerateKey(rand.Reader, 2048)))
	key, token := write("accounts.key", string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: signing}))), rand.Text()
	etcd, peers, port := "http://127.0.0.1:"+freePort(), "http://127.0.0.1:"+freePort(), freePort()
	p := &controlPlane{kubeconfig: write("kubeconfig", fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:%s", "insecure-skip-tls-verify": true}}],
		"users": [{"name": "test", "user": {"token": %q}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, port, token))}

	serve(t, filepath.Join(kubernetesDir, "etcd"), "--data-dir="+dir+"/etcd", "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		"--listen-peer-urls="+peers, "--initial-advertise-peer-urls="+peers, "--initial-cluster=default="+peers)
	serve(t, filepath.Join(kubernetesDir, "kube-apiserver"), "--etcd-servers="+etcd, "--cert-dir="+dir, "--bind-address=127.0.0.1",
		"--secure-port="+port, "--advertise-address=192.0.2.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.0.0.0/24",
		"--token-auth-file="+write("tokens", token+",admin,1,system:masters\n"), "--service-account-issuer=test",
		"--service-account-key-file="+key, "--service-account-signing-key-file="+key)
	config := must(clientcmd.BuildConfigFromFlags("", p.kubeconfig))
	config.QPS = -1
	p.core = must(typedcorev1.NewForConfig(config))
	await(t, func() error { return p.core.RESTClient().Get().AbsPath("/readyz").Do(t.Context()).Error() })
	serve(t, filepath.Join(kubernetesDir, "kube-controller-manager"), "--kubeconfig="+p.kubeconfig, "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset-controller,job-controller,serviceaccount-controller,garbage-collector-controller")
	return p
}

func freePort() string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer func() { _ = l.Close() }()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

// serve runs a server until the test ends, and shows the end of its log if the test has failed.
func serve(t *testing.T, path string, args ...string) {
	ctx, cancel := context.WithCancel(context.Background())
	var log strings.Builder
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{}, &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // it was killed
		if text := log.String(); t.Failed() {
			t.Logf("the log of %s ends:\n%s", filepath.Base(path), text[max(len(text)-1500, 0):])
		}
	})
}

// await waits until check returns nil, and ends the test if that takes too long.
func await(t *testing.T, check func() error) {
	t.Helper()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(patience); ; <-tick.C {
		err := check()
		if err == nil {
			return
		}
		if t.Failed() || time.Now().After(end) {
			t.Fatal(err)
		}
	}
}
