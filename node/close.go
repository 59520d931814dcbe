package node

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/weir-io/weir/internal/base/connections"
	"github.com/weir-io/weir/internal/base/trouble"
)

// Close drains the node, answers what it took, leaves the table and stops. It
// returns when nothing of the node runs any more. Calls of clients that are still in flight after
// finishTime are cancelled, which the log says and which is not an error: a client that reads no
// answers must not make a stop fail. If the node cannot leave the table, for lack of a quorum, it
// stops all the same: its rows move once the others have a leader again.
func (n *Node) Close(ctx context.Context) error {
	var err error
	n.closing.Do(func() {
		n.log.Info("stopping: draining")
		n.connections.Expire()
		drain, cancel := context.WithTimeout(ctx, drainTime)
		if leaveErr := n.member.Leave(drain); leaveErr != nil {
			n.log.Warn("drain failed: the table still names this node", "err", leaveErr, trouble.Event)
		}
		n.watching.FinishNotices(drain)
		cancel()
		err = n.shutdown(ctx)
		n.log.Info("stopped")
	})
	<-n.done
	return err
}

// Kill stops the node as a crash would: nothing is drained, no peer is told.
func (n *Node) Kill() {
	n.closing.Do(func() {
		now, cancel := context.WithCancel(context.Background())
		cancel()
		if err := n.shutdown(now); err != nil {
			n.log.Warn("killed", "err", err, trouble.Event)
		}
	})
	<-n.done
}

// shutdown stops all that was started, and waits for it. Each step has its own time, and all end with ctx.
func (n *Node) shutdown(ctx context.Context) error {
	defer close(n.done)
	defer n.metrics.unregisterAll()
	n.stop()
	errs := []error{stopped("the cluster", n.stopDeciding(ctx))}
	var spans sync.WaitGroup
	if n.watching != nil {
		spans.Go(func() { n.watching.Finish(ctx) })
	}
	if n.member != nil {
		errs = append(errs, stopped("the copies of counts", n.storage.Finish(ctx)))
		errs = append(errs, stopped("the log", n.member.Close()))
	}
	spans.Wait()
	n.wg.Wait()
	if n.watching != nil {
		n.watching.Close()
	}
	if n.sources != nil {
		errs = append(errs, stopped("the geographic databases", n.sources.Close()))
	}
	if n.security != nil {
		n.security.Close()
	}
	if n.storage != nil { // last, because the others write to the data directory
		errs = append(errs, stopped("the data dir", n.storage.Close()))
	}
	return errors.Join(errs...)
}

// stopDeciding stops the servers of clients, whose calls may finish within finishTime, and then the cluster. No count
// changes after that.
func (n *Node) stopDeciding(ctx context.Context) error {
	if n.member == nil {
		return nil
	}
	n.watching.EndStreams()
	clients, cancel := context.WithTimeout(ctx, finishTime)
	defer cancel()
	var servers sync.WaitGroup
	for _, s := range n.servers {
		servers.Go(func() {
			// gRPC tells its clients of a stop by itself, and the Redis protocol cannot.
			if l, ok := s.listener.(*connections.Listener); ok && s.name == "HTTP" {
				l.Drain(clients)
			}
			n.cut(s.name, s.Shutdown(clients))
		})
	}
	servers.Wait()
	if n.regions != nil {
		n.regions.Close()
	}
	peers, cancel := context.WithTimeout(ctx, peersTime) // a stalled client may have used all of finishTime
	defer cancel()
	err := n.member.Cluster.Close(peers)
	n.member.Buckets.CloseLedger()
	return err
}

// stopped names the part that could not be stopped. Being cut short by Kill is not an error.
func stopped(part string, err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return nil
	}
	return fmt.Errorf("stop %s: %w", part, err)
}

// cut logs that a server of clients was stopped before its calls had ended.
func (n *Node) cut(server string, err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		n.log.Warn("client calls were cancelled at shutdown", "server", server, "err", err, trouble.Event)
	}
}
