package examples

import (
	"net/netip"
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/weir-io/weir/internal/attribute/httpattr"
)

// A proxy on the host reaches a published port from the gateway of a network of Docker.
func TestComposeTrustsProxiesOnTheHost(t *testing.T) {
	text, err := os.ReadFile("../../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Node struct{ Command []string } `yaml:"x-node"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	var trusted httpattr.Proxies
	for _, arg := range file.Node.Command {
		if list, ok := strings.CutPrefix(arg, "--trusted-proxies=${WEIR_TRUSTED_PROXIES:-"); ok {
			if err := trusted.UnmarshalText([]byte(strings.TrimSuffix(list, "}"))); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, gateway := range []string{"172.18.0.1", "192.168.16.1"} {
		if !trusted.Contains(netip.MustParseAddr(gateway)) {
			t.Errorf("the nodes trust %v, want %s too", trusted, gateway)
		}
	}
}
