//go:build slow

package compat

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A server is a node that runs as a process, with the binary of any release.
type server struct {
	*process.Node
	t      *testing.T
	caller *caller // is shared by the nodes of a cluster
	conn   *grpc.ClientConn
	web    http.Transport
}

// newCluster returns the nodes n1, n2 and so on, which do not run yet. Their directories lie in dir.
func newCluster(t *testing.T, dir string, size int, args ...string) (nodes []*server) {
	// The timeouts are long because owners get little processor time on a busy machine.
	args = append([]string{"--bucket-memory", "64MiB", "--forward-timeout", "5s", "--check-timeout", "10s"}, args...)
	if size > 1 {
		args = append(args, "--bootstrap-expect", fmt.Sprint(size))
	}
	c := new(caller)
	for _, n := range process.Cluster(t, dir, size, args...) {
		nodes = append(nodes, &server{Node: n, t: t, caller: c})
	}
	return nodes
}

// start starts nodes and waits until all are ready.
func start(binary string, nodes ...*server) {
	for _, p := range nodes {
		p.Launch(binary)
	}
	for _, p := range nodes {
		p.Await(p.t, p.ID+" to be ready", p.ready)
		p.conn = p.caller.dial(p.t, p.GRPC)
	}
}

func (p *server) admin() weirv1.AdminClient { return weirv1.NewAdminClient(p.conn) }

// request sends a request without a body, and returns the answer with its body.
func (p *server) request(method, path string) (*http.Response, string, error) {
	req, err := http.NewRequestWithContext(p.t.Context(), method, "http://"+p.HTTP+path, nil)
	if err != nil {
		return nil, "", err
	}
	if p.caller.tls != nil {
		req.URL.Scheme = "https"
	}
	if p.caller.key != "" {
		req.Header.Set("Authorization", "Bearer "+p.caller.key)
	}
	r, err := (&http.Client{Transport: &p.web, Timeout: poll.Patience}).Do(req)
	if err != nil {
		return nil, "", err
	}
	body, err := io.ReadAll(r.Body)
	return r, string(body), errors.Join(err, r.Body.Close())
}

func (p *server) ready() error {
	r, body, err := p.request(http.MethodGet, "/readyz")
	if err == nil && r.StatusCode != http.StatusOK {
		err = errors.New(body)
	}
	return err
}

// apply makes a change as soon as there is a leader, and returns its version.
func (p *server) apply(c change) (version uint64) {
	p.t.Helper()
	poll.Eventually(p.t, "a change through "+p.ID, func() error {
		made, err := p.admin().ApplyPolicies(p.t.Context(), &weirv1.ApplyPoliciesRequest{
			Documents: []*weirv1.Document{{Text: c.Text, File: c.Domain + ".yaml"}}, Actor: c.Actor, ChangeReason: c.Reason,
		})
		version = made.GetPolicyVersion()
		return err
	})
	return version
}
