package controlmsg

import (
	"fmt"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/internal/storage/recovery"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// maxCopies bounds the offers and pieces of one note: a node keeps two copies of a partition.
const maxCopies = 2 * ring.Partitions

func toAsk(a *recovery.Ask) *weirv1.AskCopies {
	return &weirv1.AskCopies{Epoch: uint64(a.Epoch), Cold: a.Cold[:], Busy: a.Busy, Loading: a.Loading, Fetch: each(a.Fetch, toPiece)}
}

func toAnswer(a *recovery.Answer) *weirv1.OfferCopies {
	return &weirv1.OfferCopies{Rows: a.Rows[:], Offers: each(a.Offers, toStamp), Pieces: each(a.Pieces, toPiece), Restored: a.Restored}
}

func toPiece(p recovery.Piece) *weirv1.CopyPiece {
	return &weirv1.CopyPiece{Of: toStamp(p.Of), Offset: uint32(p.Offset), Data: p.Data}
}

func toStamp(s recovery.Stamp) *weirv1.CopyStamp {
	return &weirv1.CopyStamp{
		Partition: uint32(s.Partition), OwnerSince: uint64(s.Since), AsOfNanos: s.AsOf, Size: uint32(s.Size),
		ColdSinceNanos: s.Header.ColdSince, Replayed: s.Header.Replayed, GapNanos: s.Header.Gap, Outdated: s.Outdated,
	}
}

func fromAsk(in *weirv1.AskCopies) (a *recovery.Ask, err error) {
	a = &recovery.Ask{Epoch: ring.Epoch(in.GetEpoch()), Busy: in.GetBusy(), Loading: in.GetLoading()}
	if a.Cold, err = fromSet(in.GetCold()); err != nil {
		return nil, err
	}
	a.Fetch, err = fromCopies(in.GetFetch(), fromPiece)
	return a, err
}

func fromAnswer(in *weirv1.OfferCopies) (a *recovery.Answer, err error) {
	a = &recovery.Answer{Restored: in.GetRestored()}
	if a.Rows, err = fromSet(in.GetRows()); err != nil {
		return nil, err
	}
	if a.Offers, err = fromCopies(in.GetOffers(), fromStamp); err != nil {
		return nil, err
	}
	a.Pieces, err = fromCopies(in.GetPieces(), fromPiece)
	return a, err
}

func fromSet(words []uint64) (ring.Set, error) {
	if len(words) != len(ring.Set{}) {
		return ring.Set{}, fmt.Errorf("a set of partitions with %d words, want %d", len(words), len(ring.Set{}))
	}
	return ring.Set(words), nil
}

// fromCopies reads a list of offers or pieces.
func fromCopies[A, B any](list []A, read func(A) (B, error)) (out []B, err error) {
	if len(list) > maxCopies {
		return nil, fmt.Errorf("a note names %d copies, want at most %d", len(list), maxCopies)
	}
	for _, a := range list {
		b, err := read(a)
		if err != nil {
			return nil, err
		}
		out = append(out, b)
	}
	return out, nil
}

func fromPiece(in *weirv1.CopyPiece) (recovery.Piece, error) {
	of, err := fromStamp(in.GetOf())
	if err == nil && in.GetOffset() > uint32(of.Size) {
		err = fmt.Errorf("a piece at byte %d of a copy of %d bytes", in.GetOffset(), of.Size)
	}
	return recovery.Piece{Of: of, Offset: int(in.GetOffset()), Data: in.GetData()}, err
}

func fromStamp(in *weirv1.CopyStamp) (recovery.Stamp, error) {
	p, err := partition(in.GetPartition())
	if err == nil && in.GetSize() > recovery.MaxSize {
		err = fmt.Errorf("a copy of %d bytes, want at most %d", in.GetSize(), recovery.MaxSize)
	}
	return recovery.Stamp{
		Partition: p, Since: ring.Epoch(in.GetOwnerSince()), AsOf: in.GetAsOfNanos(), Size: int(in.GetSize()), Outdated: in.GetOutdated(),
		Header: bucket.Header{ColdSince: in.GetColdSinceNanos(), Replayed: in.GetReplayed(), Gap: in.GetGapNanos()},
	}, err
}
