//go:build slow && linux

package cost

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

type counter = atomic.Int64

// A transport connects to servers, and returns a generator and a function that disconnects.
type transport interface {
	over(addrs []string) (generator, func(), error)
}

// A target is what gets the requests of a cell.
type target struct {
	via   transport
	addrs []string
	// front has the service or proxy, if there is one. Its time counts beside that of the nodes or of Redis.
	front []server
}

// An alternatives has what a user would run in place of weir.
type alternatives struct {
	redis        server
	addr, digest string
	sent         counter
}

// A column is an interface of weir.
type column struct {
	name string
	// releases is set if its callers release permits.
	releases, embedded bool
	// jit is set if the service compiles its code while it runs.
	jit bool
	// weir and instead start what they need, until the end of b.
	weir    func(b *testing.B, c *cluster) target
	instead func(b *testing.B, c *cluster, a *alternatives) target
}

func direct(name string, releases bool, via transport, addrs func(*cluster) []string, instead func(digest string) protocol) column {
	return column{
		name: name, releases: releases,
		weir: func(_ *testing.B, c *cluster) target { return target{via: via, addrs: addrs(c)} },
		instead: func(_ *testing.B, _ *cluster, a *alternatives) target {
			return target{via: instead(a.digest), addrs: []string{a.addr}}
		},
	}
}

func grpcAddrs(c *cluster) []string { return c.grpc }
func httpAddrs(c *cluster) []string { return c.http }
func respAddrs(c *cluster) []string { return c.resp }

// inFront starts a service or a proxy, and waits until it listens.
func inFront(b *testing.B, start func(listen string) server) target {
	addrs := addresses(b, 1)
	s := start(addrs[0])
	s.AwaitListener(b, addrs[0])
	return target{via: visit, addrs: addrs, front: []server{s}}
}

// middleware is the column of a service in testdata. Its last argument is its address. It asks the nodes in NODES, or
// else the Redis in REDIS, with the script SCRIPT.
func middleware(name string, jit bool, nodes func(*cluster) []string, command func(folder string) []string) column {
	start := func(b *testing.B, c *cluster, env ...string) target {
		words := command(c.folder)
		env = append(env, "PYTHONPATH="+filepath.Join(c.folder, "python"))
		return inFront(b, func(listen string) server { return launch(b, env, words[0], append(words[1:], listen)...) })
	}
	return column{
		name: name, releases: true, jit: jit,
		weir: func(b *testing.B, c *cluster) target { return start(b, c, "NODES="+strings.Join(nodes(c), ",")) },
		instead: func(b *testing.B, c *cluster, a *alternatives) target {
			return start(b, c, "REDIS="+a.addr, "SCRIPT="+a.digest)
		},
	}
}

// upstream starts the service behind a proxy, whose time does not count.
func upstream(b *testing.B) string {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }))
	b.Cleanup(service.Close)
	return service.Listener.Addr().String()
}

var proxy = column{
	name: "proxy", releases: true,
	weir: func(b *testing.B, c *cluster) target {
		return inFront(b, func(listen string) server {
			return launch(b, nil, filepath.Join(c.folder, "weir"), "proxy", "--listen", listen, "--upstream", "http://"+upstream(b),
				"--addr", strings.Join(c.grpc, ","), "--domain", "bench", "--trusted-proxies", "127.0.0.0/8",
				"--attribute", "client=header:X-Client", "--attribute", "tier=header:X-Tier")
		})
	},
	instead: func(b *testing.B, _ *cluster, _ *alternatives) target {
		return inFront(b, func(listen string) server { return startNginx(b, listen, upstream(b)) })
	},
}

var goMiddleware = middleware("Go", false, grpcAddrs, func(folder string) []string { return []string{filepath.Join(folder, "service")} })

// runtimes has the Python and the Node.js of sdk/install.sh.
const runtimes = "../../../dist/sdk-tools/newest/bin/"

var columns = []column{
	direct("HTTP", true, checkOverHTTP, httpAddrs, script),
	direct("decide", false, decide, httpAddrs, script),
	direct("gRPC", true, checkOverGRPC, grpcAddrs, script),
	direct("batches", true, batches, grpcAddrs, func(digest string) protocol { return script(digest).pipelined() }),
	direct("Envoy", false, envoy, grpcAddrs, script),
	direct("Redis", false, checkOverRedis, respAddrs, func(string) protocol { return increment }),
	proxy,
	goMiddleware,
	middleware("Python", false, httpAddrs, func(string) []string { return []string{runtimes + "python", "testdata/service.py"} }),
	middleware("Node.js", true, httpAddrs, func(folder string) []string {
		return []string{runtimes + "node", filepath.Join(folder, "service.cjs")}
	}),
	middleware("Java", true, httpAddrs, func(folder string) []string {
		return []string{"java", "-cp", filepath.Join(folder, "java") + ":" + filepath.Join(folder, "java/*"), "Service"}
	}),
	{
		name: "embedded", releases: true, embedded: true, instead: goMiddleware.instead,
		weir: func(_ *testing.B, c *cluster) target { return target{via: visit, addrs: c.pages} },
	},
}
