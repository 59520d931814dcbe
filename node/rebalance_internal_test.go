package node

import (
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/weir-io/weir/internal/base/netstack/grpcdial"
	"github.com/weir-io/weir/internal/test/bubble"
)

func TestAnOverloadedNodeIsReadyButTakesNoClients(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg := Default()
		cfg.GRPCAddr, cfg.PeerAddr, cfg.HTTPAddr, cfg.GossipAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
		n, err := Start(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Kill()
		conn, err := grpcdial.NewClient(n.Addresses().GRPC, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		want := func(query string, pairs []string, ready bool) {
			t.Helper()
			response, err := http.Get("http://" + n.Addresses().HTTP + "/readyz" + query)
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
			health, err := healthv1.NewHealthClient(conn).Check(metadata.AppendToOutgoingContext(t.Context(), pairs...), &healthv1.HealthCheckRequest{})
			serving := health.GetStatus() == healthv1.HealthCheckResponse_SERVING
			if err != nil || serving != ready || (response.StatusCode == http.StatusOK) != ready {
				t.Errorf("/readyz%s: %s; health: %v, error %v; want ready = %t", query, response.Status, health, err, ready)
			}
		}
		rebalance := []string{"weir-rebalance", "1"}
		time.Sleep(5 * time.Second)
		want("?rebalance", rebalance, true)
		n.current.Load().shed.MarkOverloaded()
		want("?rebalance", rebalance, false)
		want("", nil, true)
		time.Sleep(2 * time.Second)
		want("?rebalance", rebalance, true)
	})
}
