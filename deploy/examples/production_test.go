//go:build slow && linux

package examples

import (
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/process"
)

var productionTime = flag.Duration("production", 3*time.Second, "how long the visitors of TestProductionExample send requests")

// balancers has the configuration and the arguments of each load balancer. The health checks exceed the example's limit.
var balancers = map[string]struct {
	config string
	args   []string
}{
	"haproxy": {`defaults
  mode http
  timeout connect 5s
  timeout check 5s
  timeout client 30s
  timeout server 30s
listen site
  bind FRONT
  option forwardfor
  option httpchk GET /healthz
  server weir PROXY check inter 250ms fall 4 rise 1
`, []string{"-db", "-f"}},
	"nginx": {`daemon off;
master_process off;
pid nginx.pid;
error_log stderr;
events {}
http {
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server {
    listen FRONT;
    location / {
      proxy_pass http://PROXY;
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    }
  }
}
`, []string{"-e", "stderr", "-p", ".", "-c"}},
}

// A production is the first example of the proxy's guide behind a load balancer. Only its addresses and folders differ.
type production struct {
	dir, front, proxy, node string
	binary                  string
	args                    []string
}

func newProduction(t *testing.T, binary string) *production {
	const page = "../../docs/weir-proxy.md"
	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(service.Close)
	p := &production{dir: t.TempDir(), front: process.Addr(t), proxy: process.Addr(t), node: process.Addr(t), binary: binary}
	here := strings.NewReplacer("/etc/weir", p.dir, "/var/lib", p.dir, ":8000", p.proxy, "http://127.0.0.1:8080", service.URL,
		"10.0.0.0/24", "127.0.0.0/24", "\\\n", "")
	files := blocksOf(page, "yaml")
	ports := fmt.Sprintf("grpc_addr: %s\nhttp_addr: %s\npeer_addr: %s\ngossip_addr: %s\n", p.node, process.Addr(t), process.Addr(t), process.Addr(t))
	p.write(t, "limits.yaml", files[0])
	p.write(t, "proxy.yaml", here.Replace(files[1])+ports)
	p.args = strings.Fields(here.Replace(blocksOf(page, "sh")[0]))[1:]
	return p
}

func (p *production) write(t *testing.T, name, text string) string {
	path := filepath.Join(p.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func (p *production) start(t *testing.T) *process.Process {
	proxy := process.Launch(t, exec.Command(p.binary, p.args...))
	proxy.AwaitListener(t, p.proxy)
	return proxy
}

// weir runs a command against the proxy's node.
func (p *production) weir(t *testing.T, args ...string) string {
	out, err := exec.Command(p.binary, append(args, "--addr", p.node)...).CombinedOutput()
	if err != nil {
		t.Fatalf("weir %v: %v\n%s", args, err, out)
	}
	return string(out)
}

// visit sends a request from the address 127.1.0.visitor, and returns its status, or 0 after an error.
func (p *production) visit(visitor int, path string) int {
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, 0, byte(visitor))}}
	client := &http.Client{Transport: &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}, Timeout: 30 * time.Second}
	resp, err := client.Get("http://" + p.front + path)
	if err != nil {
		return 0
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.Copy(io.Discard, resp.Body) // only the status counts
	return resp.StatusCode
}

// await repeats a visitor's request until it gets a status.
func (p *production) await(t *testing.T, proxy *process.Process, visitor, want int) {
	proxy.Await(t, fmt.Sprint("the status ", want), func() error {
		if got := p.visit(visitor, "/"); got != want {
			return fmt.Errorf("status %d", got)
		}
		return nil
	})
}

// crowd lets 50 visitors send a request per second, and one more send ten. Only that one may be denied.
func (p *production) crowd(t *testing.T, greedy int) {
	var wg sync.WaitGroup
	var served, denied atomic.Int64
	end := time.Now().Add(*productionTime)
	send := func(visitor int, pause time.Duration) {
		for ; time.Now().Before(end); time.Sleep(pause) {
			switch status := p.visit(visitor, "/"); {
			case status == http.StatusOK && visitor != greedy:
				served.Add(1)
			case status == http.StatusTooManyRequests && visitor == greedy:
				denied.Add(1)
			case status != http.StatusOK:
				t.Errorf("visitor %d got the status %d", visitor, status)
				return
			}
		}
	}
	for visitor := 1; visitor <= 50; visitor++ {
		wg.Go(func() { send(visitor, time.Second) })
	}
	send(greedy, time.Second/10)
	wg.Wait()
	t.Logf("in %v, the 50 visitors were served %d times, and the greedy one was denied %d times", *productionTime, served.Load(), denied.Load())
	if served.Load() < 50 || denied.Load() == 0 {
		t.Error("want each visitor served, and the greedy one denied")
	}
}

func TestProductionExample(t *testing.T) {
	const greedy, blocked, limit = 100, 101, 120
	binary := binaries.Of(t, "../..")
	for name, balancer := range balancers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := program(t, name)
			p := newProduction(t, binary)
			proxy := p.start(t)
			config := p.write(t, name+".conf", strings.NewReplacer("FRONT", p.front, "PROXY", p.proxy).Replace(balancer.config))
			run(t, p.front, p.dir, path, append(balancer.args, config)...)
			p.await(t, proxy, greedy, http.StatusOK)
			flood := func(path string) {
				for range limit + 10 {
					if status := p.visit(greedy, path); status != http.StatusOK {
						t.Fatalf("%s got the status %d", path, status)
					}
				}
			}
			flood("/") // the dry run denies nobody

			limits := string(must(os.ReadFile(filepath.Join(p.dir, "limits.yaml"))))
			p.write(t, "limits.yaml", strings.Replace(limits, "mode: shadow", "", 1))
			p.await(t, proxy, greedy, http.StatusTooManyRequests)
			flood("/healthz")
			p.crowd(t, greedy)
			if said := p.weir(t, "doctor") + proxy.Logged(); strings.Contains(said, "trusted") || strings.Contains(said, "what is meant") {
				t.Errorf("the doctor or the log finds fault with the example:\n%s", said)
			}

			p.weir(t, "lists", "put", "site", "abusers", fmt.Sprint("127.1.0.", blocked), "--of", "client_ip", "--action", "block")
			p.weir(t, "lists", "add", "site", "abusers", "192.0.2.2")
			if err := proxy.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			if err := proxy.Wait(); err != nil {
				t.Fatal(err)
			}
			p.await(t, p.start(t), 1, http.StatusOK)
			if status := p.visit(blocked, "/"); status != http.StatusTooManyRequests {
				t.Errorf("after a restart, the blocked visitor got the status %d", status)
			}
		})
	}
}
