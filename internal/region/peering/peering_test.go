package peering

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/internal/base/clock"
	"github.com/weir-io/weir/internal/base/netstack"
	"github.com/weir-io/weir/internal/test/bubble"
	"github.com/weir-io/weir/internal/test/freeaddr"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/suite"
	"github.com/weir-io/weir/policystore"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

func TestMain(m *testing.M) { suite.Main(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// want fails unless err has some words. No words stand for no error.
func want(t *testing.T, err error, words string) {
	t.Helper()
	if (err == nil) != (words == "") || !strings.Contains(fmt.Sprint(err), words) {
		t.Fatalf("got %v, want %q", err, words)
	}
}

// alone is the network of a raft group of one.
type alone struct{ net.Listener }

func (alone) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	return nil, errors.ErrUnsupported
}

// A region is a log of one node, and its server.
type region struct {
	weirv1.UnimplementedRegionLinkServer
	*Peering
	t             *testing.T
	server        *Server
	name, address string
}

func start(t *testing.T, name string) *region {
	log := alone{must(netstack.Listen("tcp", "127.0.0.1:0"))}
	store := must(policystore.Open(policystore.Config{NodeID: "n1", Layer: log}))
	t.Cleanup(func() { want(t, store.Close(), "") })
	want(t, store.Bootstrap([]ring.Server{{ID: "n1", Addr: log.Addr().String(), Voter: true}}), "")
	poll.Eventually(t, "a leader", poll.True(store.Leading))
	r := &region{Peering: New(Config{Store: store, Clock: clock.NewSystem()}), t: t, name: name}
	r.listen()
	return r
}

// listen serves the region at a new address.
func (r *region) listen() {
	l, server, served := must(netstack.Listen("tcp", "127.0.0.1:0")), NewServer(r.Peering), make(chan error)
	r.server, r.address = server, l.Addr().String()
	weirv1.RegisterRegionLinkServer(server, r)
	go func() { served <- server.Serve(l) }()
	r.t.Cleanup(func() { server.Stop(); want(r.t, <-served, "") })
}

// Share answers each frame with the name of the caller.
func (r *region) Share(s weirv1.RegionLink_ShareServer) error {
	for {
		if _, err := s.Recv(); err != nil {
			return err
		}
		name, err := r.Caller(s.Context())
		if err != nil {
			return err
		}
		_ = s.Send(&weirv1.RegionReply{Setup: &weirv1.RegionSetup{Regions: []string{name}}}) // Recv reports a broken stream
	}
}

func (r *region) invite() string {
	return must(r.InviteRegion(r.t.Context(), &weirv1.InviteRegionRequest{Name: r.name, Addresses: []string{r.address}})).GetToken()
}

func (r *region) join(token string) error {
	_, err := r.JoinRegion(r.t.Context(), &weirv1.JoinRegionRequest{Name: r.name, Addresses: []string{r.address}, Token: token})
	return err
}

func (r *region) remove(name string) {
	must(r.RemoveRegion(r.t.Context(), &weirv1.RemoveRegionRequest{Name: name}))
}

func (r *region) dial(p Peer) *grpc.ClientConn {
	conn := must(r.Dial(p, p.Addresses[0]))
	r.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (r *region) wantPeers(peers ...*region) {
	r.t.Helper()
	if !slices.EqualFunc(r.Peers(), peers, func(p Peer, other *region) bool {
		stored := other.cfg.Store.Regions()
		return p.Name == other.Self() && p.Addresses[0] == other.address && p.key == string(publicKey(stored)) &&
			bytes.Equal(stored.GetNamingKey(), r.cfg.Store.Regions().GetNamingKey())
	}) {
		r.t.Fatalf("%s has the peers %q, or another naming key", r.name, r.Peers())
	}
}

func TestThreeRegionsJoinInPairs(t *testing.T) { bubble.Run(t, testThreeRegionsJoinInPairs) }

func testThreeRegionsJoinInPairs(t *testing.T) {
	eu, us, ap := start(t, "eu"), start(t, "us"), start(t, "ap")
	token := eu.invite()
	want(t, eu.join(token), "cannot join itself")
	want(t, us.join(token), "")
	want(t, ap.join(token), "has been used")
	want(t, us.join(ap.invite()), "invite in us and join in ap")
	ap.wantPeers()
	token = eu.invite()
	for _, clash := range [][2]string{{"eu", "both regions are called"}, {"us", "knows another cluster"}, {"ap", ""}} {
		ap.name = clash[0]
		want(t, ap.join(token), clash[1])
	}
	want(t, us.join(ap.invite()), "")
	eu.wantPeers(ap, us)
	us.wantPeers(ap, eu)
	ap.wantPeers(eu, us)
	us.name = "west"
	want(t, us.join(eu.invite()), "is called us")
	eu.remove("ap")
	want(t, ap.join(token), "has been used")
}

func TestAJoinThatFailedCanBeRepeated(t *testing.T) {
	bubble.Run(t, testAJoinThatFailedCanBeRepeated)
}

func testAJoinThatFailedCanBeRepeated(t *testing.T) {
	eu, us := start(t, "eu"), start(t, "us")
	eu.address, us.address = freeaddr.Free(t), freeaddr.Free(t)
	want(t, us.join(eu.invite()), "us cannot reach region eu at "+eu.address)
	eu.listen()
	token := eu.invite()
	want(t, us.join(token), "eu cannot reach region us at "+us.address)
	eu.wantPeers()
	us.wantPeers()

	us.listen()
	read, self := must(decodeToken(token)), us.asPeer(us.cfg.Store.Regions())
	self.Addresses = []string{us.address}
	_, err := us.redeem(t.Context(), peerOf(read.GetInviter()), &weirv1.RedeemRequest{Joiner: self, Secret: newSecret()})
	want(t, err, "is not known")
	must(us.redeem(t.Context(), peerOf(read.GetInviter()), &weirv1.RedeemRequest{Joiner: self, Secret: read.GetSecret()})) // its answer is lost
	want(t, us.join(token), "")
	eu.wantPeers(us)
	us.wantPeers(eu)
}

func TestJoiningAgainUpdatesAddressAndKey(t *testing.T) {
	bubble.Run(t, testJoiningAgainUpdatesAddressAndKey)
}

func testJoiningAgainUpdatesAddressAndKey(t *testing.T) {
	eu, us := start(t, "eu"), start(t, "us")
	want(t, us.join(eu.invite()), "")
	for _, change := range []func(){us.listen, func() { us.remove("eu") }} {
		was := eu.Peers()[0]
		change()
		want(t, us.join(eu.invite()), "")
		if eu.wantPeers(us); was.Equal(eu.Peers()[0]) {
			t.Error("the peer has not changed")
		}
	}
}

func TestOnlyPeersAreAnswered(t *testing.T) { bubble.Run(t, testOnlyPeersAreAnswered) }

func testOnlyPeersAreAnswered(t *testing.T) {
	eu, us, ap := start(t, "eu"), start(t, "us"), start(t, "ap")
	want(t, us.join(eu.invite()), "")
	ap.invite()
	reset := func(from *region, to Peer, hashes int) error {
		_, err := weirv1.NewRegionLinkClient(from.dial(to)).ResetBuckets(t.Context(),
			&weirv1.ResetBucketsRequest{Hashes: make([]uint64, hashes)}, grpc.MaxCallSendMsgSize(2*maxMessage))
		return err
	}
	to := us.Peers()[0]
	want(t, reset(us, to, 1), "not implemented")
	want(t, reset(us, to, maxMessage/8), "larger than max")
	want(t, reset(ap, to, 1), "PermissionDenied")
	want(t, reset(us, Peer{Name: "eu", Addresses: []string{ap.address}, key: to.key}, 1), "does not have the key of region eu")

	stream := must(weirv1.NewRegionLinkClient(us.dial(to)).Share(t.Context()))
	want(t, stream.Send(&weirv1.RegionFrame{}), "")
	if got := must(stream.Recv()).GetSetup().GetRegions()[0]; got != "us" {
		t.Errorf("the caller is %q, want us", got)
	}
	eu.remove("us")
	want(t, stream.Send(&weirv1.RegionFrame{}), "")
	_, err := stream.Recv()
	want(t, err, "PermissionDenied")
}

func TestCallsOfUnknownKeysAreBounded(t *testing.T) {
	bubble.Run(t, testCallsOfUnknownKeysAreBounded)
}

func testCallsOfUnknownKeysAreBounded(t *testing.T) {
	eu, us := start(t, "eu"), start(t, "us")
	token := eu.invite()
	us.invite()
	conn := us.dial(peerOf(must(decodeToken(token)).GetInviter()))
	silent, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range maxRedeeming {
		must(conn.NewStream(silent, &grpc.StreamDesc{ClientStreams: true}, weirv1.RegionInvitations_Redeem_FullMethodName))
	}
	_, err := weirv1.NewRegionInvitationsClient(conn).Redeem(t.Context(), &weirv1.RedeemRequest{})
	want(t, err, "too many")
	cancel()
	poll.Eventually(t, "a join", func() error { return us.join(token) })
	poll.Eventually(t, "the end of all calls", poll.True(func() bool { return len(eu.server.redeeming) == 0 }))
}

// This test has a real socket. The end of handshakeTime would close the connection too, so it changes no result.
func TestPlaintextGetsNoAnswer(t *testing.T) {
	l, server, served := must(netstack.Listen("tcp", "127.0.0.1:0")), NewServer(New(Config{})), make(chan error)
	go func() { served <- server.Serve(l) }()
	defer func() { server.Stop(); want(t, <-served, "") }()
	conn := must(netstack.Dial(t.Context(), "tcp", l.Addr().String()))
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n") // the server may have closed the connection
	if n, err := conn.Read(make([]byte, 1)); n > 0 {
		t.Errorf("read %d bytes, %v; want the connection closed", n, err)
	}
}

func TestInvitationsAndPeersAreBounded(t *testing.T) {
	r := &weirv1.StoredRegions{}
	want(t, identify(r, "eu", []string{"[::1]:7073"}), "")
	for i := range maxInvitations + 1 {
		addInvitation(r, []byte{byte(i)}, 0)
	}
	find := func(secret byte, at time.Duration) error {
		_, err := findInvitation(r, []byte{secret}, nil, int64(at))
		return err
	}
	want(t, find(0, 0), "not known")
	want(t, find(1, 24*time.Hour-1), "")
	want(t, find(1, 24*time.Hour), "expired")
	for i := range maxPeers {
		want(t, putPeer(r, &weirv1.RegionPeer{Name: fmt.Sprint(i), PublicKey: newSecret()}), "")
	}
	want(t, putPeer(r, &weirv1.RegionPeer{Name: "more", PublicKey: newSecret()}), "15 peers")
	again := proto.CloneOf(r.GetPeers()[0])
	want(t, putPeer(r, again), "")
	want(t, putPeer(r, &weirv1.RegionPeer{Name: "alias", PublicKey: again.GetPublicKey()}), "knows the key")
	for _, address := range []string{"", "eu", ":7073", "0.0.0.0:7073", "eu:0", "eu:70000", "https://eu:7073", "unix:/a", "e\x1bu:1"} {
		want(t, checkRegion("eu", []string{address}), "cannot dial")
	}
	want(t, checkRegion("e u", nil), "not the name")
}
