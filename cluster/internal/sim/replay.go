package sim

import "github.com/weir-io/weir/bucket"

// A loss is what the latest cold start of its partition did to the account of a key. A replay takes it back.
type loss struct {
	left     int // the count before
	lost     int
	supposed int
	cold     bool // there was one, although it may have changed no count
	stale    bool // the new owner was a replica out of sync and had the key: a copy adds what it missed
	kept     int  // hits beyond the supposition, if the new owner was a replica that had missed a replay
}

// supposedBy returns how many hits a node supposes of an unknown key with the same rule and partition.
func (k *key) supposedBy(n *node) int {
	unknown := key{charge: k.charge}
	unknown.charge.Hash.Hi++
	return unknown.countAt(n)
}

// heldBy reports whether a node's store has hits of the key. A rule that supposes nothing shows that.
func (k *key) heldBy(n *node) bool {
	plain, rule := key{charge: k.charge}, k.charge.Rule
	plain.charge.Rule = &bucket.Rule{Limit: rule.Limit, Version: rule.Version, ColdStart: bucket.ColdFresh}
	return plain.countAt(n) > 0
}

// Merge merges a copy for package recovery, and enters it in the ledger.
func (s *store) Merge(now int64, p int, m bucket.Merge) (buckets int, err error) {
	n, row, from := s.node, &s.node.w.ledger[p], m.From
	s.broken().merge(&m)
	if row.owner != n || row.gone {
		return s.Store.Merge(now, p, m)
	}
	before := make([]int, len(row.keys))
	for i, k := range row.keys {
		before[i] = k.countAt(n)
	}
	buckets, err = s.Store.Merge(now, p, m)
	row.header = s.Header(0, p)
	for i, k := range row.keys {
		if err != nil { // full memory has taken a part of the copy
			change := k.countAt(n) - before[i]
			k.lost, k.supposed = k.lost+max(-change, 0), k.supposed+max(change, 0)
			continue
		}
		if replaced := k.countAt(n) < before[i]; replaced && k.loss.kept > 0 {
			// The replica had missed a replay, so it held a supposition and some later hits. The copy replaces only the former.
			k.loss.stale = false
		}
		if k.loss.stale || k.loss == (loss{}) && m.Base != nil {
			k.mend(k.countAt(n) - before[i])
		} else {
			k.replay(k.countIn(from, now), from.Header(0, p).ColdSince != 0)
		}
		if err := n.w.checkCount(k); err != nil {
			n.w.fail("after a replay: %w", err)
		}
	}
	if err == nil {
		n.w.reach(countsCameBack)
		n.w.note("%v replays partition %d", n.self, p)
	}
	return buckets, err
}

// mend notes that a newer copy has given lost hits back to a key that its owner knew. It does not raise what the
// owner may count, so a hit that comes back twice fails the run.
func (k *key) mend(hits int) {
	allowed := k.ceiling()
	k.lost -= min(max(hits, 0), k.lost)
	k.overdrawn += max(min(len(k.exact)+k.open, allowed)-k.ceiling(), 0)
}

// replay notes that a copy's count has replaced what was supposed of the key. Only what the copy lacks stays
// lost. supposes says that the copy has suppositions of an earlier loss.
func (k *key) replay(copied int, supposes bool) {
	was, allowed := k.loss, k.ceiling()
	k.loss = loss{}
	k.lost += max(was.left-was.kept-copied, 0) - was.lost
	k.overdrawn += max(min(len(k.exact)+k.open, allowed)-k.ceiling(), 0)
	if copied > 0 { // the keys of the load distrust copies: one that a copy lacks stays as it was supposed
		if k.supposed -= was.supposed; was.cold {
			k.colds--
		}
	}
	if more := max(copied-was.left, 0); supposes {
		k.supposed += more
	} else {
		k.unsure += more // refunds that the copy missed
	}
}

// startedCold reports whether a partition's header shows a loss that an earlier header did not. A replica that
// has missed a replay has lost the counts again.
func startedCold(earlier, h bucket.Header) bool {
	return h.ColdSince != 0 && (h.ColdSince != earlier.ColdSince || earlier.Replayed && !h.Replayed)
}
