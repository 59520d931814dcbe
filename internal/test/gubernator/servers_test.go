package compare

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"testing"
	"time"

	guber "github.com/gubernator-io/gubernator/v2"
	"github.com/sirupsen/logrus"

	"github.com/weir-io/weir/internal/test/process"
	_ "github.com/weir-io/weir/internal/test/testenv"
)

const patience = time.Minute

// root is the folder of weir's module. weir is built there, with its own versions of its dependencies.
const root = "../../.."

var binaries process.Binaries

func TestMain(m *testing.M) {
	time.Local = time.UTC // of Gubernator's calendar; weir's nodes get TZ
	defer binaries.Remove()
	m.Run()
}

// A server is a node of either product.
type server struct {
	guber.V1Client
	grpc, http string
	node       *process.Node // is nil for Gubernator
}

func dial(t *testing.T, grpc, http string) *server {
	client, err := guber.DialV1Server(grpc, nil)
	if err != nil {
		t.Fatal(err)
	}
	return &server{V1Client: client, grpc: grpc, http: http}
}

func startGubernator(t *testing.T) *server {
	addrs, quiet := []string{process.Addr(t), process.Addr(t)}, logrus.New()
	quiet.SetOutput(io.Discard)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	d, err := guber.SpawnDaemon(ctx, guber.DaemonConfig{
		GRPCListenAddress: addrs[0], AdvertiseAddress: addrs[0], HTTPListenAddress: addrs[1], Logger: logrus.NewEntry(quiet),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	d.SetPeers([]guber.PeerInfo{{GRPCAddress: addrs[0], HTTPAddress: addrs[1]}})
	return dial(t, addrs[0], addrs[1])
}

// startWeir starts a cluster of n processes, and waits until its partitions have settled.
func startWeir(t *testing.T, n int) (nodes []*server) {
	for _, node := range process.Cluster(t, t.TempDir(), n, "--bootstrap-expect", fmt.Sprint(n)) {
		s := dial(t, node.GRPC, node.HTTP)
		s.node, node.Env = node, []string{"TZ=UTC"}
		node.Launch(binaries.Of(t, root))
		nodes = append(nodes, s)
	}
	settle(t, nodes)
	return nodes
}

func settle(t *testing.T, nodes []*server) {
	for _, s := range nodes {
		wait := exec.Command(binaries.Of(t, root), "cluster", "wait", "--members", fmt.Sprint(len(nodes)), "--addr", s.grpc)
		if _, err := process.Output(wait); err != nil {
			t.Fatal(err)
		}
		s.node.Await(t, s.node.ID+" to be healthy", func() error {
			_, err := s.HealthCheck(t.Context(), &guber.HealthCheckReq{})
			return err
		})
	}
}

func (s *server) ask(t *testing.T, requests ...*guber.RateLimitReq) []*guber.RateLimitResp {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	a, err := s.GetRateLimits(ctx, &guber.GetRateLimitsReq{Requests: requests})
	if err != nil || len(a.GetResponses()) != len(requests) {
		t.Fatalf("%d responses to %d requests: %v", len(a.GetResponses()), len(requests), err)
	}
	return a.GetResponses()
}
