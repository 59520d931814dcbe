//go:build slow && linux

package examples

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
)

var followsSidecarGuide = flag.Bool("sidecar", false, "run TestSidecarGuide, which takes minutes")

const sidecarGuide = "../../docs/sidecar.md"

// A guidedService is a service of the guide. They are in the order of the guide's policies and commands.
type guidedService struct {
	domain, healthPath string
	start              func(t *testing.T, addr string) *process.Process
	workload           func(t *testing.T, front string) workload

	addr, front string
	// listen has the addresses of the sidecars.
	listen   [2]string
	command  string
	sidecars []*process.Process
	rounds   atomic.Int64 // counts the ordinary user's rounds of work
}

// A greedyCaller sends requests far above its limit.
type greedyCaller struct {
	name string
	// limit is in requests per minute.
	limit int
	send  func(n int) error // sends the n-th request
	// extra is the number of requests that it sends beside the first, to reach a high limit.
	extra int

	denials  atomic.Int64
	mu       sync.Mutex // guards admitted
	admitted []struct{ sent, done time.Time }
}

// run sends one request after the other.
func (g *greedyCaller) run(ctx context.Context, t *testing.T, service *guidedService) {
	for n := 0; ctx.Err() == nil; n++ {
		sent := time.Now()
		err := g.send(n)
		g.mu.Lock()
		if err == nil {
			g.admitted = append(g.admitted, struct{ sent, done time.Time }{sent, time.Now()})
		}
		admitted := len(g.admitted)
		g.mu.Unlock()
		switch {
		case errors.Is(err, errDenied):
			g.denials.Add(1)
			// A check that a node has answered too late can count twice, so a sidecar that logs one is excused.
			if admitted+g.extra < g.limit && !strings.Contains(service.logged(), "a request was not decided") {
				t.Errorf("%s: denied after %d requests, want %d", g.name, admitted, g.limit)
				return
			}
			time.Sleep(500 * time.Millisecond)
		case err != nil:
			t.Errorf("%s: %v", g.name, err)
			return
		}
	}
}

// verify wants no minute to hold more than the limit, apart from the requests of the 400 ms that a crash may forget.
func (g *greedyCaller) verify(t *testing.T, crash time.Time) {
	if len(g.admitted) < g.limit {
		t.Errorf("%s: %d requests passed in all, want at least %d", g.name, len(g.admitted), g.limit)
	}
	most := 0
	for _, first := range g.admitted {
		count, forgotten := 0, 0
		for _, r := range g.admitted {
			if r.sent.Before(first.sent) || r.done.Sub(first.sent) >= time.Minute {
				continue
			}
			count++
			if r.sent.Before(crash) && crash.Sub(r.done) < 400*time.Millisecond {
				forgotten++
			}
		}
		most = max(most, count)
		if count > g.limit+forgotten {
			t.Errorf("%s: %d requests passed in the minute from %v after the crash, want at most %d + %d",
				g.name, count, first.sent.Sub(crash), g.limit, forgotten)
			return
		}
	}
	t.Logf("%s: %d admitted, %d denied, at most %d in a minute of %d", g.name, len(g.admitted), g.denials.Load(), most, g.limit)
}

// A sidecarSite has five nodes with TLS and credentials, of which three run at first.
type sidecarSite struct {
	t           *testing.T
	dir, binary string
	nodes       []*process.Node
	// tcp is the load balancer's mode.
	tcp bool
}

// shell returns a script as the cluster's admin runs it.
func (s *sidecarSite) shell(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir = s.dir
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(s.binary)+":"+os.Getenv("PATH"),
		"WEIR_ADDR="+s.nodes[2].GRPC, "WEIR_TLS_CA=certs/ca.crt", "WEIR_KEY_FILE=admin.key")
	return cmd
}

// await repeats a script until it succeeds.
func (s *sidecarSite) await(script string) {
	s.t.Helper()
	poll.Eventually(s.t, script, func() error {
		_, err := process.Output(s.shell(script))
		return err
	})
}

func newSidecarSite(t *testing.T, tcp bool) *sidecarSite {
	s := &sidecarSite{t: t, dir: t.TempDir(), binary: binaries.Of(t, "../.."), tcp: tcp}
	certs := filepath.Join(s.dir, "certs") + "/"
	s.nodes = process.Cluster(t, s.dir, 5, "--auth=on", "--tls-ca", certs+"ca.crt", "--gossip-keys", certs+"gossip.keys", "--data-key", certs+"data.key")
	mustRun(t, s.shell("weir cert ca --dir certs; weir cert key certs/data.key"))
	for i, n := range s.nodes {
		mustRun(t, s.shell("weir cert node --dir certs --host 127.0.0.1 --node-id "+n.ID))
		n.Args = append(n.Args, "--tls-cert", certs+n.ID+".crt", "--tls-key", certs+n.ID+".key")
		if i < 3 {
			n.Args = append(n.Args, "--bootstrap-expect=3")
			n.Launch(s.binary)
		}
	}
	s.await("WEIR_KEY_FILE= weir healthcheck --http-addr " + s.nodes[2].HTTP)
	mustRun(t, s.shell("umask 077; unset WEIR_KEY_FILE; weir auth bootstrap > admin.key"))
	s.await("weir cluster wait --members 3")
	return s
}

// deploy follows the guide up to the dry run for its i-th service.
func (s *sidecarSite) deploy(i int, service *guidedService) {
	t := s.t
	policies, scripts, balancer := blocksOf(sidecarGuide, "yaml"), blocksOf(sidecarGuide, "sh"), blocksOf(sidecarGuide, "haproxy")
	service.addr, service.front, service.listen = process.Addr(t), process.Addr(t), [2]string{process.Addr(t), process.Addr(t)}
	service.start(t, service.addr)
	var nodes []string
	for _, n := range s.nodes {
		nodes = append(nodes, n.GRPC)
	}
	here := strings.NewReplacer(
		"domain: git", "domain: "+service.domain, "--domain git", "--domain "+service.domain, "git-sidecar", service.domain+"-sidecar",
		"/etc/weir/sidecar.key", service.domain+".key", "sidecar.key", service.domain+".key", "/etc/weir", "certs",
		"/api/healthz", service.healthPath, "weir.internal:7070", strings.Join(nodes, ","), "127.0.0.1:8080", service.addr,
		"10.0.0.0/24", "127.0.0.2/32", "bind :80", "source 127.0.0.2\n  bind "+service.front,
		"10.0.1.1:8000", service.listen[0], "10.0.1.2:8000", service.listen[1], "weir proxy", "exec weir proxy --grace 1s",
	)

	document, command := policies[0], scripts[1]
	if i > 0 {
		document = document[:strings.Index(document, "  - name: user")] + policies[i]
		command = command[:strings.Index(command, "weir proxy")] + scripts[1+i]
	}
	writeFile(t, s.dir, "git.yaml", here.Replace(document))
	mustRun(t, s.shell(here.Replace(scripts[0])))

	service.command = here.Replace(command)
	config := balancer[0]
	switch {
	case s.tcp:
		config = config[:strings.Index(config, "listen")] + balancer[1]
		service.command = strings.TrimSpace(service.command) + " --proxy-protocol"
	case strings.Contains(command, "--api grpc"):
		config = strings.NewReplacer("bind :80", "bind :80 proto h2", " check\n", " check proto h2\n", "option http-buffer-request", "").Replace(config)
	}
	s.startSidecars(service)
	run(t, service.front, s.dir, program(t, "haproxy"), "-db", "-f", writeFile(t, s.dir, service.domain+".cfg", here.Replace(config)))
}

// startSidecars stops the service's sidecars if they run, and starts them with its command.
func (s *sidecarSite) startSidecars(service *guidedService) {
	for _, p := range service.sidecars {
		if err := cmp.Or(p.Signal(syscall.SIGTERM), p.Wait()); err != nil {
			s.t.Fatal(err)
		}
	}
	service.sidecars = nil
	for _, addr := range service.listen {
		p := process.Launch(s.t, s.shell(strings.Replace(service.command, "--listen :8000", "--listen "+addr, 1)))
		p.AwaitListener(s.t, addr)
		service.sidecars = append(service.sidecars, p)
	}
}

func (g *guidedService) logged() string { return g.sidecars[0].Logged() + g.sidecars[1].Logged() }

// wantDryRun wants the sidecars of Gitea to forward and to log what exceeds the limit of a user.
func wantDryRun(t *testing.T, git *guidedService) {
	for range 130 {
		if err := request(9, "GET", "http://dora:password@"+git.front+"/api/v1/user", "", 200); err != nil {
			t.Fatalf("in the dry run: %v", err)
		}
	}
	poll.Eventually(t, "the log of the dry run", poll.True(func() bool { return strings.Contains(git.logged(), "policy user denies it") }))
}

// changeNodes adds two nodes, removes two, and kills and restarts another. It returns the time of that crash.
// The sidecars ask n1 until it leaves, and then n2 until it crashes.
func (s *sidecarSite) changeNodes(services []*guidedService) (crash time.Time) {
	// stay lasts 8 s, and until each ordinary user has done a whole round.
	stay := func() {
		var before []int64
		for _, service := range services {
			before = append(before, service.rounds.Load())
		}
		time.Sleep(8 * time.Second)
		for i, service := range services {
			done := func() bool { return service.rounds.Load() > before[i]+1 }
			poll.Within(s.t, 3*poll.Patience, "two rounds of "+service.domain, poll.True(done)) // a push to Gitea starts many processes
		}
	}
	settle := func(members int) {
		s.await(fmt.Sprint("weir cluster wait --members ", members))
		stay()
	}
	s.nodes[3].Launch(s.binary)
	s.nodes[4].Launch(s.binary)
	settle(5)
	for _, n := range []*process.Node{s.nodes[0], s.nodes[3]} {
		process.Stop(syscall.SIGTERM, n)
		s.await("weir cluster remove " + n.ID)
	}
	settle(3)
	crash = time.Now()
	process.Stop(syscall.SIGKILL, s.nodes[1])
	stay()
	stay()
	s.nodes[1].Launch(s.binary)
	settle(3)
	return crash
}

// The guide's files and commands run as they are printed, but for addresses, folders and --grace. Each service has two sidecars.
func TestSidecarGuide(t *testing.T) {
	if !*followsSidecarGuide {
		t.Skip("run make sidecar-test")
	}
	for _, mode := range []string{"http", "tcp"} {
		t.Run(mode, func(t *testing.T) { followSidecarGuide(t, mode == "tcp") })
	}
}

func followSidecarGuide(t *testing.T, tcp bool) {
	program(t, "haproxy")
	tool(t, "", "gitea")
	s := newSidecarSite(t, tcp)
	services := []*guidedService{
		{domain: "git", healthPath: "/api/healthz", start: startGitea, workload: gitWorkload},
		{domain: "s3", healthPath: "/healthz", start: startSeaweedFS, workload: s3Workload},
		{domain: "etcd", healthPath: "/health", start: startEtcd, workload: etcdWorkload},
	}
	var workloads []workload
	for i, service := range services {
		s.deploy(i, service)
		workloads = append(workloads, service.workload(t, service.front))
		if err := workloads[i].use(); err != nil || strings.Contains(service.logged(), "would be refused") {
			t.Fatalf("%s in the dry run: %v\n%s", service.domain, err, service.logged())
		}
	}
	wantDryRun(t, services[0])
	for i, service := range services {
		service.command = strings.Replace(service.command, "--dry-run", "", 1)
		s.startSidecars(service)
		poll.Eventually(t, "HAProxy to find the sidecars again", workloads[i].use)
	}

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	stop := func() { cancel(); wg.Wait() }
	defer stop()
	for i, w := range workloads {
		wg.Go(func() { services[i].useUntilDone(ctx, t, w.use) })
		for _, g := range w.greedy {
			for range 1 + g.extra {
				wg.Go(func() { g.run(ctx, t, services[i]) })
			}
		}
	}
	for _, w := range workloads {
		for _, g := range w.greedy {
			poll.Eventually(t, "the limit of "+g.name, poll.True(func() bool { return g.denials.Load() > 0 }))
		}
		if w.whileDenied != nil {
			w.whileDenied()
		}
	}
	crash := s.changeNodes(services)
	stop()

	for i, w := range workloads {
		for _, g := range w.greedy {
			g.verify(t, crash)
		}
		if w.finish != nil {
			w.finish()
		}
		if log := services[i].logged(); strings.Contains(log, "--trusted-proxies") || strings.Contains(log, "--proxy-protocol") {
			t.Errorf("the sidecars of %s find fault with the guide:\n%s", services[i].domain, log)
		}
	}
}

// useUntilDone repeats an ordinary user's work at a pace below the guide's limits. Nothing of it may fail.
func (g *guidedService) useUntilDone(ctx context.Context, t *testing.T, use func() error) {
	for ; ctx.Err() == nil; g.rounds.Add(1) {
		if err := use(); err != nil {
			t.Errorf("%s, round %d: %v", g.domain, g.rounds.Load()+1, err)
		}
		time.Sleep(2500 * time.Millisecond)
	}
	t.Logf("%s: %d rounds of an ordinary user", g.domain, g.rounds.Load())
}
