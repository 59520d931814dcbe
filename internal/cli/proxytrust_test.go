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
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/poll"
)

const (
	byAddress = "domain: shop\npolicies: [{name: all, key: [client_ip], limits: [{rate: 2/d}]}]\n"
	byPath    = "domain: shop\npolicies: [{name: all, key: [path], limits: [{rate: 2/d}]}]\n"
)

// statusOf sends bytes to the proxy at port 8000, and returns the status of its response.
func statusOf(t *testing.T, sent string) (status int) {
	t.Helper()
	poll.Eventually(t, "a response of the proxy", func() error {
		conn, err := netstack.Dial(t.Context(), "tcp", "127.0.0.1:8000")
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		_, _ = io.WriteString(conn, sent+"\r\n") // an error shows in the response
		_, err = fmt.Fscanf(conn, "HTTP/1.0 %d", &status)
		return err
	})
	return status
}

// runFor runs a proxy for a minute.
func runFor(t *testing.T, args ...string) result {
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	return weirIn(ctx, "", append([]string{"proxy", "--upstream", "http://127.0.0.1:1"}, args...)...)
}

func TestProxyKnowsItsVisitorsOrDoesNotStart(t *testing.T) {
	for _, c := range []struct {
		flags, policies string
		starts          bool
	}{
		{"--listen :8000", "", false},
		{"--listen :8000", byAddress, false},
		{"--listen :8000", byPath + "---\n" + strings.Replace(byAddress, "shop", "'*'", 1), false},
		{"--listen :8000", "clients: {attribute: client_ip}\n" + byPath, false},
		{"--listen :8000 --trusted-proxies= --proxy-protocol", "", false},
		{"--listen :8000", byPath, true},
		{"--listen :8000 --trusted-proxies=", byAddress, true},
		{"--listen :8000 --trusted-proxies=", "", true},
		{"--listen :8000 --trusted-proxies private --proxy-protocol", "", true},
		{"--listen 127.0.0.1:8000", "", true},
	} {
		bubble.Subtest(t, c.flags, func(t *testing.T) {
			args := append(strings.Fields(c.flags), "--domain", "shop")
			if c.policies != "" {
				args = append(args, "--policies", file(t, "shop.yaml", c.policies))
			} else {
				args = append(args, "--no-answer", "open") // no node runs
			}
			if got := runFor(t, args...); c.starts {
				got.want(t, exitOK, "proxy started")
			} else {
				got.want(t, exitUsage, "give --trusted-proxies")
			}
		})
	}
}

func TestProxyWithoutAddressesRefusesLaterUsesOfThem(t *testing.T) {
	policies := file(t, "shop.yaml", byPath)
	args := []string{"--policies", policies, "--data-dir", t.TempDir()}
	bubble.Run(t, func(t *testing.T) {
		runProxy(t, ":8000", args...)
		statusOf(t, "GET / HTTP/1.0\r\n")
		weir(t, "lists", "put", "shop", "abusers", "192.0.2.1", "--of", "client_ip", "--action", "block").want(t, exitOK)
		if err := os.WriteFile(policies, []byte(byAddress), 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
		if doctor := weir(t, "doctor"); !strings.Contains(doctor.out, "give --trusted-proxies") {
			t.Errorf("the doctor does not name the flag:\n%s", doctor.out)
		}
	})
	bubble.Run(t, func(t *testing.T) {
		if err := os.WriteFile(policies, []byte(byPath), 0o600); err != nil {
			t.Fatal(err)
		}
		runFor(t, append(args, "--listen", ":8000")...).want(t, exitUsage, "the list abusers uses client_ip")
	})
}

func TestVisitorsBehindALoadBalancerHaveTheirOwnLimits(t *testing.T) {
	const header, protocol = "GET / HTTP/1.0\r\nX-Forwarded-For: 192.0.2.%d\r\n", "PROXY TCP4 192.0.2.%d 192.0.2.9 1 80\r\nGET / HTTP/1.0\r\n"
	for _, c := range []struct{ listen, flags, format, want string }{
		{"127.0.0.1:8000", "", header, "200 200 200 200 429 "},
		{"127.0.0.1:8000", "--proxy-protocol", protocol, "200 200 200 200 429 "},
		{"127.0.0.1:8000", "--trusted-proxies=", header, "200 200 429 429 429 "},
		{":8000", "--trusted-proxies=", header, "200 200 429 429 429 "},
	} {
		bubble.Subtest(t, c.listen+c.flags, func(t *testing.T) {
			runProxy(t, c.listen, append(strings.Fields(c.flags), "--policies", file(t, "shop.yaml", byAddress))...)
			var got string
			for _, visitor := range []int{1, 2, 3, 1, 1} {
				got += fmt.Sprint(statusOf(t, fmt.Sprintf(c.format, visitor)), " ")
			}
			if got != c.want {
				t.Errorf("statuses %s, want %s", got, c.want)
			}
		})
	}
}

func TestDoctorNoticesAPeerThatNamesNoClient(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		probe := runProxy(t, "127.0.0.1:8000", "--policies", file(t, "shop.yaml", byAddress))
		probe()
		if doctor := weir(t, "doctor"); strings.Contains(doctor.out, "note:") {
			t.Errorf("a health check has caused a note:\n%s", doctor.out)
		}
		getBody(t, "http://127.0.0.1:8000/", http.Header{"User-Agent": {"curl"}})
		weir(t, "doctor").want(t, exitOK, "X-Forwarded-For", "--proxy-protocol", "peer=127.0.0.1")
	})
}

func TestDryRunMetersWhatItServes(t *testing.T) {
	const metered = "domain: shop\npolicies: [{name: all, key: [user], meter: {notify: [100%]}, limits: [{algorithm: fixed_window, rate: 2/day}]}]\n"
	for name, flags := range map[string]string{"checks": "", "reservations": "--count-status 2xx", "async": "--async"} {
		bubble.Subtest(t, name, func(t *testing.T) {
			log := t.TempDir() + "/access.jsonl"
			runProxy(t, "127.0.0.1:8000", append(strings.Fields(flags), "--policies", file(t, "shop.yaml", metered), "--data-dir", t.TempDir(),
				"--dry-run", "--access-log", log, "--attribute", "user=header:X-User", "--attribute", "api_key=bearer:Authorization")...)
			send := func(path, fields string) {
				if got := statusOf(t, "GET "+path+" HTTP/1.0\r\nX-User: ann\r\n"+fields); got != http.StatusOK {
					t.Errorf("%s %s: status %d", path, fields, got)
				}
			}
			for range 4 {
				send("/", "")
			}
			send("/a/../b", "")
			send("/", "Authorization: AWS4 a, b\r\n")
			weir(t, "lists", "put", "shop", "bad", "ann", "--of", "user", "--action", "block").want(t, exitOK)
			send("/", "")
			time.Sleep(2 * time.Minute)
			weir(t, "usage", "--domain", "shop", "--period", time.Now().UTC().Format("2006-01"), "--format", "csv").want(t, exitOK, "user=ann,,7,hits,0,")
			lines, err := os.ReadFile(log)
			for _, want := range []string{"policy all denies it", "the path has a dot segment", "it is blocked by list:bad"} {
				if err != nil || !strings.Contains(string(lines), `"would_refuse":"`+want) {
					t.Errorf("the access log lacks %q: %v\n%s", want, err, lines)
				}
			}
		})
	}
}

func TestDryRunStillRequiresTokens(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		runProxy(t, "127.0.0.1:8000", "--policies", file(t, "shop.yaml", byPath), "--dry-run",
			"--jwt-secret-file", file(t, "secret", strings.Repeat("s", 32)), "--require-token", "/admin/**")
		const twice = "Authorization: Bearer a\r\nAuthorization: Bearer b\r\n"
		for _, c := range []struct {
			path, fields string
			want         int
		}{
			{"/public", "", 200}, {"/public", twice, 200}, {"/admin/a", "", 401}, {"/admin/a", twice, 400},
			{"/public/../admin/a", "", 401}, {"/public/..;/admin/a", "", 401}, {`/public\..\admin/a`, "", 401}, {"/admin/../public", "", 401},
		} {
			if got := statusOf(t, "GET "+c.path+" HTTP/1.0\r\n"+c.fields); got != c.want {
				t.Errorf("%s %q: status %d, want %d", c.path, c.fields, got, c.want)
			}
		}
	})
}
