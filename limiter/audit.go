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
	var keys, policies []string
	for i := range limits {
		l := &limits[i]
		if key := fmt.Sprintf("key %016x%016x", l.Hash.Hi, l.Hash.Lo); !slices.Contains(keys, key) {
			keys, policies = append(keys, key), append(policies, l.Policy.Domain+"/"+l.Policy.Name)
		}
	}
	return chain.Record{Action: "keys.reset", Object: domain, Before: strings.Join(keys, ", "), After: "fresh in " + strings.Join(policies, ", ")}
}
