package compare

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	guber "github.com/gubernator-io/gubernator/v2"
	"github.com/sirupsen/logrus"
)

const patience = time.Minute

var weirBinary string

func TestMain(m *testing.M) {
	time.Local = time.UTC // of Gubernator's calendar; weir's nodes get TZ
	dir, err := os.MkdirTemp("", "weir")
	if err != nil {
		log.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	weirBinary = filepath.Join(dir, "weir")
	if out, err := exec.Command("go", "build", "-C", "../../..", "-o", weirBinary, "./cmd/weir").CombinedOutput(); err != nil {
		log.Panicf("build weir: %v\n%s", err, out)
	}
	m.Run()
}

// A server is a node of either product.
type server struct {
	guber.V1Client
	grpc, http string
	args       []string
	process    *exec.Cmd
}

func dial(t *testing.T, grpc, http string) *server {
	client, err := guber.DialV1Server(grpc, nil)
	if err != nil {
		t.Fatal(err)
	}
	return &server{V1Client: client, grpc: grpc, http: http}
}

func freeAddrs(t *testing.T, n int) (addrs []string) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = l.Close() }()
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

func startGubernator(t *testing.T) *server {
	addrs, quiet := freeAddrs(t, 2), logrus.New()
	quiet.SetOutput(io.Discard)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	d, err := guber.SpawnDaemon(ctx, guber.DaemonConfig{
		GRPCListenAddress: addrs[0], AdvertiseAddress: addrs[0], HTTPListenAddress: addrs[1], Logger: logrus.NewEntry(quiet),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	d.SetPeers([]guber.PeerInfo{{GRPCAddress: addrs[0], HTTPAddress: addrs[1]}})
	return dial(t, addrs[0], addrs[1])
}

// startWeir starts a cluster of n processes, and waits until its partitions have settled.
func startWeir(t *testing.T, n int) (nodes []*server) {
	addrs := freeAddrs(t, 4*n)
	for i := range n {
		s := dial(t, addrs[n+i], addrs[2*n+i])
		s.args = []string{
			"serve", "--node-id", fmt.Sprint("n", i), "--data-dir", t.TempDir(), "--log-level", "error",
			"--gossip-addr", addrs[i], "--grpc-addr", s.grpc, "--http-addr", s.http, "--peer-addr", addrs[3*n+i],
		}
		if n > 1 {
			s.args = append(s.args, "--join", strings.Join(addrs[:n], ","), "--bootstrap-expect", fmt.Sprint(n))
		}
		s.start(t)
		t.Cleanup(func() { s.stop(syscall.SIGKILL) })
		nodes = append(nodes, s)
	}
	settle(t, nodes)
	return nodes
}

func (s *server) start(t *testing.T) {
	s.process = exec.Command(weirBinary, s.args...)
	s.process.Env, s.process.Stderr = []string{"TZ=UTC"}, os.Stderr
	if err := s.process.Start(); err != nil {
		t.Fatal(err)
	}
}

func (s *server) stop(signal os.Signal) {
	_ = s.process.Process.Signal(signal) // it may have ended
	_ = s.process.Wait()
}

func settle(t *testing.T, nodes []*server) {
	for _, s := range nodes {
		wait := exec.Command(weirBinary, "cluster", "wait", "--members", fmt.Sprint(len(nodes)), "--addr", s.grpc)
		if out, err := wait.CombinedOutput(); err != nil {
			t.Fatalf("weir cluster wait: %v\n%s", err, out)
		}
		for deadline := time.Now().Add(patience); ; time.Sleep(50 * time.Millisecond) {
			if _, err := s.HealthCheck(t.Context(), &guber.HealthCheckReq{}); err == nil {
				break
			} else if time.Now().After(deadline) {
				t.Fatal(err)
			}
		}
	}
}

func (s *server) ask(t *testing.T, requests ...*guber.RateLimitReq) []*guber.RateLimitResp {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	a, err := s.GetRateLimits(ctx, &guber.GetRateLimitsReq{Requests: requests})
	if err != nil || len(a.GetResponses()) != len(requests) {
		t.Fatalf("%d responses to %d requests: %v", len(a.GetResponses()), len(requests), err)
	}
	return a.GetResponses()
}
