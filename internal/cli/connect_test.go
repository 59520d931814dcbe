package cli

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
)

// The commands and the proxy, which is the Go client, against a node that has TLS and credentials.
func TestCommandsReachASecureNode(t *testing.T) { bubble.Run(t, testCommandsReachASecureNode) }

func testCommandsReachASecureNode(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, d := range []string{dir, other} {
		weir(t, "cert", "ca", "--dir", d).want(t, exitOK)
		weir(t, "cert", "client", "--dir", d, "--name", "app").want(t, exitOK)
	}
	weir(t, "cert", "node", "--dir", dir, "--node-id", "n1", "--host", "n1.test").want(t, exitOK)
	own := []string{"--tls-ca", in("ca.crt"), "--tls-cert", in("n1.crt"), "--tls-key", in("n1.key")}
	s := serve(t, append(own, "--node-id", "n1", "--auth", "on")...)
	poll.Eventually(t, "healthcheck with the node's own settings", func() error {
		if r := weir(t, append([]string{"healthcheck", "--http-addr", s.http}, own...)...); r.code != exitOK {
			return fmt.Errorf("%s", r.err)
		}
		return nil
	})
	config := file(t, "node.yaml", fmt.Sprintf("grpc_addr: %s\nhttp_addr: %s\ntls_ca: %s\n", s.grpc, s.http, in("ca.crt")))
	with := func(line string, more ...string) result {
		return weir(t, append(append(splitArgs(line), "--config", config), more...)...)
	}
	admin := file(t, "admin.json", with("auth bootstrap -o json").want(t, exitOK).out)
	newKey := func(name, domain string) string {
		return with("auth key create -o json --role limiter --name "+name+" --domain "+domain, "--key-file", admin).want(t, exitOK).out
	}
	app, foreign := file(t, "app.json", newKey("app", "demo")), file(t, "foreign.json", newKey("foreign", "shop"))
	plain := startFake(t).addr
	regions := file(t, "regions.yaml", fmt.Sprintf("regions: [{name: eu, addr: %q, key_file: %q, tls_ca: %q, tls_server_name: n1.test}]",
		s.grpc, admin, in("ca.crt")))
	weir(t, "clients", "put", "demo", "acme", "--all-regions", "--regions", regions).want(t, exitOK, "eu: ")

	for _, tt := range []struct {
		line string
		code int
		want string
	}{
		{"check demo user=a path=/login --key-file " + app, exitOK, "allowed"},
		{"check demo --key-file " + app, exitOK, "no_policy"}, // without the hints that need the role reader
		{"check user=a path=/login --key-file " + app, exitOK, "login"},
		{"check demo user=a --tls-server-name n1.test --tls-cert " + in("app.crt") + " --tls-key " + in("app.key"), exitOK, "allowed"},
		{"replay --generate 20 --key-file " + app, exitOK, "0 without a response"},
		{"bench --duration 20ms --turns 1 --keys 1 --concurrency 1 --domain demo --addr " + s.grpc + " --key-file " + app, exitOK, "checks"},
		{"snapshot save --to file:" + t.TempDir() + " --addr " + s.grpc + " --key-file " + admin, exitOK, ""},
		{"cluster members --key-file " + admin, exitOK, "n1"},
		{"healthcheck", exitOK, "ready"},
		{"check demo", exitError, "--key-file"},
		{"check demo " + strings.Join(own, " "), exitError, "--key-file"},
		{"check demo --key-file " + foreign, exitError, "does not allow"},
		{"cluster wait --timeout 1h --key-file " + app, exitError, "role"},
		{"check demo --tls-ca " + filepath.Join(other, "ca.crt"), exitError, "unknown CA: give"},
		{"check demo --tls-server-name n2.test", exitError, "--tls-server-name"},
		{"check demo --addr " + plain, exitError, "does not speak TLS"},
		{"check demo --tls-ca=", exitError, "--tls-ca"},
		{"healthcheck --tls-ca=", exitError, "--tls-ca"},
		{"check demo --tls-cert " + in("app.crt"), exitUsage, "--tls-key"},
		{"check demo --tls-ca " + in("ca.key"), exitError, "has no certificate"},
	} {
		bubble.Step(t, tt.line, func(t *testing.T) { with(tt.line).want(t, tt.code, tt.want) })
	}

	type printed struct{ Key string }
	t.Setenv("WEIR_KEY", decode[printed](t, result{out: newKey("job", "demo")}).Key)
	if r := with("check demo user=b").want(t, exitOK, "allowed"); r.err != "" {
		t.Errorf("with WEIR_KEY: %s", r.err)
	}

	service := bubble.NewServer(http.NotFoundHandler())
	defer service.Close()
	for _, tt := range []struct {
		flags, path string
		code        int
		want        string
	}{
		{"", "/readyz?nodes", 200, "ok\n"},
		{"", "/metrics", 200, "\nweir_proxy_cluster_up 1"},
		{"--no-answer open --tls-ca " + filepath.Join(other, "ca.crt"), "/readyz", 200, "unknown CA"},
		{"--no-answer open --tls-ca " + filepath.Join(other, "ca.crt"), "/readyz?nodes", 503, "unknown CA"},
		{"--no-answer closed --key-file " + foreign, "/readyz", 503, "does not allow"},
	} {
		ctx, stop := context.WithCancel(t.Context())
		status, done := freeaddr.Free(t), make(chan result, 1)
		go func() {
			done <- weirIn(ctx, "", append(splitArgs("proxy --listen 127.0.0.1:0 --domain demo "+tt.flags),
				"--status-listen", status, "--upstream", service.URL, "--config", config)...)
		}()
		poll.Eventually(t, tt.flags+tt.path, func() error { return socketAnswers(status, tt.path, tt.code, tt.want) })
		stop()
		(<-done).want(t, exitOK)
	}

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	addr, done := freeaddr.Free(t), make(chan result, 1)
	go func() {
		done <- weirIn(ctx, "", "proxy", "--listen", addr, "--upstream", service.URL, "--domain", "demo", "--no-answer", "closed",
			"--timeout", "10s", "--config", config, "--key-file", foreign)
	}()
	answers := func(want int) func() error {
		return func() error {
			resp, err := service.Client().Get("http://" + addr)
			if err != nil {
				return err
			}
			if _ = resp.Body.Close(); resp.StatusCode != want {
				return fmt.Errorf("status %d", resp.StatusCode)
			}
			return nil
		}
	}
	poll.Eventually(t, "503 with the key of another domain", answers(http.StatusServiceUnavailable))
	if err := os.Rename(app, foreign); err != nil {
		t.Fatal(err)
	}
	poll.Eventually(t, "the service's answer with the new key", answers(http.StatusNotFound))
	stop()
	(<-done).want(t, exitOK, "a request was not decided", "does not allow")
}
