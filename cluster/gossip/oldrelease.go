package gossip

import (
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/base/condition"
)

// oldRelease remembers that a node of release 0215ba2 was met. Only that release compresses its gossip, and it
// speaks no peer protocol of later ones.
type oldRelease struct {
	mu        sync.Mutex
	err       error     // guarded by mu
	met, said time.Time // guarded by mu; when one was last met, and when that was last logged
}

// meet notes a node that has sent a compressed stream, and returns the error for that stream.
func (o *oldRelease) meet(addr net.Addr, log *slog.Logger) error {
	host, _, _ := net.SplitHostPort(addr.String()) // the port may be that of an outgoing connection
	o.mu.Lock()
	defer o.mu.Unlock()
	o.met = time.Now()
	o.err = fmt.Errorf("a node on %s runs release v0.1.0 of weir, which cannot run beside this one: "+
		"stop all nodes of that release, then start them with this one on their data directories", host)
	if o.met.Sub(o.said) >= logRepeat {
		o.said = o.met
		log.Warn("node of an old release refused", "reason", o.err, condition.Every(logRepeat))
	}
	return o.err
}

// OldRelease returns an error if this node has lately met a node of a release that cannot run beside it.
func (g *Gossip) OldRelease() error {
	o := &g.net.oldRelease
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.met) > foreignMemory {
		return nil
	}
	return o.err
}
