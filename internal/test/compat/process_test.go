package compat

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/base/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A process is a node's directory and addresses, and `weir serve` of any release while that runs on them.
type process struct {
	t            *testing.T
	id, dir, log string
	grpc, http   string
	args         []string
	conn         *grpc.ClientConn
	cmd          *exec.Cmd
}

// newCluster returns the nodes n1, n2 and so on, which do not run yet. Their directories lie in dir.
func newCluster(t *testing.T, dir string, size int, args ...string) []*process {
	var addrs []string
	for len(addrs) < 4*size {
		if addr := freeaddr.Free(t); !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	gossip, logs := addrs[:size], volume.InMemory(t)
	nodes := make([]*process, size)
	for i := range nodes {
		id := fmt.Sprint("n", i+1)
		p := &process{t: t, id: id, dir: filepath.Join(dir, id), log: filepath.Join(logs, id), grpc: addrs[size+i], http: addrs[2*size+i]}
		p.args = append([]string{
			"serve", "--node-id", id, "--data-dir", p.dir, "--bucket-memory", "64MiB",
			"--grpc-addr", p.grpc, "--http-addr", p.http, "--peer-addr", addrs[3*size+i], "--gossip-addr", gossip[i],
			"--forward-timeout", "5s", "--check-timeout", "10s", // on a busy machine owners get little processor time
		}, args...)
		if size > 1 {
			p.args = append(p.args, "--join", strings.Join(gossip, ","), "--bootstrap-expect", fmt.Sprint(size))
		}
		t.Cleanup(func() {
			if stop(syscall.SIGKILL, p); t.Failed() {
				t.Logf("log of %s:\n%s", id, p.logged())
			}
		})
		nodes[i] = p
	}
	return nodes
}

// launch starts a binary as the node, and does not wait for it.
func (p *process) launch(binary string) {
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(p.t, err)
	cmd := exec.Command(binary, p.args...)
	cmd.Stderr = log
	must(p.t, errors.Join(cmd.Start(), log.Close()))
	p.cmd, p.conn = cmd, nodetest.Dial(p.t, p.grpc)
}

// start starts nodes and waits until all are ready.
func start(binary string, nodes ...*process) {
	for _, p := range nodes {
		p.launch(binary)
	}
	for _, p := range nodes {
		poll.Eventually(p.t, p.id+" to be ready", p.ready)
	}
}

// stop signals the nodes that run, all at once, and waits for them. After SIGTERM they must exit with 0.
func stop(signal syscall.Signal, nodes ...*process) {
	running := slices.DeleteFunc(slices.Clone(nodes), func(p *process) bool { return p.cmd == nil })
	for _, p := range running {
		must(p.t, p.cmd.Process.Signal(signal))
	}
	for _, p := range running {
		if err := p.cmd.Wait(); err != nil && signal == syscall.SIGTERM {
			p.t.Errorf("%s after SIGTERM: %v", p.id, err)
		}
		p.cmd = nil
	}
}

func (p *process) logged() string {
	log, _ := os.ReadFile(p.log) // none before the first start
	return string(log)
}

func (p *process) admin() weirv1.AdminClient { return weirv1.NewAdminClient(p.conn) }

// request sends a request without a body, and returns the answer with its body.
func (p *process) request(method, path string) (*http.Response, string, error) {
	req, err := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.http+path, nil)
	if err != nil {
		return nil, "", err
	}
	r, err := (&http.Client{Timeout: poll.Patience}).Do(req)
	if err != nil {
		return nil, "", err
	}
	body, err := io.ReadAll(r.Body)
	return r, string(body), errors.Join(err, r.Body.Close())
}

func (p *process) ready() error {
	r, body, err := p.request(http.MethodGet, "/readyz")
	if err == nil && r.StatusCode != http.StatusOK {
		err = errors.New(body)
	}
	return err
}

// apply makes a change as soon as there is a leader, and returns its version.
func (p *process) apply(c change) (version uint64) {
	p.t.Helper()
	poll.Eventually(p.t, "a change through "+p.id, func() error {
		made, err := p.admin().ApplyPolicies(p.t.Context(), &weirv1.ApplyPoliciesRequest{
			Documents: []*weirv1.Document{{Text: c.Text, File: c.Domain + ".yaml"}}, Actor: c.Actor, ChangeReason: c.Reason,
		})
		version = made.GetPolicyVersion()
		return err
	})
	return version
}
