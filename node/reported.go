package node

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// harmlessTexts are the settings with text that a bug report shows. Any other text may hold a secret or a customer's
// name, as a URL or a path does.
var harmlessTexts = strings.Fields(`node_id zone advertise grpc_addr peer_addr http_addr gossip_addr resp_addr region_addr
	debug_addr auth log_level log_format envoy_headers`)

// reported returns the settings by their names, as a bug report may show them.
func (c *Config) reported() map[string]string {
	all := map[string]string{}
	for field, value := range reflect.ValueOf(*c).Fields() {
		name := field.Tag.Get("yaml")
		plain := value.CanInt() || value.CanUint() || value.CanFloat() || value.Kind() == reflect.Bool
		switch {
		case name == "" || name == "-":
		case plain || slices.Contains(harmlessTexts, name):
			all[name] = fmt.Sprint(value)
		case unset(value):
			all[name] = ""
		default:
			all[name] = "(set)"
		}
	}
	if c.setsGossipKeys() {
		all["gossip_keys"] = "(set)"
	}
	return all
}
