package peer

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/weir-io/weir/cluster/event"
)

// Raft returns the connections of raft. advertise is the host:port that others dial. The
// addresses that raft dials are ID@HOST:PORT: only that node is talked to. Closing the layer
// leaves other connections alone.
func (l *Listener) Raft(advertise string) raft.StreamLayer {
	return raftLayer{inlet: l.raft, self: l.self, advertise: advertised(advertise), stop: l.checks.done}
}

// redialRaft is the time between two tries to reach a server.
const redialRaft = 100 * time.Millisecond

// advertised is the address others dial, which may be a name.
type advertised string

// Network returns tcp.
func (advertised) Network() string { return "tcp" }

func (a advertised) String() string { return string(a) }

// raftLayer is how raft takes and makes connections.
type raftLayer struct {
	*inlet
	self      *Identity
	advertise advertised
	stop      <-chan struct{} // closed when the node stops: raft waits for its dials
}

// Addr returns what other servers dial.
func (l raftLayer) Addr() net.Addr { return l.advertise }

// Dial connects to another server, and waits for one that does not answer until the timeout, so that
// a server that comes back gets the request at once.
func (l raftLayer) Dial(server raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() { // a host that has vanished refuses no connection, so a stop ends the attempt after a moment
		select {
		case <-l.stop:
			defer time.AfterFunc(redialRaft, cancel).Stop()
			<-ctx.Done()
		case <-ctx.Done():
		}
	})
	id, addr, named := strings.Cut(string(server), "@")
	if !named { // of a log that was written before addresses had names
		id, addr = "", string(server)
	}
	again := time.NewTicker(redialRaft)
	defer again.Stop()
	for {
		c, err := l.self.dial(ctx, addr, event.Process{ID: id}, forRaft)
		if err == nil {
			return c, nil
		}
		select {
		case <-again.C:
			continue
		case <-l.stop:
		case <-ctx.Done():
		}
		return nil, fmt.Errorf("open a connection of raft: %w", err)
	}
}
