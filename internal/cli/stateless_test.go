package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
)

// shopWith returns a document whose one policy has some more fields.
func shopWith(fields string) string {
	return "domain: shop\npolicies:\n  - {name: all, key: [], " + fields + "}\n"
}

const twoPerDay = "limits: [{algorithm: fixed_window, rate: 2/d}]"

func TestStatelessRefusesWhatItCannotKeep(t *testing.T) {
	t.Setenv("WEIR_DATA_DIR", "/data") // as in the image
	bubble.Run(t, func(t *testing.T) {
		blocks := file(t, "blocks.yaml", "domain: blog\npolicies:\n  - {name: bad, match: {user: {list: bad}}, key: [], "+twoPerDay+"}\n")
		n := serve(t, "--stateless", "--policies", blocks)
		n.ready(t)
		at := func(args ...string) result { return weir(t, append(args, "--addr", n.grpc)...) }
		for fields, want := range map[string]string{
			twoPerDay + ", meter: true":                                       "a stateless cluster cannot keep the ledger",
			twoPerDay + ", partition_mode: strict":                            "a stateless cluster cannot keep partition_mode: strict",
			"limits: [{algorithm: fixed_window, rate: prepaid}], meter: true": "a stateless cluster cannot keep a prepaid balance",
		} {
			path := file(t, "shop.yaml", shopWith(fields))
			at("policy", "apply", "--yes", path).want(t, exitError, want)
			for _, flag := range []string{"--check", "--check-values"} {
				weir(t, "serve", "--stateless", "--policies", path, flag).want(t, exitUsage, "shop.yaml:3:", want)
			}
			weir(t, "serve", "--stateless", "--policies", path).want(t, exitError, "shop.yaml:3:", want)
		}
		at("auth", "bootstrap").want(t, exitUsage, "a stateless cluster cannot keep principals")
		weir(t, "serve", "--stateless", "--data-dir", t.TempDir()).want(t, exitUsage, "--data-dir: a stateless cluster")

		const warning, missingList = "forgets manual changes", "blog/bad"
		poll.Eventually(t, "the doctor to name the missing list", poll.True(func() bool { return strings.Contains(at("doctor").out, missingList) }))
		at("lists", "put", "blog", "bad", "bob", "--of", "user").want(t, exitOK, warning)
		poll.Eventually(t, "the doctor to forget it", poll.True(func() bool { return !strings.Contains(at("doctor").out, missingList) }))
		at("policy", "apply", "--yes", file(t, "shop.yaml", shopWith(twoPerDay))).want(t, exitOK, warning)
		at("clients", "put", "shop", "ann", "--access", "block").want(t, exitOK, warning)
		at("policy", "emergency", "bypass", "now", "shop/all", "--for", "1m", "--reason", "a test").want(t, exitOK, warning)
	})
}

// runProxy runs weir proxy before a service until the test ends. It returns a function that gets the status of a request.
func runProxy(t *testing.T, listen string, args ...string) (get func() int) {
	service := bubble.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(service.Close)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan result, 1)
	go func() {
		done <- weirIn(ctx, "", append([]string{"proxy", "--listen", listen, "--upstream", service.URL}, args...)...)
	}()
	t.Cleanup(func() {
		stop()
		(<-done).want(t, exitOK)
	})
	return func() (status int) {
		poll.Eventually(t, "a response of the proxy", func() error {
			conn, err := netstack.Dial(ctx, "tcp", listen)
			if err != nil {
				return err
			}
			defer func() { _ = conn.Close() }()
			_, _ = io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n") // an error shows in the response
			_, err = fmt.Fscanf(conn, "HTTP/1.0 %d", &status)
			return err
		})
		return status
	}
}

func TestProxyWithItsOwnNode(t *testing.T) {
	t.Setenv("WEIR_GRPC_ADDR", "127.0.0.1:1") // none of these is read
	t.Setenv("WEIR_ADDR", "127.0.0.1:1")
	t.Setenv("WEIR_CONFIG", file(t, "other.yaml", "http_addr: 127.0.0.1:1\n"))
	bubble.Run(t, func(t *testing.T) {
		get := runProxy(t, "127.0.0.1:8000", "--policies", file(t, "shop.yaml", shopWith(twoPerDay)), "--status-listen", "127.0.0.1:8001")
		if got := fmt.Sprint(get(), get(), get()); got != "200 200 429" {
			t.Errorf("statuses %s, want 200 200 429", got)
		}
		time.Sleep(time.Minute) // the probes of --status-listen are no problem
		weir(t, "doctor", "--addr", "127.0.0.1:7070").want(t, exitOK, "variable=WEIR_CONFIG")
		poll.Eventually(t, "the policy among the top keys", poll.True(func() bool {
			return strings.Contains(weir(t, "keys", "top", "--addr", "127.0.0.1:7070").out, "all")
		}))
		weir(t, "healthcheck", "--http-addr", "127.0.0.1:7072").want(t, exitOK)
		second := weir(t, "proxy", "--listen", "127.0.0.1:8002", "--upstream", "http://127.0.0.1:1", "--policies", file(t, "shop.yaml", shopWith(twoPerDay)))
		second.want(t, exitError, "127.0.0.1:7070 is taken", "--config", "grpc_addr and http_addr")
	})
}

func TestProxyKeepsItsPoliciesIfTheFilesLoseItsDomain(t *testing.T) {
	for name, config := range map[string]string{"stateless": "stateless: true\n", "with a disk": "data_dir: " + t.TempDir() + "\n"} {
		bubble.Subtest(t, name, func(t *testing.T) {
			policies := file(t, "shop.yaml", shopWith(twoPerDay))
			rewrite := func(old, replacement string) {
				if err := os.WriteFile(policies, []byte(strings.Replace(shopWith(twoPerDay), old, replacement, 1)), 0o600); err != nil {
					t.Fatal(err)
				}
				time.Sleep(30 * time.Second)
			}
			get := runProxy(t, "127.0.0.1:8000", "--policies", policies, "--config", file(t, "weir.yaml", config))
			get()
			rewrite("shop", "store")
			if got := fmt.Sprint(get(), get()); got != "200 429" {
				t.Errorf("statuses %s after the domain was renamed, want 200 429", got)
			}
			if doctor := weir(t, "doctor", "--addr", "127.0.0.1:7070"); !strings.Contains(doctor.out, "this proxy uses the domain shop") {
				t.Errorf("the doctor does not name the missing domain:\n%s", doctor.out)
			}
			rewrite("2/d", "30/d")
			if got := get(); got != http.StatusOK {
				t.Errorf("status %d after the limit was raised, want 200", got)
			}
		})
	}
}

func TestProxyRefusesAttributesThatItNeverSends(t *testing.T) {
	const user = "--attribute user=header:X-User"
	for _, c := range []struct{ flags, fields, unsent string }{
		{user, "key: [clientip]", "clientip"},
		{user, "key: [], match: {usr: ann}", "usr"},
		{user, `key: [], when: 'attr.pth == "/"'`, "pth"},
		{user, "key: [client_ip, user], routes: [GET /]", ""},
		{"--attribute client=header:X-Id", "key: [client.tier], match: {host: a}", ""},
		{user, "key: [api_key]", "api_key"},
		{"--api llm", "key: [api_key, model]", ""},
		{"--api llm", "key: [tool]", "tool"},
		{"--api mcp", "key: [api_key, tool]", ""},
	} {
		bubble.Subtest(t, c.fields, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), usualStatelessStart)
			defer stop()
			policies := file(t, "shop.yaml", strings.Replace(shopWith(twoPerDay), "key: []", c.fields, 1))
			args := append([]string{"proxy", "--upstream", "http://127.0.0.1:1", "--policies", policies}, splitArgs(c.flags)...)
			got := weirIn(ctx, "", args...)
			if c.unsent == "" {
				got.want(t, exitOK, "proxy started")
			} else {
				got.want(t, exitUsage, "shop.yaml:3:", "names the attribute "+c.unsent)
			}
		})
	}
}

func TestProxiesShareTheirLimits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		policies, keys := file(t, "shop.yaml", shopWith(twoPerDay)), file(t, "keys", string(keyring.Text(keyring.New())))
		var gets []func() int
		for _, host := range []string{"127.0.1.1", "127.0.1.2"} {
			config := strings.ReplaceAll("grpc_addr: H:7070\npeer_addr: H:7071\nhttp_addr: H:7072\ngossip_addr: H:7946\n", "H", host)
			gets = append(gets, runProxy(t, host+":8000", "--policies", policies, "--join", "127.0.1.1:7946", "--gossip-keys", keys,
				"--config", file(t, "weir.yaml", config)))
		}
		if got := fmt.Sprint(gets[0](), gets[1](), gets[0](), gets[1]()); got != "200 200 429 429" {
			t.Errorf("statuses %s, want 200 200 429 429", got)
		}
		blog := file(t, "blog.yaml", strings.Replace(shopWith(twoPerDay), "shop", "blog", 1))
		getBlog := runProxy(t, "127.0.1.3:8000", "--policies", blog, "--join", "127.0.1.1:7946", "--gossip-keys", keys,
			"--config", file(t, "weir.yaml", "peer_addr: 127.0.1.3:7071\ngossip_addr: 127.0.1.3:7946\n"))
		if got := fmt.Sprint(getBlog(), getBlog(), getBlog(), gets[0]()); got != "200 200 429 429" {
			t.Errorf("with a proxy of another domain: statuses %s, want 200 200 429 429", got)
		}
	})
}

func TestProxyWithADataDirectoryMeters(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		policies := file(t, "shop.yaml", shopWith(twoPerDay+", meter: true"))
		config := file(t, "weir.yaml", "data_dir: "+t.TempDir()+"\nauth: on\n")
		get := runProxy(t, "127.0.0.1:8000", "--policies", policies, "--config", config, "--attribute", "user=ann", "--count-status", "200")
		if got := fmt.Sprint(get(), get(), get()); got != "200 200 429" {
			t.Errorf("statuses %s, want 200 200 429", got)
		}
		weir(t, "stats").want(t, exitError, "key")
	})
}

func TestProxyRefusesFlagsAroundItsOwnNode(t *testing.T) {
	shop := file(t, "shop.yaml", shopWith(twoPerDay))
	two := file(t, "two.yaml", shopWith(twoPerDay)+"---\ndomain: blog\npolicies: []\n")
	for flags, want := range map[string]string{
		"--policies " + shop + " --addr a:7070":                           "--addr: with --policies",
		"--policies " + shop + " --reuse-port":                            "--reuse-port: two proxies",
		"--policies " + shop + " --domain shpo":                           "--domain: give one of the domains",
		"--policies " + shop + " --join a:7946":                           "needs --gossip-keys",
		"--policies " + two:                                               "shop, blog",
		"--policies " + file(t, "bad.yaml", shopWith("limit: 5")):         "bad.yaml:3:",
		"--policies " + shop + " --config " + file(t, "c.yaml", "a: b\n"): "c.yaml:1:",
		"--domain shop --join a:7946":                                     "add --policies",
		"--domain shop --policies=":                                       "--policies: it is empty",
		"--timeout 1s":                                                    "--domain",
	} {
		weir(t, append([]string{"proxy", "--upstream", "http://127.0.0.1:1"}, splitArgs(flags)...)...).want(t, exitUsage, want)
	}
}
