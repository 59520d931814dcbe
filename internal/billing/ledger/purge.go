package ledger

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/base/fanout"
	"github.com/weir-io/weir/internal/policy/records"
	"github.com/weir-io/weir/internal/watch"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

var purgeTopic = fanout.NewTopic[*weirv1.PurgeLedgerRequest, *weirv1.PurgeLedgerResponse]("ledger.purge")

// Purge deletes all rows of the keys that a request selects, at all members.
func (l *Ledger) Purge(ctx context.Context, in *weirv1.PurgeLedgerRequest) (*weirv1.PurgeLedgerResponse, error) {
	if in.GetPolicy() == "" && in.GetKey() == "" && in.UsedAtMost == nil && !in.GetWithoutRecord() {
		return nil, watch.Invalid("policy", "nothing narrows the rows: name a policy or a key, or give used_at_most or without_record")
	}
	rows := &weirv1.GetLedgerRequest{Domain: in.GetDomain(), Policy: in.GetPolicy(), Key: in.GetKey()}
	if _, err := l.parse(rows); err != nil {
		return nil, err
	}
	if _, err := l.nameCustomer(ctx, rows); err != nil {
		return nil, err
	}
	answers, err := purgeTopic.Gather(ctx, l.asker, &weirv1.PurgeLedgerRequest{
		Domain: in.GetDomain(), Policy: in.GetPolicy(), Key: rows.GetKey(), UsedAtMost: in.UsedAtMost,
		WithoutRecord: in.GetWithoutRecord(), DryRun: in.GetDryRun(),
	})
	if err != nil {
		return nil, err
	}
	out := new(weirv1.PurgeLedgerResponse)
	for _, part := range answers.Of {
		out.Keys, out.Used = out.GetKeys()+part.GetKeys(), out.GetUsed()+part.GetUsed()
	}
	for _, failed := range []map[string]error{answers.Silent, answers.Unsupported, answers.Unreadable} {
		out.Missing = slices.AppendSeq(out.Missing, maps.Keys(failed))
	}
	slices.Sort(out.Missing)
	return out, nil
}

// purgeOwn deletes the rows in this node's partitions.
func (l *Ledger) purgeOwn(ctx context.Context, in *weirv1.PurgeLedgerRequest) (*weirv1.PurgeLedgerResponse, error) {
	q, err := l.parse(&weirv1.GetLedgerRequest{Domain: in.GetDomain(), Policy: in.GetPolicy(), Key: in.GetKey()})
	if err != nil {
		return nil, err
	}
	q.customer.findLabelled(false)
	out := new(weirv1.PurgeLedgerResponse)
	// The bounds apply to all that is deleted of a key, also under other names and units than those that were asked for.
	all := *q
	all.policy, all.customer, all.Match = "", nil, func(string) bool { return true }
	unlabelled := slices.ContainsFunc(slices.Collect(q.clients.All), (*records.Client).Unlabelled)
	mayHaveRecord := func(row *weirv1.LedgerRow) bool {
		return unlabelled || len(row.GetKey()) == 0 || q.clients.Known(row.GetClientId()) != nil
	}
	selects := func(entries []bucket.LedgerEntry) bool {
		if len(q.rowsOf(entries, nil)) == 0 {
			return false
		}
		rows, used := all.rowsOf(entries, nil), int64(0)
		for _, row := range rows {
			used += row.GetUsed()
		}
		usedMore := in.UsedAtMost != nil && used > in.GetUsedAtMost()
		if usedMore || in.GetWithoutRecord() && slices.ContainsFunc(rows, mayHaveRecord) {
			return false
		}
		out.Keys, out.Used = out.GetKeys()+1, out.GetUsed()+used
		return !in.GetDryRun()
	}
	for p := range bucket.Partitions {
		serves := l.cfg.Buckets.PurgeLedger(l.cfg.Clock.Now(), p, all.LedgerQuery, selects)
		if !serves && l.cfg.Owner(p) == l.cfg.NodeID {
			return nil, fmt.Errorf("partition %d is moving", p)
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return out, nil
}
