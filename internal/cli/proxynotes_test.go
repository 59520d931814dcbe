package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/proxy"
	"github.com/weir-io/weir/internal/test/bubble"
)

const uselessExemption = "  - {name: health, routes: [/healthz], key: [], limits: unlimited}\n"

const outrankedExemption = "  - {name: health, group: g, match: {host: a.example}, key: [], limits: unlimited}\n"

const globalByIP = "---\ndomain: '*'\npolicies: [{name: all, key: [ip], limits: [{rate: 2/d}]}]\n"

const readsLogin = "--attribute user=form:user --read-body /login --read-body /u/{id}"

func TestProxyAndDoctorSayWhatHasNoEffect(t *testing.T) {
	for _, c := range []struct {
		name, policies, flags, config string
		want                          string // in the doctor's notes; "" for none
		logged                        bool
	}{
		{"an exemption below a priority", shopWith(twoPerDay+", priority: 1, group: g") + outrankedExemption, "", "", "never applies", true},
		{"a route template", shopWith(twoPerDay + `, routes: ["/u/{id}"]`), "", "", "", false},
		{"an attribute of all domains", shopWith(twoPerDay) + globalByIP, "", "", "names the attribute ip", true},
		{"an attribute of a policy that is off", shopWith(twoPerDay + ", mode: off, match: {usr: a}"), "", "", "names the attribute usr", true},
		{"a valid glob", shopWith(twoPerDay + ", routes: [/api/*]"), "", "", "is not a prefix", false},
		{"bodies that are read", shopWith(twoPerDay + ", routes: [POST /Login/, /login/**, POST /u/7], match: {user: a}"), readsLogin, "", "", false},
		{"a setting", shopWith(twoPerDay), "", "trusted_proxies: private\n", "flag=--trusted-proxies", true},
		{
			"nothing", shopWith(twoPerDay + ", match: {agent.class: bot, client.tier: a, zone: eu-west}"),
			"--attribute user_agent=header:User-Agent --attribute client=header:X-Id --attribute zone=eu-west --trusted-proxies private",
			"trusted_proxies: private\n", "", false,
		},
	} {
		bubble.Subtest(t, c.name, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			args := []string{"proxy", "--upstream", "http://127.0.0.1:1", "--policies", file(t, "shop.yaml", c.policies), "--config", file(t, "c.yaml", c.config)}
			done := make(chan result, 1)
			go func() { done <- weirIn(ctx, "", append(args, strings.Fields(c.flags)...)...) }()
			time.Sleep(usualStatelessStart)
			doctor := weir(t, "doctor", "--addr", "127.0.0.1:7070")
			doctor.want(t, exitOK, c.want)
			stop()
			got := <-done
			log := got.out + got.err
			if c.want == "" && (strings.Contains(doctor.out, "note:") || strings.Contains(log, "WARN")) {
				t.Errorf("want no note and no warning:\n%s%s", doctor.out, log)
			}
			if c.want != "" && strings.Contains(log, c.want) != c.logged {
				t.Errorf("the log has %q: want %t:\n%s", c.want, c.logged, log)
			}
		})
	}
}

func TestProxyRefusesWhatCannotWork(t *testing.T) {
	for _, c := range []struct{ name, policies, flags, want string }{
		{"an exemption", shopWith(twoPerDay) + uselessExemption, "", "exempts nothing"},
		{"a method", shopWith(twoPerDay + ", routes: [ANY /login]"), "", "leave it out to match every method"},
		{"a relative path", shopWith(twoPerDay + ", match: {path: login}"), "", `write "/login"`},
		{"a host with a port", shopWith(twoPerDay + ", match: {host: 'a.example:80'}"), "", `write "a.example"`},
		{"a derived attribute", shopWith(twoPerDay), "--attribute domain=header:X-Tenant", "nodes derive it themselves"},
		{"an attribute", shopWith(twoPerDay + ", match: {usr: a}"), "", "names the attribute usr"},
		{"an agent", shopWith(twoPerDay + ", match: {agent.class: bot}"), "", "user_agent=header:User-Agent"},
		{"a tier", shopWith(twoPerDay + ", match: {client.tier: a}"), "", "needs client for client.tier"},
		{"a body", shopWith(twoPerDay + ", routes: [POST /login, POST /reset], match: {user: a}"), readsLogin, `add --read-body 'POST /reset'`},
		{"a body by match", shopWith(twoPerDay + ", match: {path: /reset, user: a}"), readsLogin, `add --read-body '/reset'`},
		{"a constant", shopWith(twoPerDay), "--attribute user=X-User", "looks like the name of a header"},
	} {
		bubble.Subtest(t, c.name, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			args := []string{"proxy", "--upstream", "http://127.0.0.1:1", "--policies", file(t, "shop.yaml", c.policies)}
			weirIn(ctx, "", append(args, strings.Fields(c.flags)...)...).want(t, exitUsage, c.want)
		})
	}
}

func TestAnAttributeWithAnotherSourceNeedsNoBody(t *testing.T) {
	got := onlyFromBody([]proxy.Attribute{{Name: "user", Form: "user"}, {Name: "user", Header: "X-User"}, {Name: "mail", JSON: "/mail"}})
	if !slices.Equal(got, []string{"mail"}) {
		t.Errorf("got %v, want only mail", got)
	}
}

func TestOnlyRefusedFindingsFailValidate(t *testing.T) {
	weir(t, "policy", "validate", "--strict", file(t, "shop.yaml", shopWith(twoPerDay+", routes: [/api/*]"))).want(t, exitOK, "note: ", "is not a prefix")
	weir(t, "policy", "validate", file(t, "shop.yaml", shopWith(twoPerDay)+uselessExemption)).want(t, exitError, "exempts nothing")
}

// The listener asks for no key, and may be reachable from further away than the node.
func TestStatusListenerHasOnlyOpenMetricsOfTheNode(t *testing.T) {
	for name, c := range map[string]struct {
		config string
		want   bool
	}{
		"auth":          {"auth: on\ndata_dir: " + t.TempDir(), false},
		"loopback":      {"", false},
		"open":          {"metrics_open: true", true},
		"open and auth": {"metrics_open: true\nauth: on\ndata_dir: " + t.TempDir(), true},
	} {
		bubble.Subtest(t, name, func(t *testing.T) {
			probe := runProxy(t, "127.0.0.1:8000", "--policies", file(t, "shop.yaml", shopWith(twoPerDay)),
				"--config", file(t, "c.yaml", c.config), "--status-listen", "127.0.0.1:8001")
			probe()
			metrics := getBody(t, "http://127.0.0.1:8001/metrics", http.Header{})
			if !strings.Contains(metrics, "\nweir_proxy_cluster_up") || strings.Contains(metrics, "\nweir_policy_files_invalid") != c.want {
				t.Errorf("want the proxy's metrics, and the node's: %t:\n%.2000s", c.want, metrics)
			}
		})
	}
}

func getBody(t *testing.T, url string, header http.Header) string {
	t.Helper()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		return netstack.Dial(ctx, network, addr)
	}}
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil) // the URLs are constants
	r.Header = header
	resp, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(resp.Body) // an error shows in the text
	return string(body)
}

func TestProxyRefusesRoutesOfOtherRouters(t *testing.T) {
	secret := file(t, "secret", strings.Repeat("s", 32))
	for route, want := range map[string]string{
		"ANY /users/**":            `as in "/users/**"`,
		"/users/[id]":              `write "/users/*"`,
		"/orders/{id:[0-9]+}":      `write "/orders/*"`,
		"GET /files/{path...}":     `write "/files/**"`,
		"/v1/**,/v2/**":            `write "/v1/**" and "/v2/**"`,
		"/a//b":                    `write "/a/b"`,
		strings.Repeat("/{a}", 17): "a glob has at most 16",
	} {
		for _, flags := range [][]string{
			{"--jwt-secret-file", secret, "--require-token", route},
			{"--attribute", "account=form:account", "--read-body", route},
		} {
			bubble.Subtest(t, flags[2]+" "+route, func(t *testing.T) {
				ctx, stop := context.WithTimeout(t.Context(), time.Minute)
				defer stop()
				args := append([]string{"proxy", "--upstream", "http://127.0.0.1:1", "--domain", "shop"}, flags...)
				weirIn(ctx, "", args...).want(t, exitUsage, flags[2], want)
			})
		}
	}
}

func TestProxyKeepsItsPoliciesIfTheFilesCannotWork(t *testing.T) {
	for name, config := range map[string]string{"stateless": "auth: off\n", "with a disk": "data_dir: " + t.TempDir() + "\n"} {
		bubble.Subtest(t, name, func(t *testing.T) {
			policies := file(t, "shop.yaml", shopWith(twoPerDay+", match: {method: get}"))
			get := runProxy(t, "127.0.0.1:8000", "--policies", policies, "--config", file(t, "weir.yaml", config))
			if got := fmt.Sprint(get(), get(), get()); got != "200 200 429" {
				t.Errorf("statuses %s, want 200 200 429", got)
			}
			for fields, want := range map[string]string{"match: {ip: a}": "never sends", "routes: [ANY /a]": "not a standard method"} {
				if err := os.WriteFile(policies, []byte(shopWith(twoPerDay+", "+fields)), 0o600); err != nil {
					t.Fatal(err)
				}
				time.Sleep(30 * time.Second)
				if got := get(); got != http.StatusTooManyRequests {
					t.Errorf("%s: status %d, want 429", fields, got)
				}
				if doctor := weir(t, "doctor", "--addr", "127.0.0.1:7070"); !strings.Contains(doctor.out, want) {
					t.Errorf("%s: the doctor does not say %q:\n%s", fields, want, doctor.out)
				}
			}
		})
	}
}

func TestProxyNeedsASourceOfPlaces(t *testing.T) {
	for _, fields := range []string{"match: {geo.country: DE}", `when: 'attr["geo.asn"] == "1"'`} {
		bubble.Subtest(t, fields, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), time.Minute)
			defer stop()
			policies := file(t, "shop.yaml", shopWith(twoPerDay+", "+fields))
			weirIn(ctx, "", "proxy", "--upstream", "http://127.0.0.1:1", "--policies", policies).want(t, exitUsage, "set geo_db")
			runProxy(t, "127.0.0.1:8000", "--policies", policies, "--attribute", "geo.country=header:Country", "--attribute", "geo.asn=header:Asn")()
		})
	}
}
