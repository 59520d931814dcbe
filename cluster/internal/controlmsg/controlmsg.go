package controlmsg

import (
	"fmt"
	"time"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/lease"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/internal/storage/recovery"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// Encode writes a message of the machines as the protocol has it.
func Encode(m core.Message) *weirv1.Note {
	switch m := m.(type) {
	case *core.Renew:
		return &weirv1.Note{Kind: &weirv1.Note_Renew{Renew: &weirv1.Renew{
			Number: uint64(m.Number), Epoch: uint64(m.Epoch), Leased: m.Leased, Slow: each(m.Slow, EncodeProcess), Lagging: each(m.Lagging, EncodeProcess),
			CutOff: each(m.CutOff, EncodeProcess),
		}}}
	case *core.Renewed:
		out := &weirv1.Renewed{Number: uint64(m.Number), Epoch: uint64(m.Epoch)}
		for _, r := range m.HandOver {
			out.HandOver = append(out.HandOver, toRowAt(r.Partition, r.Epoch))
		}
		return &weirv1.Note{Kind: &weirv1.Note_Renewed{Renewed: out}}
	case *core.Confirm:
		return &weirv1.Note{Kind: &weirv1.Note_Confirm{Confirm: &weirv1.Confirm{Round: uint64(m.Round)}}}
	case *core.Confirmed:
		return &weirv1.Note{Kind: &weirv1.Note_Confirmed{Confirmed: &weirv1.Confirmed{Round: uint64(m.Round), Term: m.Term}}}
	case *core.Moves:
		out := &weirv1.MoveRows{}
		for _, v := range m.Moves {
			out.Moves = append(out.Moves, &weirv1.MoveRow{Row: toRowAt(v.Partition, v.From), Owner: EncodeProcess(v.Owner), Replica: EncodeProcess(v.Replica)})
		}
		return &weirv1.Note{Kind: &weirv1.Note_Moves{Moves: out}}
	case *replication.Flush:
		return &weirv1.Note{Kind: &weirv1.Note_Flush{Flush: toFlush(m)}}
	case *replication.Ack:
		out := &weirv1.FlushAck{Session: m.Session, Number: m.Number, Gap: m.Gap, Complete: m.Complete}
		for _, r := range m.Refused {
			out.Refused = append(out.Refused, &weirv1.RefusedRow{Partition: uint32(r.Partition), OwnerSince: uint64(r.Owner), ReceiverSince: uint64(r.Receiver)})
		}
		return &weirv1.Note{Kind: &weirv1.Note_Ack{Ack: out}}
	case *reach.Report:
		return &weirv1.Note{Kind: &weirv1.Note_Reach{Reach: &weirv1.Reach{Silent: m.Silent, Replaced: m.Replaced, Unleased: m.Unleased}}}
	case *shares.Borrow:
		return &weirv1.Note{Kind: &weirv1.Note_Borrow{Borrow: &weirv1.Loan{Round: uint64(m.Round), Rows: m.Rows[:]}}}
	case *shares.Lent:
		return &weirv1.Note{Kind: &weirv1.Note_Lent{Lent: &weirv1.Loan{Round: uint64(m.Round), Rows: m.Rows[:]}}}
	case *heal.Delivery:
		return &weirv1.Note{Kind: &weirv1.Note_Delivery{Delivery: toDelivery(m)}}
	case *heal.Delivered:
		return &weirv1.Note{Kind: &weirv1.Note_Delivered{Delivered: toDelivered(m)}}
	case *recovery.Ask:
		return &weirv1.Note{Kind: &weirv1.Note_AskCopies{AskCopies: toAsk(m)}}
	case *recovery.Answer:
		return &weirv1.Note{Kind: &weirv1.Note_OfferCopies{OfferCopies: toAnswer(m)}}
	}
	panic(fmt.Sprintf("controlmsg: no note for a %T", m))
}

// each converts the elements of a list.
func each[A, B any](list []A, convert func(A) B) (out []B) {
	for _, a := range list {
		out = append(out, convert(a))
	}
	return out
}

func toRowAt(partition int, epoch ring.Epoch) *weirv1.RowAt {
	return &weirv1.RowAt{Partition: uint32(partition), Epoch: uint64(epoch)}
}

func toFlush(f *replication.Flush) *weirv1.Flush {
	out := &weirv1.Flush{Session: f.Session, Number: f.Number, Parts: make([]*weirv1.RowPart, len(f.Frames))}
	for i := range f.Frames {
		p := &f.Frames[i]
		out.Parts[i] = &weirv1.RowPart{
			Partition: uint32(p.Partition), OwnerSince: uint64(p.Owner), ReceiverSince: uint64(p.Receiver), Begin: p.Begin, Keep: p.Keep, Filled: p.Filled, Cut: p.Cut,
			TimeNanos: p.Header.Time, ColdSinceNanos: p.Header.ColdSince, Replayed: p.Header.Replayed, GapNanos: p.Header.Gap, Buckets: uint64(p.Buckets), Digest: p.Digest, Entries: p.Entries,
			OffsetNanos: int64(p.Offset),
		}
	}
	return out
}

// Decode reads a note. It refuses what no machine would send.
func Decode(n *weirv1.Note) (core.Message, error) {
	switch k := n.GetKind().(type) {
	case *weirv1.Note_Renew:
		return &core.Renew{
			Number: lease.Number(k.Renew.GetNumber()), Epoch: ring.Epoch(k.Renew.GetEpoch()), Leased: k.Renew.GetLeased(),
			Slow: each(k.Renew.GetSlow(), DecodeProcess), Lagging: each(k.Renew.GetLagging(), DecodeProcess),
			CutOff: each(k.Renew.GetCutOff(), DecodeProcess),
		}, nil
	case *weirv1.Note_Renewed:
		m := &core.Renewed{Number: lease.Number(k.Renewed.GetNumber()), Epoch: ring.Epoch(k.Renewed.GetEpoch())}
		for _, r := range k.Renewed.GetHandOver() {
			p, err := partition(r.GetPartition())
			if err != nil {
				return nil, err
			}
			m.HandOver = append(m.HandOver, replication.RowAt{Partition: p, Epoch: ring.Epoch(r.GetEpoch())})
		}
		return m, nil
	case *weirv1.Note_Confirm:
		return &core.Confirm{Round: lease.Round(k.Confirm.GetRound())}, nil
	case *weirv1.Note_Confirmed:
		return &core.Confirmed{Round: lease.Round(k.Confirmed.GetRound()), Term: k.Confirmed.GetTerm()}, nil
	case *weirv1.Note_Moves:
		m := &core.Moves{}
		for _, v := range k.Moves.GetMoves() {
			p, err := partition(v.GetRow().GetPartition())
			if err != nil {
				return nil, err
			}
			m.Moves = append(m.Moves, replication.Move{Partition: p, From: ring.Epoch(v.GetRow().GetEpoch()), Owner: DecodeProcess(v.GetOwner()), Replica: DecodeProcess(v.GetReplica())})
		}
		return m, nil
	case *weirv1.Note_Flush:
		return fromFlush(k.Flush)
	case *weirv1.Note_Ack:
		m := &replication.Ack{Session: k.Ack.GetSession(), Number: k.Ack.GetNumber(), Gap: k.Ack.GetGap(), Complete: k.Ack.GetComplete()}
		for _, r := range k.Ack.GetRefused() {
			p, err := partition(r.GetPartition())
			if err != nil {
				return nil, err
			}
			m.Refused = append(m.Refused, replication.Refusal{Partition: p, Owner: ring.Epoch(r.GetOwnerSince()), Receiver: ring.Epoch(r.GetReceiverSince())})
		}
		return m, nil
	case *weirv1.Note_Reach:
		return &reach.Report{Silent: k.Reach.GetSilent(), Replaced: k.Reach.GetReplaced(), Unleased: k.Reach.GetUnleased()}, nil
	case *weirv1.Note_Borrow:
		round, set, err := fromLoan(k.Borrow)
		return &shares.Borrow{Round: round, Rows: set}, err
	case *weirv1.Note_Lent:
		round, set, err := fromLoan(k.Lent)
		return &shares.Lent{Round: round, Rows: set}, err
	case *weirv1.Note_Delivery:
		return fromDelivery(k.Delivery)
	case *weirv1.Note_Delivered:
		return fromDelivered(k.Delivered)
	case *weirv1.Note_AskCopies:
		return fromAsk(k.AskCopies)
	case *weirv1.Note_OfferCopies:
		return fromAnswer(k.OfferCopies)
	}
	return nil, fmt.Errorf("a note of unknown kind %T", n.GetKind())
}

func fromFlush(f *weirv1.Flush) (*replication.Flush, error) {
	m := &replication.Flush{Session: f.GetSession(), Number: f.GetNumber(), Frames: make([]replication.Frame, len(f.GetParts()))}
	for i, p := range f.GetParts() {
		at, err := partition(p.GetPartition())
		if err != nil {
			return nil, err
		}
		m.Frames[i] = replication.Frame{
			Partition: at, Owner: ring.Epoch(p.GetOwnerSince()), Receiver: ring.Epoch(p.GetReceiverSince()), Begin: p.GetBegin(), Keep: p.GetKeep(), Filled: p.GetFilled(), Cut: p.GetCut(),
			Header:  bucket.Header{Time: p.GetTimeNanos(), ColdSince: p.GetColdSinceNanos(), Replayed: p.GetReplayed(), Gap: p.GetGapNanos()},
			Buckets: int(p.GetBuckets()), Digest: p.GetDigest(), Entries: p.GetEntries(), Offset: time.Duration(p.GetOffsetNanos()),
		}
	}
	return m, nil
}

// partition returns the number of a partition, or an error if there is none of it.
func partition(n uint32) (int, error) {
	if n >= ring.Partitions {
		return 0, fmt.Errorf("partition %d of %d", n, ring.Partitions)
	}
	return int(n), nil
}

// EncodeProcess writes a process as the protocol has it.
func EncodeProcess(p event.Process) *weirv1.NodeBoot {
	return &weirv1.NodeBoot{NodeId: p.ID, Boot: uint64(p.Boot)}
}

// DecodeProcess reads a process.
func DecodeProcess(n *weirv1.NodeBoot) event.Process {
	return event.Process{ID: n.GetNodeId(), Boot: ring.Boot(n.GetBoot())}
}
