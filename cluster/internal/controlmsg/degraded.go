package controlmsg

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/internal/billing/losscause"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

func fromLoan(l *weirv1.Loan) (shares.Round, ring.Set, error) {
	if len(l.GetRows()) != len(ring.Set{}) {
		return 0, ring.Set{}, fmt.Errorf("a loan with %d words of partitions, want %d", len(l.GetRows()), len(ring.Set{}))
	}
	return shares.Round(l.GetRound()), ring.Set(l.GetRows()), nil
}

func toDelivery(d *heal.Delivery) *weirv1.Delivery {
	out, places := &weirv1.Delivery{SentNanos: d.Sent}, map[*bucket.Rule]uint32{}
	for _, c := range d.Chunks {
		addChunk(out, places, c)
	}
	return out
}

// MarshalDelivery returns the bytes of a delivery's note. It converts one chunk at a time, since a message of millions of
// tallies would take five times the memory of its bytes. Protobuf reads messages that follow each other as one.
func MarshalDelivery(d *heal.Delivery) (b []byte, err error) {
	places := map[*bucket.Rule]uint32{}
	for _, c := range d.Chunks {
		part := &weirv1.Delivery{SentNanos: d.Sent}
		addChunk(part, places, c)
		if b, err = (proto.MarshalOptions{}).MarshalAppend(b, &weirv1.Note{Kind: &weirv1.Note_Delivery{Delivery: part}}); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// addChunk appends a chunk to a message, and those of its rules that have no place yet.
func addChunk(out *weirv1.Delivery, places map[*bucket.Rule]uint32, c *bucket.Chunk) {
	chunk := &weirv1.HealChunk{Partition: uint32(c.Partition), Number: c.Number, Sender: c.Sender}
	for _, t := range c.Tallies {
		if _, listed := places[t.Rule]; !listed {
			places[t.Rule] = uint32(len(places))
			out.Limits = append(out.Limits, bucket.AppendRule(nil, t.Rule))
		}
		tally := &weirv1.Tally{HashHi: t.Hash.Hi, HashLo: t.Hash.Lo, Limit: places[t.Rule], Generation: uint32(t.Base), Debt: t.Debt}
		if d := t.Deferred; d != nil {
			tally.Deferred = &weirv1.Deferred{
				Day: uint32(d.Day), Used: d.Used, Denied: d.Denied, Once: d.Once, Name: []byte(d.Name), Intent: uint32(d.Intent),
				LostSinceNanos: d.LostSince, Reservation: d.Reservation, IssuedNanos: d.Issued, Deferred: d.Deferred,
				LostUntilNanos: d.LostUntil, LostCause: uint32(d.LostCause), AgeNanos: int64(d.Age),
				Quiet: d.Quiet,
			}
		}
		for _, cell := range t.Cells {
			tally.AgesNanos, tally.Values = append(tally.AgesNanos, out.GetSentNanos()-cell.At), append(tally.Values, cell.Val)
		}
		chunk.Tallies = append(chunk.Tallies, tally)
	}
	out.Chunks = append(out.Chunks, chunk)
}

// fromDelivery reads a delivery. The store checks the times and hits of its tallies.
func fromDelivery(in *weirv1.Delivery) (*heal.Delivery, error) {
	var rules []*bucket.Rule
	for _, b := range in.GetLimits() {
		rule, err := bucket.ReadRule(b)
		if err != nil {
			return nil, fmt.Errorf("delivery of chunks: %w", err)
		}
		rules = append(rules, rule)
	}
	d := &heal.Delivery{Sent: in.GetSentNanos()}
	for _, c := range in.GetChunks() {
		p, err := partition(c.GetPartition())
		if err != nil {
			return nil, err
		}
		if len(c.GetTallies()) > overlay.MaxTallies {
			return nil, fmt.Errorf("a chunk of %d tallies, want at most %d", len(c.GetTallies()), overlay.MaxTallies)
		}
		chunk := &bucket.Chunk{Partition: p, Number: c.GetNumber(), Sender: c.GetSender()}
		for _, t := range c.GetTallies() {
			ages, values := t.GetAgesNanos(), t.GetValues()
			if t.GetLimit() >= uint32(len(rules)) || len(ages) != len(values) {
				return nil, fmt.Errorf("a tally of limit %d of %d, with %d ages and %d values", t.GetLimit(), len(rules), len(ages), len(values))
			}
			tally := bucket.Tally{
				Hash: bucket.Hash{Hi: t.GetHashHi(), Lo: t.GetHashLo()}, Rule: rules[t.GetLimit()], Base: bucket.Generation(t.GetGeneration()),
				Tally: limit.Tally{Debt: t.GetDebt()},
			}
			if d := t.GetDeferred(); d != nil {
				tally.Deferred = &bucket.Deferred{
					Day: int32(min(d.GetDay(), bucket.MaxDay)), Used: d.GetUsed(), Denied: d.GetDenied(), LostSince: d.GetLostSinceNanos(),
					LostUntil: max(d.GetLostUntilNanos(), 0), LostCause: losscause.Cause(d.GetLostCause()),
					Intent: bucket.Intent(d.GetIntent()),
					Extra: bucket.Extra{
						Once:        d.GetOnce(),
						Name:        string(d.GetName()),
						Reservation: d.GetReservation(),
						Issued:      max(d.GetIssuedNanos(), 0),
						Deferred:    d.GetDeferred(),
						Age:         time.Duration(max(d.GetAgeNanos(), 0)),
						Quiet:       d.GetQuiet(),
					},
				}
			}
			for i, age := range ages {
				tally.Cells = append(tally.Cells, limit.Cell{At: d.Sent - age, Val: values[i]})
			}
			chunk.Tallies = append(chunk.Tallies, tally)
		}
		d.Chunks = append(d.Chunks, chunk)
	}
	return d, nil
}

func toDelivered(d *heal.Delivered) *weirv1.Delivered {
	out := &weirv1.Delivered{}
	for _, r := range d.Results {
		out.Results = append(out.Results, &weirv1.HealResult{Partition: uint32(r.Partition), Number: r.Number, Owner: r.Owner})
	}
	return out
}

func fromDelivered(in *weirv1.Delivered) (*heal.Delivered, error) {
	d := &heal.Delivered{}
	for _, r := range in.GetResults() {
		p, err := partition(r.GetPartition())
		if err != nil {
			return nil, err
		}
		d.Results = append(d.Results, heal.Result{Partition: p, Number: r.GetNumber(), Owner: r.GetOwner()})
	}
	return d, nil
}
