package member

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/collapse"
	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/internal/policy"
	"github.com/weir-io/weir/ring"
)

// The node looks at sweepSlots slots every sweepEvery, and so at all of a full GiB in about a minute.
const (
	sweepEvery = 250 * time.Millisecond
	sweepSlots = 1 << 17
)

// tendMemory frees expired buckets, tells the store who shares its memory, and logs when that is full, until
// ctx ends.
func (m *Member) tendMemory(ctx context.Context) {
	log := slog.New(collapse.New(m.cfg.Log.Handler()))
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	var domain uint64 // that last filled the memory
	var name string   // of that domain; empty if it is not known
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		policies := m.Store.Policies()
		m.Buckets.SetSharing(sharing(m.Cluster.Table(), m.Self.ID, policies.Domains()))
		m.Buckets.Sweep(m.cfg.Clock.Now(), sweepSlots)
		m.tendLedger(ctx, policies.Metered())
		most, short := m.Buckets.Shortage()
		if !short {
			continue
		}
		if most.Domain != domain || name == "" || domain == bucket.SharedDomain {
			domain, name = most.Domain, m.domainName(policies, most.Domain)
		}
		log.Warn("bucket memory is full: new keys of the domain that fills it follow their fail_mode; stop the flood or raise bucket_memory",
			"domain", cmp.Or(name, fmt.Sprintf("unknown (%016x)", domain)), "domain_bytes", most.Bytes, "bucket_memory", m.cfg.BucketMemory,
			condition.Repeats, condition.Alert("MemoryNearlyFull"))
	}
}

// sharing returns who shares the memory of a member's buckets.
func sharing(t *ring.Table, id string, domains int) bucket.Sharing {
	with, self := bucket.Sharing{Domains: domains}, t.Find(id)
	if self < 0 {
		return with
	}
	held := make([]int, len(t.Members))
	for p := range t.Rows {
		r := &t.Rows[p]
		if int(r.Owner) == self {
			with.Owned++
		}
		for _, member := range [...]int16{r.Owner, r.Replica} {
			if member != ring.None {
				held[member]++
			}
		}
	}
	with.Held = slices.Max(held)
	return with
}

// domainName returns the name of the domain whose rules have an id. It is empty for inline limits that only
// other nodes were asked for, and for the rules of nodes that name no domain.
func (m *Member) domainName(policies *policy.Snapshot, id uint64) string {
	if name, ok := policies.DomainByID(id); ok {
		return name
	}
	if id == bucket.AppliedDomain {
		return "the records of settlements"
	}
	return m.cfg.InlineDomain(id)
}
