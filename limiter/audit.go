package limiter

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/audit/chain"
)

// resetRecord returns the audit record of a reset. It names each key by its hash: the value of an attribute may be
// a secret, such as an API key.
func resetRecord(domain string, limits []LimitStatus) chain.Record {
	var keys []string
	for i := range limits {
		l := &limits[i]
		if key := fmt.Sprintf("%s/%s key %016x%016x", l.Policy.Domain, l.Policy.Name, l.Hash.Hi, l.Hash.Lo); !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return chain.Record{Action: "keys.reset", Object: domain, After: "fresh: " + strings.Join(keys, ", ")}
}
