//go:build slow && linux

package examples

import (
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/process"
)

// TestBareProxy is the process with which BenchmarkProcessorTime compares. It keeps as many connections as weir proxy.
func TestBareProxy(t *testing.T) {
	addr, service, ok := strings.Cut(os.Getenv("BARE_PROXY"), " ")
	if !ok {
		t.Skip("BenchmarkProcessorTime runs it")
	}
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(service)))
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 256}
	if os.Getenv("BARE_PROXY_POOL") != "" {
		proxy.BufferPool = &bufferPool{sync.Pool{New: func() any { return new([32 << 10]byte) }}}
	}
	t.Fatal(http.ListenAndServe(addr, proxy))
}

type bufferPool struct{ spare sync.Pool }

func (p *bufferPool) Get() []byte  { return p.spare.Get().(*[32 << 10]byte)[:] }
func (p *bufferPool) Put(b []byte) { p.spare.Put((*[32 << 10]byte)(b)) }

// processorTime returns how long the threads of a process have run.
func processorTime(pid int) (sum time.Duration) {
	for _, file := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))) {
		sum += time.Duration(must(strconv.ParseInt(strings.Fields(string(must(os.ReadFile(file))))[0], 10, 64)))
	}
	return sum
}

// BenchmarkProcessorTime measures the processor time that a proxy's process takes for a request, with default settings.
// An iteration is a round, in which each proxy takes a turn.
//
//	make bench NAME=proxy-cost
func BenchmarkProcessorTime(b *testing.B) {
	const requests = 3200 // in a turn
	s, node := newProcessSite(b)
	type proxy struct {
		name, addr string
		pid        int
		wires      []*wire
	}
	start := func(name string, command func(addr string) *exec.Cmd) proxy {
		p := proxy{name: name, addr: process.Addr(b)}
		cmd := command(p.addr)
		process.Launch(b, cmd).AwaitListener(b, p.addr)
		p.pid = cmd.Process.Pid
		for range callers {
			p.wires = append(p.wires, connect(b, p.addr))
		}
		return p
	}
	weir := func(flags ...string) func(string) *exec.Cmd {
		return func(addr string) *exec.Cmd {
			return exec.Command(*weirBinary, append([]string{"proxy", "--listen", addr, "--upstream", s.service.URL}, flags...)...)
		}
	}
	config := tempFile(b, fmt.Sprintf("http_addr: %s\ngrpc_addr: %s\n", process.Addr(b), process.Addr(b)))
	bare := func(pool string) func(string) *exec.Cmd {
		return func(addr string) *exec.Cmd {
			cmd := exec.Command(os.Args[0], "-test.run=^TestBareProxy$")
			cmd.Env = append(os.Environ(), "BARE_PROXY="+addr+" "+s.service.URL, "BARE_PROXY_POOL="+pool, "GOGC=100")
			return cmd
		}
	}
	proxies := []proxy{
		start("httputil.ReverseProxy", bare("")),
		start("with a BufferPool", bare("yes")),
		start("weir, own node", weir("--policies", tempFile(b, unlimited), "--config", config)),
		start("weir, separate node", weir("--domain", "site", "--addr", node.GRPC)),
	}
	turn := func(i, connections int) float64 {
		p, before := proxies[i], processorTime(proxies[i].pid)
		var wg sync.WaitGroup
		for _, w := range p.wires[:connections] {
			wg.Go(func() {
				for range requests / connections {
					if err := w.get(p.addr, strings.HasPrefix(p.name, "weir")); err != nil {
						b.Errorf("%s: %v", p.name, err)
						return
					}
				}
			})
		}
		wg.Wait()
		return (processorTime(p.pid) - before).Seconds() * 1e6 / requests
	}
	for _, connections := range []int{callers, 1} {
		b.Run(fmt.Sprint("connections=", connections), func(b *testing.B) {
			micros, ratios := make([][]float64, len(proxies)), make([][]float64, len(proxies))
			for round := 0; b.Loop(); round++ {
				for i := range proxies {
					micros[i] = append(micros[i], turn(i, connections))
					ratios[i] = append(ratios[i], micros[i][round]/micros[0][round])
				}
			}
			for i, p := range proxies {
				slices.Sort(micros[i])
				slices.Sort(ratios[i])
				n := len(ratios[i])
				b.Logf("%-21s %4.0f µs, %.2f of the first (quartiles %.2f and %.2f)", p.name, micros[i][n/2], ratios[i][n/2], ratios[i][n/4], ratios[i][n*3/4])
			}
		})
	}
}
