package cli

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/storage/dirfiles"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/errtest"
	"github.com/weir-io/weir/internal/test/poll"
)

// inOwnHome runs a test with an empty state directory, and gives it weir's folder in that.
func inOwnHome(t *testing.T, test func(t *testing.T, root string)) {
	state := t.TempDir()
	t.Setenv("XDG_STATE_HOME", state)
	bubble.Run(t, func(t *testing.T) { test(t, filepath.Join(state, "weir")) })
}

// whileRunning runs weir serve or weir proxy at the default ports, calls use once its node is ready, and returns its output.
func whileRunning(t *testing.T, args []string, use func()) string {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan result, 1)
	go func() { done <- weirIn(ctx, "", args...) }()
	func() {
		defer stop()
		poll.Eventually(t, "a ready node", poll.True(func() bool { return len(done) > 0 || weir(t, "healthcheck").code == exitOK }))
		if len(done) == 0 {
			use()
		}
	}()
	r := (<-done).want(t, exitOK)
	return r.out + r.err
}

func wantFolders(t *testing.T, root string, want int) {
	t.Helper()
	if got, _ := os.ReadDir(root); len(got) != want {
		t.Errorf("%s has %v, want %d folders", root, got, want)
	}
}

func rewrite(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestPlainServeKeepsItsData(t *testing.T) {
	inOwnHome(t, func(t *testing.T, root string) {
		login := []string{"check", "demo", "user=alice", "path=/login"}
		log := whileRunning(t, []string{"serve"}, func() {
			for range 5 {
				weir(t, login...).want(t, exitOK)
			}
			weir(t, "policy", "apply", "--yes", file(t, "shop.yaml", shopWith(twoPerDay))).want(t, exitOK)
		})
		if !strings.Contains(log, filepath.Join(root, "serve-7070")) {
			t.Errorf("the log does not name the data directory:\n%s", log)
		}
		whileRunning(t, []string{"serve"}, func() {
			weir(t, login...).want(t, exitDenied)
			weir(t, "policy", "get", "shop").want(t, exitOK)
		})
		for _, flag := range []string{"--data-dir=", "--grpc-addr=127.0.0.1:7070", "--peer-addr=127.0.0.1:7071"} {
			isKept := strings.HasPrefix(flag, "--grpc")
			log := whileRunning(t, []string{"serve", flag}, func() {
				if got := weir(t, "policy", "get", "shop"); (got.code == exitOK) != isKept {
					t.Errorf("with %s, the node has the earlier policies: want %t: %s", flag, isKept, got.err)
				}
			})
			if got, want := strings.Contains(log, "leaves behind"), strings.HasPrefix(flag, "--peer"); got != want {
				t.Errorf("with %s, the log names data that is left behind: want %t:\n%s", flag, want, log)
			}
		}
		whileRunning(t, []string{"serve", "--grpc-addr=127.0.0.1:0"}, func() {})
		wantFolders(t, root, 1)
	})
}

func TestSingleNodeAppliesEditsAtItsStart(t *testing.T) {
	inOwnHome(t, func(t *testing.T, _ string) {
		daily := func(domain string, rate int) string {
			return fmt.Sprintf("domain: %s\npolicies: [{name: all, key: [], limits: [{rate: %d/d}]}]\n---\n", domain, rate)
		}
		policies := file(t, "policies.yaml", "")
		for i, step := range []struct {
			files, byHand string
			want          string // the rates of shop and blog, as soon as the node is ready
		}{
			{daily("shop", 100) + daily("blog", 100), daily("blog", 7), "100 100"},
			{daily("shop", 100) + daily("blog", 100), "", "100 7"},
			{daily("shop", 2) + daily("blog", 100), "", "2 7"},
			{daily("shop", 100) + daily("blog", 8), "", "100 8"},
			{strings.Replace(daily("shop", 5), "name: all", "name: renamed", 1) + daily("blog", 8), "", "5 8"},
			{daily("shop", 100), "", "100 0"},
		} {
			rewrite(t, policies, strings.TrimSuffix(step.files, "---\n"))
			whileRunning(t, []string{"serve", "--policies", policies}, func() {
				var rates []string
				for _, domain := range []string{"shop", "blog"} {
					v := decode[struct{ Limit int }](t, weir(t, "check", domain, "--peek", "-o", "json"))
					rates = append(rates, fmt.Sprint(v.Limit))
				}
				if got := strings.Join(rates, " "); got != step.want {
					t.Errorf("start %d: the rates are %s, want %s", i+1, got, step.want)
				}
				if step.byHand != "" {
					weir(t, "policy", "apply", "--yes", file(t, "hand.yaml", strings.TrimSuffix(step.byHand, "---\n"))).want(t, exitOK)
				}
			})
		}
	})
}

func TestProxyKeepsItsData(t *testing.T) {
	for _, variable := range []string{"XDG_STATE_HOME", "WEIR_DATA_DIR", "STATE_DIRECTORY"} {
		t.Run(variable, func(t *testing.T) {
			inOwnHome(t, func(t *testing.T, root string) {
				if variable != "XDG_STATE_HOME" {
					root = t.TempDir()
					t.Setenv("XDG_STATE_HOME", "")
					t.Setenv(variable, root)
				}
				// The list does not exist yet.
				text := shopWith(twoPerDay) + "  - {name: listed, key: [], when: 'inList(\"bad\", attr.path)', limits: [{rate: 1/d}]}\n"
				policies := file(t, "shop.yaml", text)
				args := []string{"proxy", "--upstream", "http://127.0.0.1:7072", "--policies", policies}
				whileRunning(t, args, func() {
					weir(t, "check", "shop", "--hits", "2").want(t, exitOK)
					for _, addr := range []string{"127.0.0.1:7071", "127.0.0.1:7946"} {
						if _, err := netstack.Dial(t.Context(), "tcp", addr); !errtest.Contains(err, "refused") {
							t.Errorf("a connection to %s: %v; want it refused", addr, err)
						}
					}
				})
				wantFolders(t, root, 1)
				if got := runProxy(t, "127.0.0.1:8000", "--policies", policies)(); got != http.StatusTooManyRequests {
					t.Errorf("status %d after a restart, want 429", got)
				}
			})
		})
	}
}

func TestDataOutlastsADeployment(t *testing.T) {
	proxy := []string{"proxy", "--upstream", "http://127.0.0.1:1"}
	for name, c := range map[string]struct {
		before, after []string
		isOfV011      bool
	}{
		"node":             {before: []string{"serve"}, after: []string{"serve"}},
		"node of v0.11.0":  {before: []string{"serve"}, after: []string{"serve"}, isOfV011: true},
		"proxy's port":     {before: proxy, after: append(proxy, "--listen", "127.0.0.1:8001")},
		"proxy of v0.11.0": {before: proxy, after: proxy, isOfV011: true},
	} {
		t.Run(name, func(t *testing.T) {
			inOwnHome(t, func(t *testing.T, root string) {
				inNewFolder := func(args []string, domain string) []string {
					return append(args, "--policies", file(t, "limits.yaml", strings.Replace(shopWith(twoPerDay), "shop", domain, 1)))
				}
				whileRunning(t, inNewFolder(c.before, "shop"), func() { weir(t, "check", "shop", "--hits", "2").want(t, exitOK) })
				if claims, _ := filepath.Glob(filepath.Join(root, "*", dirfiles.ServiceFile)); c.isOfV011 && os.Remove(claims[0]) != nil {
					t.Fatal("cannot remove", claims)
				}
				whileRunning(t, inNewFolder(c.before, "blog"), func() {})
				whileRunning(t, inNewFolder(c.after, "shop"), func() { weir(t, "check", "shop").want(t, exitDenied) })
				wantFolders(t, root, 2)
			})
		})
	}
}

func TestProxyStartsWithItsEditedFile(t *testing.T) {
	inOwnHome(t, func(t *testing.T, _ string) {
		policies := file(t, "shop.yaml", "")
		for _, c := range []struct {
			domain, limit string
			want          int
		}{{"shop", "100", 100}, {"shop", "5", 5}, {"store", "7", 7}} {
			rewrite(t, policies, strings.NewReplacer("shop", c.domain, "2/d", c.limit+"/d").Replace(shopWith(twoPerDay)))
			began := time.Now()
			whileRunning(t, []string{"proxy", "--upstream", "http://127.0.0.1:1", "--policies", policies}, func() {
				got := decode[struct{ Limit int }](t, weir(t, "check", c.domain, "--peek", "-o", "json"))
				if took := time.Since(began); got.Limit != c.want || took > 2*time.Second {
					t.Errorf("%s has the limit %d after %v, want %d within 2s", c.domain, got.Limit, took, c.want)
				}
			})
		}
	})
}

func TestProxyThatJoinsStaysStateless(t *testing.T) {
	root := t.TempDir()
	t.Setenv("WEIR_DATA_DIR", root)
	bubble.Run(t, func(t *testing.T) {
		twoProxies(t, "2")("127.0.1.1")()
		wantFolders(t, root, 0)
	})
}

func TestWithoutAWritableDirectory(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", file(t, "not-a-folder", ""))
	bubble.Run(t, func(t *testing.T) {
		weir(t, "serve").want(t, exitUsage, "not-a-folder", "--data-dir=")
		weir(t, "serve", "--check-values").want(t, exitOK)
		whileRunning(t, []string{"serve", "--data-dir="}, func() {})
		proxy := func(policy string) []string {
			return []string{"proxy", "--upstream", "http://127.0.0.1:1", "--policies", file(t, "shop.yaml", shopWith(policy))}
		}
		weir(t, proxy(twoPerDay+", meter: true")...).want(t, exitUsage, "not-a-folder", "--data-dir", "meter")
		whileRunning(t, proxy(twoPerDay), func() {
			time.Sleep(time.Second)
			weir(t, "doctor").want(t, exitOK, "only in memory")
		})
	})
}
