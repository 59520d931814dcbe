package core

import (
	"slices"

	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/ring"
)

// Recall makes the node keep copies of partitions that are taken from it, and fetch such copies for its cold
// partitions. It must be called before the first step, with the store of [New].
func (n *Node) Recall(store recovery.Store) *recovery.Machine {
	n.recall = recovery.New(n.self, store)
	return n.recall
}

// applyRows gives the rows a table. Counts that it takes from this process are kept for their next owner.
func (n *Node) applyRows(now event.Time, t *ring.Table) {
	if n.recall == nil {
		n.rows.Apply(now, t)
		return
	}
	for h := range n.rows.Abandoned(now, t) {
		n.recall.Abandon(now, recovery.Stamp{Partition: h.Partition, Since: h.Since, AsOf: h.AsOf})
	}
	for h := range n.rows.Behind(now, t) {
		n.recall.TakeOver(now, recovery.Stamp{Partition: h.Partition, Since: h.Since, AsOf: h.AsOf})
	}
	n.rows.Apply(now, t)
	n.ask(n.recall.Apply(now, t))
}

// movable returns the named rows without those whose counts are on their way to this process.
func (n *Node) movable(named []replication.RowAt) []replication.RowAt {
	if n.recall == nil {
		return named
	}
	return slices.DeleteFunc(slices.Clone(named), func(r replication.RowAt) bool { return n.recall.Expects(r.Partition) })
}

func (n *Node) tickRecall(now event.Time, t Tick) {
	if n.recall != nil {
		n.ask(n.recall.Tick(now, t.Alive, t.Observed.Recalls))
	}
}

func (n *Node) ask(sends []recovery.Send) {
	for _, s := range sends {
		n.send(s.To, s.Ask)
	}
}

// receiveRecall takes a message of package recovery. Its sender need not be a member: a node that was removed
// during a cut still has its copies.
func (n *Node) receiveRecall(now event.Time, r Received) {
	if n.recall == nil {
		return
	}
	switch m := r.Message.(type) {
	case *recovery.Ask:
		if answer := n.recall.Asked(now, r.From, m); answer != nil {
			n.send(r.From, answer)
		}
	case *recovery.Answer:
		n.ask(n.recall.Answered(now, r.From, m))
	}
}
