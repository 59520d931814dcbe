package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"github.com/goccy/go-yaml"
	"google.golang.org/protobuf/encoding/protojson"
)

// Istio's own types leave the values of patches open, so they are read here, strictly, by those of Envoy.
func TestIstioIsValid(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/helm/examples/istio.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ = bytes.Cut(text, []byte("\n---\n"))
	if text, err = yaml.YAMLToJSON(text); err != nil {
		t.Fatal(err)
	}
	var object struct {
		Spec struct {
			ConfigPatches []struct {
				Patch struct{ Value json.RawMessage }
			}
		}
	}
	if err := json.Unmarshal(text, &object); err != nil || len(object.Spec.ConfigPatches) != 2 {
		t.Fatalf("%d patches, want 2: %v", len(object.Spec.ConfigPatches), err)
	}
	var filter hcmv3.HttpFilter
	var config ratelimitv3.RateLimit
	var host routev3.VirtualHost
	errs := []error{
		protojson.Unmarshal(object.Spec.ConfigPatches[0].Patch.Value, &filter), filter.ValidateAll(),
		filter.GetTypedConfig().UnmarshalTo(&config), config.ValidateAll(),
		protojson.Unmarshal(object.Spec.ConfigPatches[1].Patch.Value, &host),
	}
	for _, limit := range host.GetRateLimits() {
		errs = append(errs, limit.ValidateAll())
	}
	if err := errors.Join(errs...); err != nil || config.GetDomain() != "edge" || len(host.GetRateLimits()) != 2 {
		t.Errorf("domain %q and %d descriptors, want edge and 2: %v", config.GetDomain(), len(host.GetRateLimits()), err)
	}
}
