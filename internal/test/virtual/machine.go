package virtual

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/node"
	"github.com/weir-io/weir/node/nodetest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

// A Machine has an address, a disk, and at times a running node. A test may change its Config between two starts.
type Machine struct {
	node.Config
	// Place is the number of its host; see [HostOf].
	Place int
	// Node is nil while no node runs.
	Node *node.Node
	// Conn is nil before [Cluster.Connect].
	Conn *grpc.ClientConn
}

// NewMachine returns a stopped machine with an empty disk.
func (c *Cluster) NewMachine(id string, place int) *Machine {
	m := &Machine{Config: nodetest.Config(c.t, id)}
	m.Logger = c.Log
	c.Move(m, place)
	c.t.Cleanup(func() { c.Kill(m) })
	return m
}

// Move gives a stopped machine the addresses of a place. It keeps its id and its disk.
func (c *Cluster) Move(m *Machine, place int) {
	m.Place = place
	m.GRPCAddr, m.PeerAddr, m.GossipAddr = c.Address(place, GRPCPort), c.Address(place, PeerPort), c.Address(place, GossipPort)
}

// Connect gives a machine a new Conn. If its node restarts at the same address, that connection returns after a back-off.
func (c *Cluster) Connect(m *Machine) { m.Conn = nodetest.Dial(c.t, m.GRPCAddr) }

// Start starts the nodes of some machines, one after the other. It does not wait until they are ready.
func (c *Cluster) Start(machines ...*Machine) {
	c.t.Helper()
	for _, m := range machines {
		n, err := node.Start(c.t.Context(), m.Config)
		c.Must(err)
		m.Node = n
	}
}

// Stop stops running nodes gracefully, and waits for all. The stops begin some time apart, and may overlap.
func (c *Cluster) Stop(apart time.Duration, machines ...*Machine) {
	c.t.Helper()
	errs := make([]error, len(machines))
	var wg sync.WaitGroup
	for i, m := range machines {
		n := m.Node
		m.Node = nil
		wg.Go(func() {
			if err := n.Close(c.t.Context()); err != nil {
				errs[i] = fmt.Errorf("stop %s: %w", m.NodeID, err)
			}
		})
		time.Sleep(apart)
	}
	wg.Wait()
	c.Must(errors.Join(errs...))
}

// Kill ends the nodes of some machines as a crash would. It skips the machines that are stopped.
func (c *Cluster) Kill(machines ...*Machine) {
	for _, m := range machines {
		if m.Node != nil {
			m.Node.Kill()
			m.Node = nil
		}
	}
}

// Members returns the members as a running node knows them. The call does not use the network, so no fault delays it.
func (c *Cluster) Members(at *Machine) *weirv1.ListMembersResponse {
	c.t.Helper()
	list, err := at.Node.Members(c.t.Context())
	c.Must(err)
	return list
}

// Get returns a page of a running node's HTTP server, or an error unless the status is 200. It opens a new connection.
func (c *Cluster) Get(at *Machine, path string) (string, error) {
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, "http://"+at.Node.Addresses().HTTP+path, nil)
	if err != nil {
		return "", err
	}
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: status %d: %s", at.NodeID, res.StatusCode, text)
	}
	return string(text), err
}

// Limiter returns a client that calls the machine through its Conn.
func (m *Machine) Limiter() weirv1.LimiterClient { return weirv1.NewLimiterClient(m.Conn) }

// Check sends one check with a timeout, and does not repeat it.
func (m *Machine) Check(ctx context.Context, timeout time.Duration, in *weirv1.CheckRequest) (*weirv1.CheckResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return m.Limiter().Check(ctx, in)
}
