//go:build slow && unix

package client_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/turns"
)

// farZone is the network namespace of deploy/bench/zones.sh. If it is set, Redis and all nodes but the asked one run there.
var farZone = os.Getenv("BENCH_FAR_ZONE")

// A benchFleet is callers whose embedded nodes form a cluster. The last one is asked.
type benchFleet struct {
	b       *testing.B
	callers []benchCaller
	urls    []string
	http    *http.Client
}

// BenchmarkEventual compares eventual and exact policies at embedded nodes with go-redis and a script.
//
//	make bench NAME=client
func BenchmarkEventual(b *testing.B) {
	host, port, _ := net.SplitHostPort(addrInZone(b, true))
	process.Launch(b, commandInZone(b, true, "redis-server", "--bind", host, "--port", port, "--save", "", "--protected-mode", "no"))
	server := redis.NewClient(&redis.Options{Addr: net.JoinHostPort(host, port), PoolSize: 64})
	b.Cleanup(func() { _ = server.Close() })
	poll.Eventually(b, "Redis", func() error { return server.Ping(b.Context()).Err() })
	goRedis := turns.System{Name: "go-redis", Call: redisChecks(b, server, benchKeys())}
	for _, size := range []int{3, 10} {
		b.Run(fmt.Sprint("nodes=", size), func(b *testing.B) {
			f := startFleet(b, size)
			b.Run("latency", func(b *testing.B) { f.logLatencies(b, goRedis) })
			defer b.Run("a peer stalls", f.logStalls) // it comes last, since the cluster may drain that peer
			if farZone != "" {
				return
			}
			asked := f.callers[size-1]
			for _, callers := range []int{1, 64} {
				b.Run(fmt.Sprint("callers=", callers), func(b *testing.B) {
					rates := turns.Run(b, callers, goRedis, asked.system("exact", "bench"), asked.system("eventual", "eventual"))
					b.Logf("go-redis has %.0f checks/s; exact has %.2f of that, and eventual %.2f",
						rates.Median("go-redis"), rates.Ratio("exact", "go-redis"), rates.Ratio("eventual", "go-redis"))
				})
			}
			b.Run("accuracy", f.logAccuracy)
		})
	}
}

func addrInZone(b *testing.B, far bool) string {
	host, port, _ := net.SplitHostPort(process.Addr(b))
	if farZone != "" {
		host = map[bool]string{false: "10.77.0.1", true: "10.77.0.2"}[far]
	}
	return net.JoinHostPort(host, port)
}

func commandInZone(b *testing.B, far bool, args ...string) *exec.Cmd {
	if far && farZone != "" {
		args = append([]string{"ip", "netns", "exec", farZone}, args...)
	}
	return exec.CommandContext(b.Context(), args[0], args[1:]...)
}

func startFleet(b *testing.B, size int) *benchFleet {
	f := &benchFleet{b: b, http: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 256}, Timeout: 10 * time.Second}}
	var seeds []string
	for i := range size {
		far := i < size-1
		gossip, web := addrInZone(b, far), process.Addr(b)
		seeds, f.urls = append(seeds, gossip), append(f.urls, "http://"+web)
		args := []string{
			filepath.Join(*programs, "caller"), "-embed", "../deploy/bench/eventual.yaml",
			"-gossip-addr", gossip, "-peer-addr", addrInZone(b, far), "-http-addr", web,
		}
		f.callers = append(f.callers, launchCaller(b, commandInZone(b, far, append(args, seeds...)...)))
	}
	poll.Eventually(b, "the partitions to settle", poll.True(func() bool {
		response, err := f.http.Get(f.urls[size-1] + "/readyz?settled")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	}))
	return f
}

// check sends one check over HTTP to the n-th node, and reports whether it was allowed.
func (f *benchFleet) check(n int, domain, attribute string, key int) bool {
	body := fmt.Sprintf(`{"domain":%q,"attributes":{%q:"%d"}}`, domain, attribute, key)
	response, err := f.http.Post(f.urls[n]+"/v1/check", "application/json", strings.NewReader(body))
	if err != nil {
		f.b.Error(err)
		return false
	}
	defer func() { _ = response.Body.Close() }()
	var verdict struct{ Allowed *bool }
	if err := json.NewDecoder(response.Body).Decode(&verdict); err != nil || verdict.Allowed == nil {
		f.b.Errorf("no verdict: %s, %v", response.Status, err)
		return false
	}
	return *verdict.Allowed
}

// paced has the asked node's own process make 1,000 checks in one second.
func (f *benchFleet) paced(b *testing.B, domain string) (p99 time.Duration, slow float64) {
	if err := f.callers[len(f.callers)-1].run(domain, 0, time.Second, &p99, &slow); err != nil {
		b.Fatal(err)
	}
	return p99, slow
}

func (f *benchFleet) logLatencies(b *testing.B, goRedis turns.System) {
	names, p99s := []string{"go-redis", "exact", "eventual", "exact, over HTTP", "eventual, over HTTP"}, map[string][]time.Duration{}
	measure := func(name string, call func(n int)) {
		p99, _ := turns.Tail(turns.Pace(1000, time.Second, call))
		p99s[name] = append(p99s[name], p99)
	}
	for b.Loop() {
		measure("go-redis", func(n int) {
			if err := goRedis.Call(0, n); err != nil {
				b.Error(err)
			}
		})
		for name, domain := range map[string]string{"exact": "bench", "eventual": "eventual"} {
			p99, _ := f.paced(b, domain)
			p99s[name] = append(p99s[name], p99)
			measure(name+", over HTTP", func(n int) { f.check(len(f.urls)-1, domain, "key", n) })
		}
	}
	median := func(name string) time.Duration { return slices.Sorted(slices.Values(p99s[name]))[len(p99s[name])/2] }
	for _, name := range names {
		b.Logf("%-20s p99 %8v, %.2f of go-redis", name, median(name).Round(time.Microsecond), median(name).Seconds()/median("go-redis").Seconds())
	}
}

func (f *benchFleet) logStalls(b *testing.B) {
	ctx, cancel := context.WithCancel(b.Context())
	var stalling sync.WaitGroup
	defer stalling.Wait()
	defer cancel()
	stalling.Go(func() {
		for peer := f.callers[1].process; ctx.Err() == nil; time.Sleep(350 * time.Millisecond) {
			_ = peer.Signal(syscall.SIGSTOP) // the checks fail if it has ended
			time.Sleep(150 * time.Millisecond)
			_ = peer.Signal(syscall.SIGCONT)
		}
	})
	slow := map[string]float64{}
	for b.Loop() {
		for _, domain := range []string{"bench", "eventual"} {
			_, share := f.paced(b, domain)
			slow[domain] += share
		}
	}
	b.Logf("checks over 20 ms: %.2f %% of exact ones, %.2f %% of eventual ones", 100*slow["bench"]/float64(b.N), 100*slow["eventual"]/float64(b.N))
}

// logAccuracy sends checks to all nodes: twice the limit at a steady pace, a flood on one key, and 90 % of a rate.
func (f *benchFleet) logAccuracy(b *testing.B) {
	const keys = 10
	var steady, modest atomic.Int64
	var flood int64
	count := func(admitted *atomic.Int64, attribute string, key int) {
		if f.check(rand.IntN(len(f.urls)), "eventual", attribute, key) {
			admitted.Add(1)
		}
	}
	for round := 0; b.Loop(); round++ {
		turns.Pace(keys*200, time.Second, func(n int) { count(&steady, "steady", round*keys+n%keys) })
		turns.Pace(keys*90, 2*time.Second, func(n int) { count(&modest, "modest", round*keys+n%keys) })
		var admitted atomic.Int64
		var wg sync.WaitGroup
		for range 64 {
			wg.Go(func() {
				for range 50 {
					count(&admitted, "flood", round)
				}
			})
		}
		wg.Wait()
		flood = max(flood, admitted.Load())
	}
	rounds := int64(b.N)
	b.Logf("over the limit: %.2f %% at twice the limit, and at most %.1f %% in a flood; denied at 90 %% of the limit: %d of %d",
		float64(steady.Load())/float64(rounds*keys)-100, float64(flood)/10-100, rounds*keys*180-modest.Load(), rounds*keys*180)
}
