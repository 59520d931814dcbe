package cli

import (
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const loginPolicies = "domain: site\npolicies: [{name: login, match: {path: /login}, key: [client_ip], limits: [{rate: 2/h}]}]\n"

// A sidecar is a proxy of the domain site whose service is down, so the requests that it admits get 502.
type sidecar struct {
	listen, status, upstream string
}

func newSidecar(t *testing.T) sidecar {
	return sidecar{freeaddr.Free(t), freeaddr.Free(t), "http://" + freeaddr.Free(t)}
}

func (s sidecar) args(more ...string) []string {
	return append([]string{"proxy", "--listen", s.listen, "--status-listen", s.status, "--upstream", s.upstream, "--domain", "site"}, more...)
}

// start runs the proxy until stop is called.
func (s sidecar) start(t *testing.T, args ...string) (stop func() result) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan result, 1)
	go func() { done <- weirIn(ctx, "", s.args(args...)...) }()
	return func() result {
		cancel()
		return <-done
	}
}

func (s sidecar) awaitReadiness(t *testing.T, status int, text string) {
	t.Helper()
	poll.Eventually(t, "/readyz", func() error { return socketAnswers(s.status, "/readyz", status, text) })
}

func (s sidecar) wantTwoLogins(t *testing.T) {
	t.Helper()
	for _, status := range []int{502, 502, 429, 429} {
		if err := socketAnswers(s.listen, "/login", status, ""); err != nil {
			t.Error(err)
		}
	}
}

func TestASidecarServesOnlyWithRules(t *testing.T) {
	t.Setenv("WEIR_DATA_DIR", t.TempDir())
	bubble.Run(t, func(t *testing.T) {
		s, addr := newSidecar(t), freeaddr.Free(t)
		stop := s.start(t, "--addr", addr)
		time.Sleep(10 * time.Second)
		s.awaitReadiness(t, http.StatusServiceUnavailable, "no rules yet")
		if err := socketAnswers(s.listen, "/", 0, ""); err == nil || !strings.Contains(err.Error(), "refused") {
			t.Errorf("a request got %v, want its connection refused", err)
		}
		cluster := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.GRPCAddr, cfg.SeedDocument = addr, loginPolicies })
		s.awaitReadiness(t, http.StatusOK, "ok\n")
		cluster.Leave(cluster.Nodes[0])
		s.wantTwoLogins(t)
		stop().want(t, exitOK, "serves nothing until a node gives it the rules")

		stop = s.start(t, "--addr", addr)
		s.awaitReadiness(t, http.StatusOK, "limits by its rules")
		s.wantTwoLogins(t)
		stop().want(t, exitOK, "limits by its saved rules")

		other := newSidecar(t)
		stop = other.start(t, "--addr", addr)
		other.awaitReadiness(t, http.StatusServiceUnavailable, "no rules yet")
		stop().want(t, exitOK)

		rules := weir(t, "policy", "rules", file(t, "site.yaml", loginPolicies)).want(t, exitOK)
		stop = other.start(t, "--addr", addr, "--rules-file", file(t, "rules.json", rules.out))
		other.awaitReadiness(t, http.StatusOK, "limits by its rules")
		other.wantTwoLogins(t)
		stop().want(t, exitOK)

		stop = other.start(t, "--addr", addr, "--dry-run")
		other.awaitReadiness(t, http.StatusOK, "ok")
		stop().want(t, exitOK)
	})
}

func TestASidecarExitsIfItsFlagsCannotWork(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.Auth, cfg.SeedDocument = "on", loginPolicies }).Nodes[0]
		addr := []string{"--addr", n.Addresses().GRPC}
		admin := file(t, "key", weir(t, append([]string{"auth", "bootstrap"}, addr...)...).want(t, exitOK).out)
		keyOf := func(name, role, domain string) []string {
			created := weir(t, append([]string{"auth", "key", "create", "--name", name, "--role", role, "--domain", domain, "--key-file", admin}, addr...)...)
			return append([]string{"--key-file", file(t, "key", created.want(t, exitOK).out)}, addr...)
		}
		s, good := newSidecar(t), keyOf("site", "limiter", "site")
		rules := file(t, "rules.json", weir(t, append([]string{"policy", "rules"}, good...)...).want(t, exitOK, `"login"`).out)
		certs := t.TempDir()
		weir(t, "cert", "ca", "--dir", certs).want(t, exitOK)
		for _, flags := range [][]string{
			addr, keyOf("shop", "limiter", "shop"), keyOf("reader", "reader", "site"),
			append([]string{"--tls-ca", filepath.Join(certs, "ca.crt")}, good...),
		} {
			weir(t, s.args(append(flags, "--rules-file", rules)...)...).want(t, exitBadSettings)
		}
		stop := s.start(t, append(good, "--rules-file=")...)
		s.awaitReadiness(t, http.StatusOK, "ok\n")
		s.wantTwoLogins(t)
		stop().want(t, exitOK)
	})
}

func TestRulesOfAClusterInAnEmergency(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		n := nodetest.Start(t, 1, func(cfg *node.Config) { cfg.SeedDocument = loginPolicies }).Nodes[0]
		run := func(line string, more ...string) result {
			return weir(t, append(append(splitArgs(line), more...), "--addr", n.Addresses().GRPC)...).want(t, exitOK)
		}
		if offline := weir(t, "policy", "rules", file(t, "site.yaml", loginPolicies)); offline.out != run("policy rules --domain site").out {
			t.Errorf("the rules of the document differ from the cluster's: %s", offline.out)
		}
		run("policy emergency start flood --for 1h --reason test -f", file(t, "flood.yaml", strings.Replace(loginPolicies, "2/h", "1/h", 1)))
		run("policy emergency bypass open site/login --for 2h --reason test")
		rules, err := weirv1.NewLimiterClient(n.Conn).GetRules(t.Context(), &weirv1.GetRulesRequest{Domain: "site"})
		if err != nil || len(rules.GetPolicies()) != 2 {
			t.Fatalf("got %v, %v", rules, err)
		}
		hoursTo := func(at int64) time.Duration { return time.Until(time.Unix(at, 0)).Round(time.Hour) }
		if bypassed, added := rules.GetPolicies()[0], rules.GetPolicies()[1]; hoursTo(bypassed.GetFrom()) != 2*time.Hour || hoursTo(added.GetUntil()) != time.Hour {
			t.Errorf("got %v, want each emergency to end at its time", rules)
		}
		if out := run("policy rules --domain site").out; strings.Contains(out, "flood") || !strings.Contains(out, `"login"`) {
			t.Errorf("the file has %s, want only the policy of the document", out)
		}
	})
}
