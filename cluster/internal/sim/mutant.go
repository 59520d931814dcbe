package sim

import (
	"slices"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/route"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/cluster/internal/wire"
	"github.com/weir-io/weir/ring"
)

// A mutant is a rule of the protocol that a run breaks. A simulator that does not notice proves
// nothing about the rule.
type mutant string

// The mutants. Each is made where the machines meet the world, not in them.
const (
	leaseReadOnce        mutant = "lease not read again before the answer leaves"
	answerWithoutEpoch   mutant = "lease answer without the epoch of the leader's table"
	noQuorum             mutant = "leader answers renewals without the word of the voters"
	noWait               mutant = "rows moved by force before the lease has ended"
	planOfAnOldTerm      mutant = "a plan committed in a later term of its leader"
	noCompareAndSet      mutant = "rows changed whatever they are by now"
	newBootIsTheOld      mutant = "a new process taken for the old one"
	noCut                mutant = "rows handed over while their owner goes on"
	lostUpdate           mutant = "a change lost on the way to the replica"
	idleKeysNotFilled    mutant = "only changes sent to a new replica"
	staleAck             mutant = "an acknowledgement of an earlier stay counted"
	noMemoryOfAnswers    mutant = "a frame that is sent again decided again"
	resetOnEviction      mutant = "a bucket in use evicted for a new key"
	rightLentTwice       mutant = "a right lent while another process holds it"
	minMerge             mutant = "sides healed to the fewer tokens"
	lastWriterMerge      mutant = "sides healed to the count that comes last"
	chunkCountedTwice    mutant = "a chunk that is sent again counted again"
	overlayForgotten     mutant = "the overlay forgotten when a partition changes hands"
	cancelNotRemembered  mutant = "a cancel forgotten that comes before its take"
	askedIsOwner         mutant = "a receiver acts as the owner because it was asked"
	clocksNotCompared    mutant = "pings do not compare clocks"
	rowTimeNotKept       mutant = "a partition takes the time of its new owner"
	slowNotReported      mutant = "peers that miss checks are not reported to the leader"
	sideNotReported      mutant = "members do not tell each other who is silent"
	tenureNotCompared    mutant = "a new lease taken for the one that a decision began with"
	stopNotAnnounced     mutant = "a process that stops accepts hand-overs"
	noRecall             mutant = "copies of partitions that started cold are not handed in"
	roundTripNotMeasured mutant = "waits do not follow the round trip"
	heardUntilSilent     mutant = "an owner counts as heard until it is declared silent"
	firstCopyIsCurrent   mutant = "the first copy ends the cold state"
	baseForgotten        mutant = "a newer copy merged without the older one"
	noResignation        mutant = "a leader that gives no leases keeps the lead"
	leaseNotTold         mutant = "pings do not say who holds a lease"
	refundNotSeen        mutant = "a denial repeated after a refund"
	estimatesNotReported mutant = "estimated hits not reported"
	denialsForgotten     mutant = "long denials forgotten in a cut"
)

// mutants lists every mutant.
var mutants = []mutant{
	leaseReadOnce, answerWithoutEpoch, noQuorum, noWait, noCompareAndSet, newBootIsTheOld, noCut, lostUpdate, idleKeysNotFilled, staleAck,
	noMemoryOfAnswers, resetOnEviction, rightLentTwice, minMerge, lastWriterMerge, chunkCountedTwice, overlayForgotten, cancelNotRemembered, askedIsOwner,
	clocksNotCompared, rowTimeNotKept, slowNotReported, planOfAnOldTerm, sideNotReported, tenureNotCompared, stopNotAnnounced,
	noRecall, roundTripNotMeasured, heardUntilSilent, firstCopyIsCurrent, baseForgotten, noResignation, leaseNotTold,
	refundNotSeen, estimatesNotReported, denialsForgotten,
}

// message breaks what a node sends, and reports whether it is sent.
func (m mutant) message(n *node, s core.Send) bool {
	forge := func(answer core.Message) {
		n.after(0, func() { n.step(core.Received{From: n.w.find(s.To.ID).self, Message: answer}) })
	}
	switch message := s.Message.(type) {
	case *core.Renewed:
		if m == answerWithoutEpoch {
			message.Epoch = 0
		}
	case *core.Confirm:
		if m == noQuorum {
			forge(&core.Confirmed{Round: message.Round, Term: n.term})
		}
	case *replication.Flush:
		// Each process numbers its hand-overs from 1. The flush is a little late, and an acknowledgement of
		// the same hand-over number that an earlier process got is replayed as if it were of this session.
		for _, old := range n.w.oldAcks[[2]string{s.To.ID, n.self.ID}] {
			if slices.ContainsFunc(message.Frames, func(f replication.Frame) bool { return slices.Contains(old.Complete, f.Cut) }) {
				old.Session, old.Number = message.Session, message.Number
				forge(&old)
				l := link{n.self.ID, s.To.ID, notes}
				n.w.last[l] = max(n.w.last[l], n.w.now+int64(40*time.Millisecond))
				break
			}
		}
	case *replication.Ack:
		if pair := [2]string{n.self.ID, s.To.ID}; m == staleAck && len(message.Complete) > 0 {
			n.w.oldAcks[pair] = append(n.w.oldAcks[pair], *message)
		}
	case *reach.Report:
		return m != sideNotReported
	case *shares.Borrow:
		if m == rightLentTwice { // only rights that are lent already
			lender, lent := n.w.find(s.To.ID), &shares.Lent{Round: message.Round}
			for p := range ring.Partitions {
				if lender.published.Rights.Of(lender.clock(), bucket.Hash{Lo: uint64(p)}, roomyLimit) == 0 && lender.since() > 2*time.Second {
					lent.Rows.Add(p)
				}
			}
			forge(lent)
		}
	}
	return true
}

// frame breaks the moment by which a node decides a frame.
func (m mutant) frame(n *node, f *wire.Frame, moment *route.Moment) {
	if m != askedIsOwner || moment.View.Owns(f.Charges) {
		return
	}
	view, table := *moment.View, *moment.View.Table
	for i := range f.Charges {
		if p := f.Charges[i].Hash.Partition(); table.Rows[p].Owner != view.Self {
			table.Rows[p].Owner = view.Self
			n.store.Store.SetState(p, bucket.Serving)
			n.after(0, func() { n.store.Store.SetState(p, bucket.Shadow) })
		}
	}
	view.Table, moment.View = &table, &view
}

// merge breaks how a partition takes a copy.
func (m mutant) merge(merge *bucket.Merge) {
	if m == firstCopyIsCurrent {
		merge.Provisional = 0
	}
	if m == baseForgotten {
		merge.Base = nil
	}
}

// evict breaks a key in whose partition a new key has found no room.
func (m mutant) evict(w *world, k *key) {
	if n := w.ledger[k.charge.Hash.Partition()].owner; m == resetOnEviction {
		n.store.Reset(n.clock().Now, &k.charge)
	}
}
