package limiter

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weir-io/weir/internal/security/audit/chain"
)

// A Recorder keeps the audit log.
type Recorder interface {
	// Do records a change and then makes it. It does not call change if the record is refused.
	Do(ctx context.Context, r chain.Record, change func() error) error
}

// resetRecorded resets the buckets of b, once the audit log has the record of it. It returns the regions that
// did not confirm the reset.
func (l *Limiter) resetRecorded(ctx context.Context, domain string, b *Batch) (missed []string, _ *Error) {
	recorded := false
	reset := func() error {
		recorded = true
		// The other regions come first, or they could send their old counts to the fresh buckets.
		missed = l.resetRegions(ctx, b.decision.Charges)
		ctx, cancel := l.withTimeout(ctx)
		defer cancel()
		return l.keys.Reset(ctx, b.decision.Charges)
	}
	var err error
	if l.recorder == nil {
		err = reset()
	} else {
		err = l.recorder.Do(ctx, resetRecord(domain, b.limits), reset)
	}
	switch {
	case err == nil:
		return missed, nil
	case !recorded:
		return nil, &Error{Code: Shed, Message: "reset buckets: " + err.Error()}
	}
	return nil, unreached("reset buckets", err)
}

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
