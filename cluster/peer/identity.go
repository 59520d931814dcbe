package peer

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/nodeinfo"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/base/socket"
	"github.com/weir-io/weir/internal/membership/lineage"
	"github.com/weir-io/weir/internal/security/certs"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// A purpose is what a connection is for. It is the first bytes that are sent: all are of one
// length, so that one read tells them apart.
type purpose string

const (
	forCalls  purpose = "weir-grpc/2\n"
	forRaft   purpose = "weir-raft/2\n"
	forChecks purpose = "weir-chck/2\n"
)

const (
	greetingTime = 5 * time.Second // for the whole greeting
	maxGreeting  = 4 << 10         // bytes of one message of it
)

// errRefused is wrapped by errors of connections that one of the two nodes refused, because they
// do not belong together. A retry fails alike until one of them is started differently.
var errRefused = errors.New("refused")

// An Identity identifies this node to its peers. Every connection between nodes begins with a
// greeting: the dialling node names itself and the node that it expects, and the other node answers
// with its own name or a reason to refuse. Raft, calls and checks come after that, so none of them
// reaches another cluster or the wrong node.
type Identity struct {
	Process   event.Process
	ClusterID func() string // empty as long as the node has no cluster
	// Refuse returns why a process may not connect, nil if it may. It is asked once cluster and
	// versions fit. It must not block. nil = none is refused.
	Refuse func(Caller) error
	// Member reports whether a member of the cluster has an address: its connections have a
	// share of their own while many are being opened. It must not block. nil = none is known.
	Member func(netip.Addr) bool
	// Met is called with the cluster that the other end of a greeting names, if it is another one. It must not
	// block. May be nil.
	Met    func(clusterID string)
	Logger *slog.Logger // nil = discard; a node that is refused comes again several times a second
	// Protocols are the versions of the peer protocol that this node speaks. Zero = those of this release.
	Protocols Protocols
	// Required returns the version that all nodes of the cluster have spoken. This node then speaks no older one, and closes
	// the connections that use one. It must not block. nil = none is required.
	Required func() uint32
	// TLS, unless it is nil, puts TLS beneath every greeting. The names in a greeting must then be those of the certificates.
	TLS *certs.Store

	bound netip.Addr // where Listen has bound this node's listener: it dials from there
}

// A Caller is a process that wants to connect.
type Caller struct {
	Process   event.Process
	ClusterID string // empty if it has none
	Raft      bool   // the connection is for raft
	Protocol  uint32 // the newest version that both nodes speak
}

// dial opens a connection to a process of another node. An empty ID means whichever node is
// there, Boot 0 whichever process.
func (i *Identity) dial(ctx context.Context, addr string, to event.Process, p purpose) (net.Conn, error) {
	c, _, err := i.connect(ctx, addr, to, p)
	return c, err
}

// connect is dial, and also returns the version of the protocol that the two have agreed on.
func (i *Identity) connect(ctx context.Context, addr string, to event.Process, p purpose) (net.Conn, uint32, error) {
	raw, err := netstack.DialFrom(ctx, nodeinfo.Source(i.bound, addr), addr)
	if err != nil {
		return nil, 0, err
	}
	raw = socket.Direct(raw)
	end, limited := ctx.Deadline()
	if most := time.Now().Add(greetingTime); !limited || end.After(most) {
		end = most
	}
	stop := context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) }) // ends the greeting
	ours, theirs, protocol := i.ClusterID(), "", uint32(0)
	c, certified := raw, ""
	err = raw.SetDeadline(end)
	if err == nil {
		c, certified, err = i.secureDialled(raw, to)
	}
	if err == nil {
		to.ID = cmp.Or(to.ID, certified)
		theirs, protocol, err = i.greet(c, to, p)
	}
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err == nil {
		err = c.SetDeadline(time.Time{})
	}
	if err != nil {
		i.logTLS(to, addr, err)
		return nil, 0, errors.Join(fmt.Errorf("greet %s at %s: %w", to.ID, addr, err), c.Close())
	}
	return i.guard(c, ours, theirs, protocol), protocol, nil
}

// guard returns the connection to use after a greeting. ours is this node's cluster before the
// greeting, theirs the one that the other end has named, and protocol the version that the two have agreed on.
func (i *Identity) guard(c net.Conn, ours, theirs string, protocol uint32) net.Conn {
	if (ours != "" || theirs == "") && protocol == i.Speaks().Newest {
		return c
	}
	return &provisional{Conn: c, self: i, cluster: theirs, protocol: protocol}
}

// A provisional connection leads to a node that this one may refuse later: a member of a cluster while this node had
// none, or a node of the previous release. It closes itself at its next use if this node has joined another cluster, or
// no longer speaks its protocol.
type provisional struct {
	net.Conn
	self     *Identity
	cluster  string // of the other end
	protocol uint32
}

// Read drops what arrives from a refused node.
func (c *provisional) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.closeIfRefused() {
		return 0, net.ErrClosed
	}
	return n, err
}

// Write sends nothing to a refused node.
func (c *provisional) Write(b []byte) (int, error) {
	if c.closeIfRefused() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(b)
}

func (c *provisional) closeIfRefused() bool {
	refused := differ(c.self.ClusterID(), c.cluster) || c.protocol < c.self.Speaks().Oldest
	if refused {
		_ = c.Close() // the greeting of the next connection names the reason
	}
	return refused
}

// greet sends this node's identity, checks that of the other end, and returns the cluster of that
// and the version of the protocol that it has chosen.
func (i *Identity) greet(c net.Conn, to event.Process, p purpose) (theirs string, protocol uint32, err error) {
	cluster, spoken := i.ClusterID(), i.Speaks()
	err = writeMessage(c, []byte(p), &weirv1.HelloRequest{
		Sender: nodeBoot(i.Process), Receiver: nodeBoot(to), ClusterId: cluster, RingHash: ring.SettingsHash(),
		Protocol: spoken.Oldest, NewestProtocol: spoken.Newest,
	})
	if err != nil {
		return "", 0, err
	}
	var out weirv1.HelloResponse
	if err := readMessage(c, &out); err != nil {
		return "", 0, err
	}
	there := process(out.GetReceiver())
	i.meet(cluster, out.GetClusterId())
	// The release of a node that was not meant, or that belongs to another cluster, does not matter.
	isMeant := means(event.Process{ID: to.ID}, there) && !differ(cluster, out.GetClusterId())
	switch mismatch := i.mismatchIn(&out); {
	case mismatch != nil && isMeant:
		return "", 0, fmt.Errorf("%w: %w", errRefused, mismatch)
	case out.GetRefused() == needsTLS:
		return "", 0, errNeedsTLS
	case out.GetRefused() != "":
		return "", 0, fmt.Errorf("%w: %s", errRefused, out.GetRefused())
	case differ(cluster, out.GetClusterId()):
		return "", 0, fmt.Errorf("%w: %s", errRefused, clusterMismatch(there.ID, out.GetClusterId(), i.Process.ID, cluster))
	case !means(to, there):
		return "", 0, fmt.Errorf("%w: %s responds there", errRefused, there)
	}
	return out.GetClusterId(), min(max(out.GetProtocol(), spoken.Oldest), spoken.Newest), nil
}

// answer answers the greeting of a connection whose purpose was read. certified is the id in the other end's
// certificate, empty without TLS.
func (i *Identity) answer(c net.Conn, p purpose, certified string) (from Caller, err error) {
	var in weirv1.HelloRequest
	if err := readMessage(c, &in); err != nil {
		return from, err
	}
	from = Caller{Process: process(in.GetSender()), ClusterID: in.GetClusterId(), Raft: p == forRaft}
	out := &weirv1.HelloResponse{Receiver: nodeBoot(i.Process), ClusterId: i.ClusterID()}
	out.Protocol = i.Speaks().agree(offered(&in))
	from.Protocol = out.GetProtocol()
	refusal := checkName(from.Process.ID, certified)
	if refusal == nil {
		i.meet(out.GetClusterId(), in.GetClusterId())
		refusal = i.refusal(&in, out)
	}
	if refusal != nil {
		i.log().Warn("connection of another node refused", "peer", from.Process.ID, "addr", host(c), "reason", refusal,
			condition.Repeats)
	} else if i.Refuse != nil {
		// It may be accepted a moment later, if another process has ended by then.
		if refusal = i.Refuse(from); refusal != nil {
			i.log().Debug("connection of another node refused for now", "peer", from.Process.ID, "addr", host(c), "reason", refusal)
		}
	}
	if refusal != nil {
		out.Refused = refusal.Error()
	}
	return from, errors.Join(refusal, writeMessage(c, nil, out))
}

// meet calls Met if the other end of a greeting is of another cluster.
func (i *Identity) meet(ours, theirs string) {
	if i.Met != nil && differ(ours, theirs) {
		i.Met(theirs)
	}
}

// refusal returns why the node that dialled does not belong here, nil if it does.
func (i *Identity) refusal(in *weirv1.HelloRequest, out *weirv1.HelloResponse) error {
	from, self, cluster := process(in.GetSender()), i.Process, out.GetClusterId()
	switch {
	case from.ID == "":
		return errors.New("the greeting names no node")
	case out.GetProtocol() == 0:
		return i.mismatchRefusal(from.ID, offered(in))
	case in.GetRingHash() != ring.SettingsHash():
		return fmt.Errorf("%s places partitions by other settings than %s: run the same build", from.ID, self.ID)
	case differ(in.GetClusterId(), cluster):
		return errors.New(clusterMismatch(from.ID, in.GetClusterId(), self.ID, cluster))
	case !means(process(in.GetReceiver()), self):
		return fmt.Errorf("%s looks for %s, but %s responds", from.ID, process(in.GetReceiver()), self)
	}
	return nil
}

// host returns where a connection comes from, without its port: that differs each time.
func host(c net.Conn) string {
	addr, err := netip.ParseAddrPort(c.RemoteAddr().String())
	if err != nil {
		return ""
	}
	return addr.Addr().Unmap().String()
}

func (i *Identity) log() *slog.Logger {
	if i.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return i.Logger
}

// differ reports whether two nodes are of different clusters. One without a cluster fits to all.
func differ(a, b string) bool { return a != "" && b != "" && a != b }

// means reports whether a process is the one that was meant.
func means(meant, is event.Process) bool {
	return (meant.ID == "" || meant.ID == is.ID) && (meant.Boot == 0 || meant.Boot == is.Boot)
}

// clusterMismatch returns the error text for two nodes of different clusters, with what to do.
func clusterMismatch(a, clusterA, b, clusterB string) string {
	const former = "the cluster was recovered without %[1]s: start %[1]s with an empty --data-dir and with %[2]s in --join"
	switch {
	case lineage.Supersedes(clusterA, clusterB):
		return fmt.Sprintf(former, b, a)
	case lineage.Supersedes(clusterB, clusterA):
		return fmt.Sprintf(former, a, b)
	}
	return fmt.Sprintf("%s belongs to cluster %s, %s to cluster %s: check --join, the addresses and --data-dir of the node that is in the wrong place", a, clusterA, b, clusterB)
}

func nodeBoot(p event.Process) *weirv1.NodeBoot {
	return &weirv1.NodeBoot{NodeId: p.ID, Boot: uint64(p.Boot)}
}

func process(n *weirv1.NodeBoot) event.Process {
	return event.Process{ID: n.GetNodeId(), Boot: ring.Boot(n.GetBoot())}
}

// writeMessage writes a message behind its length, in one write with what comes before it.
func writeMessage(w io.Writer, before []byte, m proto.Message) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	before = binary.BigEndian.AppendUint16(before, uint16(min(len(b), maxGreeting)))
	_, err = w.Write(append(before, b[:min(len(b), maxGreeting)]...))
	return err
}

// readMessage reads what writeMessage wrote, and nothing behind it.
func readMessage(r io.Reader, m proto.Message) error {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	size := binary.BigEndian.Uint16(head[:])
	if size > maxGreeting {
		return fmt.Errorf("a greeting of %d bytes: at most %d are allowed", size, maxGreeting)
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(r, b); err != nil {
		return err
	}
	return proto.Unmarshal(b, m)
}
