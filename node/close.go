package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weir-io/weir/internal/api/connections"
	"github.com/weir-io/weir/internal/base/condition"
)

// close is [Node.Close].
func (n *instance) close(ctx context.Context) error {
	var err error
	n.closing.Do(func() {
		n.log.Info("stopping: draining")
		n.connections.Expire()
		drain, cancel := context.WithTimeout(ctx, drainTime)
		if leaveErr := n.member.Leave(drain); leaveErr != nil {
			n.log.Warn("drain failed: the table still names this node", "err", leaveErr, condition.Event)
		}
		n.watching.FinishNotices(drain)
		cancel()
		err = n.shutdown(ctx)
		n.log.Info("stopped")
	})
	<-n.done
	return err
}

// abort stops the instance without a drain. Calls in flight are cancelled after grace. If that is 0, no peer is told.
func (n *instance) abort(grace time.Duration) {
	n.closing.Do(func() {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		if grace == 0 {
			cancel()
		}
		defer time.AfterFunc(grace, cancel).Stop()
		if err := n.shutdown(ctx); err != nil {
			n.log.Warn("killed", "err", err, condition.Event)
		}
	})
	<-n.done
}

// shutdown stops all that was started, and waits for it. Each step has its own time, and all end with ctx.
func (n *instance) shutdown(ctx context.Context) error {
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
	if f := n.fallback(); f != nil { // it uses the geographic databases
		f.Detach()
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
func (n *instance) stopDeciding(ctx context.Context) error {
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
func (n *instance) cut(server string, err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		n.log.Warn("client calls were cancelled at shutdown", "server", server, "err", err, condition.Event)
	}
}
