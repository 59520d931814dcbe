package control

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/grpc"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/controlmsg"
	"github.com/weir-io/weir/internal/base/await"
	"github.com/weir-io/weir/internal/base/condition"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const (
	maxQueued  = 1024 // notes that wait for one peer
	reopenTime = 100 * time.Millisecond
)

// A peer is another process, as notes reach it.
type peer struct {
	process event.Process
	target  Target
	conn    *grpc.ClientConn
	queue   chan *weirv1.Note
	stop    context.CancelFunc
	log     *slog.Logger
}

// A Target is a process that notes are sent to.
type Target struct {
	Process event.Process
	Addr    string
	// Outages counts how often the process was silent for long and then answered again. When it changes,
	// the connection is made anew: TCP may wait for minutes before it retransmits on the old one.
	Outages int
}

// SetPeers makes the processes that notes are sent to those of a list. dial returns a
// connection to a process, which the Plane closes.
func (p *Plane) SetPeers(targets []Target, dial func(to event.Process, addr string) (*grpc.ClientConn, error)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	wanted := map[string]Target{}
	for _, t := range targets {
		if t.Process.ID != p.cfg.Self.ID && t.Addr != "" {
			wanted[t.Process.ID] = t
		}
	}
	for id, old := range p.peers {
		if t, ok := wanted[id]; !ok || t != old.target {
			old.stop()
			delete(p.peers, id)
		}
	}
	for id, t := range wanted {
		if p.peers[id] != nil {
			continue
		}
		conn, err := dial(t.Process, t.Addr)
		if err != nil {
			p.log.Warn("peer cannot be dialled", "peer", id, "err", err, condition.Repeats, condition.Alert("PeerUnreachable"))
			continue
		}
		ctx, stop := context.WithCancel(p.ctx)
		n := &peer{process: t.Process, target: t, conn: conn, queue: make(chan *weirv1.Note, maxQueued), stop: stop, log: p.log.With("peer", id)}
		p.peers[id] = n
		p.wg.Go(func() { n.run(ctx, p) })
	}
}

// put queues a note. One that finds no room is lost, as any note may be.
func (n *peer) put(m *weirv1.Note) {
	select {
	case n.queue <- m:
	default:
	}
}

// run sends what is queued until ctx ends, on one stream after the other.
func (n *peer) run(ctx context.Context, p *Plane) {
	defer func() { _ = n.conn.Close() }() // nothing can be done about it
	for ctx.Err() == nil {
		err := n.send(ctx, p)
		if ctx.Err() != nil {
			return
		}
		n.log.Debug("stream of notes ended", "err", err)
		for len(n.queue) > 0 { // notes arrive in order or not at all
			<-n.queue
		}
		_ = await.Sleep(ctx, reopenTime)
	}
}

// send opens a stream and sends notes until it breaks.
func (n *peer) send(ctx context.Context, p *Plane) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := weirv1.NewControlClient(n.conn).Notes(ctx, grpc.WaitForReady(false))
	if err != nil {
		return err
	}
	err = stream.Send(&weirv1.Note{Kind: &weirv1.Note_Start{Start: &weirv1.NoteStart{
		Sender: controlmsg.EncodeProcess(p.cfg.Self), Receiver: controlmsg.EncodeProcess(n.process), ClusterId: p.cfg.ClusterID(),
	}}})
	for err == nil {
		select {
		case next := <-n.queue:
			err = stream.Send(next)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	_, cause := stream.CloseAndRecv() // says why the stream ended
	return cause
}
