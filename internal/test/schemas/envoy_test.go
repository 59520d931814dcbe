package schemas

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"

	bootstrapv3 "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3" // types that the file names
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"github.com/goccy/go-yaml"
	"google.golang.org/protobuf/encoding/protojson"
)

// Envoy is not run: its file is read strictly, by the types that its configuration is made of.
func TestEnvoyIsValid(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/examples/envoy/envoy.yaml")
	if err != nil {
		t.Fatal(err)
	}
	tryEnvoy(t, text)
	cluster, service := tryEnvoy(t, bytes.ReplaceAll(text, []byte("#secure "), nil))
	var upstream tlsv3.UpstreamTlsContext
	if err := errors.Join(cluster.GetTransportSocket().GetTypedConfig().UnmarshalTo(&upstream), upstream.ValidateAll()); err != nil {
		t.Fatal(err)
	}
	common, sent := upstream.GetCommonTlsContext(), service.GetInitialMetadata()
	if !slices.Contains(common.GetAlpnProtocols(), "h2") || common.GetValidationContext().GetTrustedCa() == nil ||
		len(sent) != 1 || sent[0].GetKey() != "authorization" {
		t.Errorf("with TLS and a key: %v and %v", common, sent)
	}
}

// tryEnvoy checks a configuration, and returns how it reaches the nodes.
func tryEnvoy(t *testing.T, text []byte) (*clusterv3.Cluster, *corev3.GrpcService) {
	json, err := yaml.YAMLToJSON(text)
	if err != nil {
		t.Fatal(err)
	}
	var config bootstrapv3.Bootstrap
	if err := protojson.Unmarshal(json, &config); err != nil {
		t.Fatal(err)
	}
	if err := config.ValidateAll(); err != nil {
		t.Error(err)
	}
	var manager hcmv3.HttpConnectionManager
	if err := config.GetStaticResources().GetListeners()[0].GetFilterChains()[0].GetFilters()[0].GetTypedConfig().UnmarshalTo(&manager); err != nil {
		t.Fatal(err)
	}
	if err := manager.ValidateAll(); err != nil {
		t.Error(err)
	}
	limits := manager.GetRouteConfig().GetVirtualHosts()[0].GetRoutes()[0].GetRoute().GetRateLimits()
	key, keyless := limits[0].GetActions()[0].GetRequestHeaders(), limits[1].GetActions()[0].GetHeaderValueMatch()
	if expect := keyless.GetExpectMatch(); expect == nil || expect.GetValue() || keyless.GetHeaders()[0].GetName() != key.GetHeaderName() {
		t.Errorf("the second descriptor is %v, want it only for requests without %s", limits[1], key.GetHeaderName())
	}
	var filter ratelimitv3.RateLimit
	if err := manager.GetHttpFilters()[0].GetTypedConfig().UnmarshalTo(&filter); err != nil {
		t.Fatal(err)
	}
	asked := filter.GetRateLimitService().GetGrpcService().GetEnvoyGrpc().GetClusterName()
	if filter.GetDomain() != "edge" || asked != config.GetStaticResources().GetClusters()[1].GetName() {
		t.Errorf("the filter asks cluster %q in domain %q", asked, filter.GetDomain())
	}
	return config.GetStaticResources().GetClusters()[1], filter.GetRateLimitService().GetGrpcService()
}
