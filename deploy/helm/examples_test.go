package helm

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// A strictProto is a message that refuses unknown fields, unlike Istio's own decoder.
type strictProto[M any] struct{ m *M }

func (s *strictProto[M]) UnmarshalJSON(text []byte) error {
	s.m = new(M)
	return protojson.Unmarshal(text, any(s.m).(proto.Message))
}

// grpcOfChart returns the gRPC port of the clients' service, and the names in its certificates.
func grpcOfChart(t *testing.T) (port int32, hosts []string) {
	list := rendered(t, valuesOf("plain"))
	for _, arg := range only[*appsv1.StatefulSet](t, list).Spec.Template.Spec.InitContainers[0].Args {
		if host, ok := strings.CutPrefix(arg, "--host="); ok {
			hosts = append(hosts, host)
		}
	}
	ports := named[*corev1.Service](list, release).Spec.Ports
	return ports[slices.IndexFunc(ports, func(p corev1.ServicePort) bool { return p.Name == "grpc" })].Port, hosts
}

func TestSidecarExample(t *testing.T) {
	t.Parallel()
	list := example(t, "sidecar.yaml")
	spec := only[*appsv1.Deployment](t, list).Spec
	checkSelects(t, "the deployment", spec.Selector.MatchLabels, spec.Template.Labels)
	checkPod(t, list, spec.Template, nil)
	port, hosts := grpcOfChart(t)
	args := spec.Template.Spec.Containers[1].Args
	if !slices.ContainsFunc(hosts, func(host string) bool { return slices.Contains(args, fmt.Sprintf("--addr=%s:%d", host, port)) }) {
		t.Errorf("%q asks none of %q at port %d", args, hosts, port)
	}
}

// TestPatchesForIstio in internal/test/envoy runs the patches.
func TestIstioExample(t *testing.T) {
	t.Parallel()
	list := example(t, "istio.yaml")
	port, hosts := grpcOfChart(t)
	rule := only[*destinationRule](t, list).Spec.m
	for _, host := range append(rule.GetTrafficPolicy().GetTls().GetSubjectAltNames(), rule.GetHost()) {
		if !slices.Contains(hosts, host) {
			t.Errorf("the certificates name %q, and not %s", hosts, host)
		}
	}
	filter := protojson.Format(only[*envoyFilter](t, list).Spec.m)
	if want := fmt.Sprintf(`"outbound|%d||%s"`, port, rule.GetHost()); !strings.Contains(filter, want) {
		t.Errorf("the filter does not ask the cluster %s: %s", want, filter)
	}
}

func TestStatelessGuide(t *testing.T) {
	t.Parallel()
	_, manifests, _ := strings.Cut(string(must(os.ReadFile("../../docs/stateless.md"))), "```yaml\n")
	manifests, _, _ = strings.Cut(manifests, "```")
	list, err := decode(manifests)
	if err != nil {
		t.Fatal(err)
	}
	spec, seeds := only[*appsv1.Deployment](t, list).Spec, only[*corev1.Service](t, list)
	checkSelects(t, "the deployment", spec.Selector.MatchLabels, spec.Template.Labels)
	checkSelects(t, seeds.Name, seeds.Spec.Selector, spec.Template.Labels)
	if seeds.Spec.ClusterIP != "None" || !seeds.Spec.PublishNotReadyAddresses {
		t.Errorf("%s does not list the addresses of unready pods: %v", seeds.Name, seeds.Spec)
	}
	if len(seeds.Spec.Ports) != 2 || spec.Template.Spec.Containers[0].Lifecycle.PreStop.Sleep == nil {
		t.Errorf("want both ports of the nodes in %s, and a delay before the stop", seeds.Name)
	}
	if args := spec.Template.Spec.Containers[0].Args; !slices.Contains(args, "--join="+seeds.Name+":7946") {
		t.Errorf("%q does not join %s", args, seeds.Name)
	}
}
