package examples

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"
)

type traefikStatic struct {
	EntryPoints map[string]struct {
		Address          string
		HTTP             struct{ MaxHeaderBytes int }
		ForwardedHeaders struct{ TrustedIPs []string }
	}
	Ping      struct{ ManualRouting bool }
	Providers struct{ File struct{ Filename string } }
}

type traefikDynamic struct {
	HTTP struct {
		Middlewares map[string]struct {
			ForwardAuth struct {
				Address            string
				TrustForwardHeader *bool
			}
			Headers struct{ CustomRequestHeaders map[string]string }
			Errors  struct {
				Status         []string
				StatusRewrites map[string]int
				Service, Query string
			}
		}
		ServersTransports map[string]struct {
			RootCAs      []string
			DisableHTTP2 bool

			ForwardingTimeouts struct{ DialTimeout, ResponseHeaderTimeout string }
		}
		Routers map[string]struct {
			Rule, Service            string
			EntryPoints, Middlewares []string
		}
		Services map[string]struct {
			Failover struct {
				Service, Fallback string
				Errors            struct{ Status []string }
			}
			LoadBalancer struct {
				HealthCheck      struct{ Path, Interval, Timeout string }
				ServersTransport string
				Servers          []struct{ URL string }
			}
		}
	}
}

// readTraefik reads a file and refuses unknown fields. Like Traefik, it ignores the case of their names.
func readTraefik[T any](t *testing.T, name string) (config T) {
	t.Helper()
	text, err := os.ReadFile("traefik/" + name)
	if err == nil {
		text, err = yaml.YAMLToJSON(text)
	}
	if err != nil {
		t.Fatal(err)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(&config); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return config
}

func TestTraefikSendsItsKeyToNodesAlone(t *testing.T) {
	config := readTraefik[traefikDynamic](t, "secure.yaml").HTTP
	for name, status := range map[string]int{"open": 200, "closed": 503} {
		refused := config.Middlewares["refused-"+name].Errors
		if !slices.Equal(config.Routers["weir-"+name].Middlewares, []string{"refused-" + name, "weir-key"}) ||
			refused.StatusRewrites["401"] != status || refused.StatusRewrites["403"] != status ||
			!strings.Contains(config.Middlewares["weir-"+name].ForwardAuth.Address, "deny=429") {
			t.Errorf("%s: router %+v, refusals %+v", name, config.Routers["weir-"+name], refused)
		}
	}
	if got := config.Middlewares["weir-key"].Headers.CustomRequestHeaders["Weir-Authorization"]; !strings.HasPrefix(got, "Bearer ") ||
		slices.Contains(config.Routers["shop"].Middlewares, "weir-key") {
		t.Errorf("the key is %q, and the service's router %+v", got, config.Routers["shop"])
	}
	nodes := config.Services["nodes"].LoadBalancer
	for _, server := range nodes.Servers {
		if !strings.HasPrefix(server.URL, "https://") || len(config.ServersTransports[nodes.ServersTransport].RootCAs) == 0 {
			t.Errorf("%s is not verified", server.URL)
		}
	}
}

// A node that is dead, silent or overloaded must not show in a visitor's answer.
func TestTraefikFailsOverByStatus(t *testing.T) {
	for _, name := range []string{"dynamic.yaml", "secure.yaml"} {
		config := readTraefik[traefikDynamic](t, name).HTTP
		failover := config.Services["nodes-or-allow"].Failover
		timeouts := config.ServersTransports[config.Services["nodes"].LoadBalancer.ServersTransport].ForwardingTimeouts
		if !slices.Equal(failover.Errors.Status, []string{"502-504"}) || timeouts.ResponseHeaderTimeout == "" {
			t.Errorf("%s: failover %+v, timeouts %+v", name, failover, timeouts)
		}
	}
}

// Traefik is not run: its files are parsed, and the references between their parts are followed.
func TestTraefikIsValid(t *testing.T) {
	static := readTraefik[traefikStatic](t, "traefik.yaml")
	config := readTraefik[traefikDynamic](t, static.Providers.File.Filename).HTTP
	for name, service := range map[string]string{"weir-open": "nodes-or-allow", "weir-closed": "nodes", "allow": "ping@internal"} {
		r, entry := config.Routers[name], static.EntryPoints[name]
		if r.Service != service || r.Rule != "Path(`/v1/decide`)" || !slices.Equal(r.EntryPoints, []string{name}) || !strings.HasPrefix(entry.Address, "127.0.0.1:") {
			t.Errorf("router %s is %+v at %q, want service %s on loopback", name, r, entry.Address, service)
		}
	}
	for _, name := range []string{"weir-open", "weir-closed"} {
		auth, entry := config.Middlewares[name].ForwardAuth, static.EntryPoints[name]
		if auth.Address != "http://"+entry.Address+"/v1/decide?domain=site&deny=429&header.api_key=X-Api-Key" ||
			auth.TrustForwardHeader == nil || *auth.TrustForwardHeader ||
			!slices.Equal(entry.ForwardedHeaders.TrustedIPs, []string{"127.0.0.1/32"}) {
			t.Errorf("%s: forwardAuth is %+v, its entry point %+v", name, auth, entry)
		}
	}
	failover := config.Services["nodes-or-allow"].Failover
	if failover.Service != "nodes" || config.Services["nodes"].LoadBalancer.HealthCheck.Path != "/readyz" {
		t.Errorf("failover is %+v, want the nodes with a health check", failover)
	}
	if s := config.Services[failover.Fallback].LoadBalancer.Servers; len(s) != 1 || s[0].URL != "http://"+static.EntryPoints["allow"].Address || !static.Ping.ManualRouting {
		t.Errorf("the fallback is %+v, want Traefik's ping", s)
	}
	r := config.Routers["shop"]
	if _, ok := config.Services[r.Service]; !ok || r.Rule == "" || !slices.Equal(r.Middlewares, []string{"weir-open"}) || !slices.Equal(r.EntryPoints, []string{"web"}) {
		t.Errorf("router shop is %+v", r)
	}
}
