//go:build slow

package envoy

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/security/certs"
	"github.com/weir-io/weir/internal/test/poll"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
)

// threeADay returns the policies of the page, with rates that do not refill during a test.
func threeADay() string {
	return regexp.MustCompile(`rate: \d+/s`).ReplaceAllString(blocks("Global rate limiting for Envoy")[0], "rate: 3/day")
}

// tryKeys checks the limits of threeADay.
func (s *site) tryKeys() {
	s.t.Helper()
	s.wantServed(3, "X-Api-Key", "spent")
	s.wantServed(3, "X-Forwarded-For", "192.0.2.1")
	s.wantServed(0, "X-Forwarded-For", "192.0.2.2")
	if resp := s.get("/", "X-Api-Key", "spent"); resp.StatusCode != http.StatusTooManyRequests || resp.Header.Get("Retry-After") == "" {
		s.t.Errorf("a spent key got %d with %v, want 429 with Retry-After", resp.StatusCode, resp.Header)
	}
	for _, first := range []string{"fresh", ""} {
		s.get("/", "X-Api-Key", first, "X-Api-Key", "spent")
		for _, header := range s.takeServed() {
			if got := header["X-Api-Key"]; slices.Contains(got, "spent") {
				s.t.Errorf("the service got the keys %q, want only the one that was counted", got)
			}
		}
	}
	s.tryAliases("-_", "-.", "_-", "__", "_.", ".-", "._", "..")
}

// tryAliases checks that the service gets no field that some server reads as the key, or gunicorn as a prefix of the path.
func (s *site) tryAliases(separators ...string) {
	s.t.Helper()
	fields := []string{"X-Api-Key", "invented", "SCRIPT_NAME", "spent"}
	for _, marks := range separators {
		fields = append(fields, "X"+marks[:1]+"Api"+marks[1:]+"Key", "spent")
	}
	s.get("/", fields...)
	served := s.takeServed()
	if len(served) != 1 || strings.Contains(fmt.Sprint(served), "spent") {
		s.t.Errorf("the service got %v, want one request with only the key that was counted", served)
	}
}

func TestExample(t *testing.T) {
	s := newSite(t, 1)
	s.apply(threeADay())
	s.start(s.withAddresses(read(examples + "envoy.yaml")))
	s.tryKeys()
	s.tryAliases("~-", "-+", "!*")
}

// addStartingNode adds a node that refuses all checks, because it waits for the rest of its cluster.
func (s *site) addStartingNode() {
	s.t.Helper()
	n := process.Cluster(s.t, volume.InMemory(s.t), 3, "--bootstrap-expect", "3")[0]
	n.Launch(s.weir)
	n.Await(s.t, "its start", poll.True(func() bool { return strings.Contains(n.Logged(), "node started") }))
	s.nodes = append(s.nodes, n)
}

// Envoy acts on a node's health up to two seconds late, and a node can restart within that time.
// Without health checks, that state lasts for the whole test.
func TestExampleBesideAStartingNode(t *testing.T) {
	s := newSite(t, 1)
	s.apply(threeADay())
	s.addStartingNode()
	config := decoded(t, s.withAddresses(read(examples+"envoy.yaml")))
	delete(at[object](config, "static_resources", "clusters", 1), "health_checks")
	s.start(string(must(json.Marshal(config))))
	s.tryKeys()
}

func TestExampleWithTLSAndAKey(t *testing.T) {
	etc, valid := t.TempDir(), certs.ValidFor(time.Now(), time.Hour)
	ca := must(certs.NewAuthority(etc, valid))
	files := must(ca.IssueNode("n1", nil, valid))
	s := newSite(t, 1, "--auth", "on", "--tls-ca", ca.Files.Cert, "--tls-cert", files.Cert, "--tls-key", files.Key)
	s.flags = []string{"--tls-ca", ca.Files.Cert}
	s.nodes[0].Await(t, "a leader", poll.True(func() bool { return strings.Contains(s.nodes[0].Logged(), "cluster members loaded") }))
	keyIn := regexp.MustCompile(`weir_\S+`).FindString
	s.flags = append(s.flags, "--key-file", s.file("key", keyIn(s.command(s.nodes[0], "auth", "bootstrap"))))
	s.apply(threeADay())
	key := keyIn(s.command(s.nodes[0], "auth", "key", "create", "--name", "envoy", "--role", "limiter", "--domain", "edge"))
	config := regexp.MustCompile(`(?m)^(\s*)#secure `).ReplaceAllString(read(examples+"envoy.yaml"), "$1")
	s.start(s.withAddresses(strings.NewReplacer("weir_...", key, "/etc/weir", etc).Replace(config)))
	s.tryKeys()
}

// at returns the part of a decoded document to which keys and indexes lead.
func at[T any](document any, path ...any) T {
	for _, step := range path {
		if index, ok := step.(int); ok {
			document = document.([]any)[index]
		} else {
			document = document.(map[string]any)[step.(string)]
		}
	}
	return document.(T)
}

type object = map[string]any

func decoded(t *testing.T, text string) (document object) {
	if err := yaml.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	return document
}

// managerOf returns the HTTP connection manager of a configuration like envoy.yaml.
func managerOf(config object) object {
	return at[object](config, "static_resources", "listeners", 0, "filter_chains", 0, "filters", 0, "typed_config")
}

// withoutAliasFilter returns the filters of envoy.yaml without the one that removes aliases.
func withoutAliasFilter(manager object) []any {
	return slices.Delete(at[[]any](manager, "http_filters"), 1, 2)
}

// The example's own filter stands for that of Envoy Gateway here. It has another domain and cluster.
func TestPatchesForEnvoyGateway(t *testing.T) {
	s := newSite(t, 1)
	s.apply(threeADay() + "---\ndomain: own\npolicies: [{name: shut, match: {api_key: shut}, key: [], limits: [{algorithm: token_bucket, rate: 0/s}]}]")
	own := strings.NewReplacer("domain: edge", "domain: own", "name: weir", "name: own").Replace(read(examples + "envoy.yaml"))
	config := decoded(t, s.withAddresses(own))
	policy := decoded(t, replaced(t, read(examples+"gateway.yaml"), `\{address: weir\S+ port_value: 7070}`, socketAddress(s.nodes[0].GRPC)))
	patch := func(i int) any { return at[any](policy, "spec", "jsonPatches", i, "operation", "value") }
	manager, resources := managerOf(config), at[object](config, "static_resources")
	manager["http_filters"] = slices.Insert(withoutAliasFilter(manager), 0, patch(3), patch(0))
	delete(at[object](manager, "route_config", "virtual_hosts", 0), "request_headers_to_add")
	at[object](manager, "route_config")["request_headers_to_add"] = patch(1)
	resources["clusters"] = append(at[[]any](resources, "clusters"), patch(2))
	s.start(string(must(json.Marshal(config))))
	s.tryKeys()
	s.tryAliases("~-", "-+", "!*")
	s.wantServed(0, "X-Api-Key", "shut")
}

func TestEnvoyGatewayCallsNodesAsTheExampleDoes(t *testing.T) {
	example := at[object](managerOf(decoded(t, read(examples+"envoy.yaml"))), "http_filters", 0)
	patch := at[object](decoded(t, read(examples+"gateway.yaml")), "spec", "jsonPatches", 0, "operation", "value")
	got, want := at[object](patch, "typed_config", "rate_limit_service"), at[object](example, "typed_config", "rate_limit_service")
	if !reflect.DeepEqual(got, want) {
		t.Errorf("rate_limit_service is %v, want %v", got, want)
	}
}

// Istio does not run. Its patches replace the example's filter and extend its virtual host.
// Of three nodes, one is starting and one is dead.
func TestPatchesForIstio(t *testing.T) {
	s := newSite(t, 1)
	s.apply(threeADay())
	s.addStartingNode()
	s.nodes = append(s.nodes, &process.Node{GRPC: process.Addr(t)})
	config := decoded(t, s.withAddresses(read(examples+"envoy.yaml")))
	_, filter, _ := strings.Cut(read("../../../deploy/helm/examples/istio.yaml"), "\n---\n")
	patch := func(i int) object {
		return at[object](decoded(t, filter), "spec", "configPatches", i, "patch", "value")
	}
	at[[]any](managerOf(config), "http_filters")[0] = patch(0)
	host := at[object](managerOf(config), "route_config", "virtual_hosts", 0)
	delete(host, "request_headers_to_add")
	managerOf(config)["http_filters"] = withoutAliasFilter(managerOf(config))
	maps.Copy(host, patch(1))
	cluster := at[object](config, "static_resources", "clusters", 1)
	cluster["name"] = at[string](patch(0), "typed_config", "rate_limit_service", "grpc_service", "envoy_grpc", "cluster_name")
	delete(cluster, "health_checks")
	s.start(string(must(json.Marshal(config))))
	s.tryKeys()
}
