package cli

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/test/bubble"
)

// serveDocument starts a node with a document, and returns a function that runs a command at it.
func serveDocument(t *testing.T, text string) (*servedNode, func(args ...string) result) {
	n := serve(t, "--policies", file(t, "api.yaml", text))
	at := func(args ...string) result { return weir(t, append(args, "--addr", n.grpc)...) }
	at("cluster", "wait").want(t, exitOK)
	return n, at
}

func TestABareAddressCountsAnIPv6Network(t *testing.T) {
	for _, tt := range []struct {
		head, policy string
		want         int // of 20 addresses of one network
	}{
		{"", "key: [client_ip]", 2},
		{"", "key: [{client_ip: ipv4/24}]", 2},
		{"", "key: [{client_ip: ipv6/128}]", 20},
		{"", "key: [client_ip], meter: true", 20},
		{"clients: {attribute: client_ip}\n", "key: [client_ip]", 20},
	} {
		bubble.Run(t, func(t *testing.T) {
			_, at := serveDocument(t, "domain: api\n"+tt.head+"policies: [{name: a, "+tt.policy+", limits: [{rate: 2/h}]}]")
			passed := 0
			for i := range 20 {
				if at("check", "api", fmt.Sprintf("client_ip=2001:db8::%x", i+1)).code == exitOK {
					passed++
				}
			}
			if passed != tt.want {
				t.Errorf("%s%s: %d requests passed, want %d", tt.head, tt.policy, passed, tt.want)
			}
			at("check", "api", "client_ip=2001:db8:0:1::1").want(t, exitOK)
			for _, prefix := range []string{"fd00::", "64:ff9b::", "2001:0:1::"} { // each network has many callers
				for i := range 3 {
					at("check", "api", fmt.Sprint("client_ip=", prefix, i+1)).want(t, exitOK)
				}
			}
		})
	}
}

func TestAnEmptyKeyIsAbsent(t *testing.T) { bubble.Run(t, testAnEmptyKeyIsAbsent) }

func testAnEmptyKeyIsAbsent(t *testing.T) {
	n, _ := serveDocument(t, `domain: api
policies:
  - {name: by-key, group: g, key: [api_key], limits: [{rate: 5/h}]}
  - {name: by-address, group: g, priority: -1, key: [client_ip], limits: [{rate: 3/h}]}
`)
	for _, address := range []string{"192.0.2.1", "192.0.2.2"} {
		passed := 0
		for range 7 {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.http+"/v1/decide?domain=api&header.api_key=X-Api-Key", nil)
			if err != nil {
				t.Fatal(err)
			}
			r.Header = http.Header{"X-Api-Key": {""}, "X-Forwarded-For": {address}}
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, response.Body)
			if _ = response.Body.Close(); response.StatusCode < 300 {
				passed++
			}
		}
		if passed != 3 {
			t.Errorf("%d requests of %s passed, want 3", passed, address)
		}
	}
}

func TestARecordOverridesOnlyWhatItHas(t *testing.T) {
	bubble.Run(t, testARecordOverridesOnlyWhatItHas)
}

func testARecordOverridesOnlyWhatItHas(t *testing.T) {
	_, at := serveDocument(t, `domain: api
policies:
  - {name: free, group: g, key: [client], limits: [{rate: 20/h}]}
  - {name: gold, group: g, match: {client.tier: gold}, key: [client], limits: [{rate: 900/h}]}
`)
	at("clients", "put", "api", "mallory", "--access", "block").want(t, exitOK)
	at("clients", "put", "api", "labelled", "--label", "region=eu").want(t, exitOK)
	at("clients", "put", "api", "basic", "--tier", "basic").want(t, exitOK)
	at("clients", "set", "api", "trial", "--tier", "gold", "--for", "1m").want(t, exitOK)
	time.Sleep(61 * time.Second)
	for client, left := range map[string]string{"ann": "899", "labelled": "899", "basic": "19", "trial": "19"} {
		at("check", "api", "client="+client, "client.tier=gold").want(t, exitOK, left)
	}
}
