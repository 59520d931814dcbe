package nodetest

import (
	"sync"
	"testing"

	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/node"
)

// anyPort lets the system choose a port.
const anyPort = "127.0.0.1:0"

// gossipPorts chooses gossip addresses that no other test gets until this one ends. A cluster goes on dialling the
// address of a killed node. If the system gave that port to a new node of another test, the cluster would take it in.
type gossipPorts struct {
	t      testing.TB
	chosen sync.Map // addresses as keys
}

// choose gives a node its address, unless the test has named one.
func (p *gossipPorts) choose(cfg *node.Config) {
	if cfg.GossipAddr == anyPort {
		cfg.GossipAddr = freeaddr.Free(p.t)
		p.chosen.Store(cfg.GossipAddr, nil)
	}
}

// forget takes the chosen address out of a started node's settings, so that a node started with them gets another.
func (p *gossipPorts) forget(n *Node) {
	if _, chosen := p.chosen.Load(n.Config.GossipAddr); chosen {
		n.Config.GossipAddr = anyPort
	}
}
