package controlmsg

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/bucket/limit"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/overlay"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/internal/test/errtest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

const sent = int64(1e18)

// delivery returns a chunk with two hits of a limit of 100.
func delivery(a bucket.Algorithm) *heal.Delivery {
	l, at := bucket.Limit{Algorithm: a, Count: 100, Period: time.Hour, Burst: 100, MaxWait: -1}, sent
	if a == bucket.Concurrency {
		l.TTL, at = time.Hour, sent+int64(time.Minute)
	}
	tally := bucket.Tally{Hash: bucket.Hash{Hi: 7, Lo: 7}, Rule: &bucket.Rule{Limit: l, Version: 1}, Base: 1, Tally: limit.Tally{Cells: []limit.Cell{{At: at, Val: 2}}}}
	return &heal.Delivery{Sent: sent, Chunks: []*bucket.Chunk{{Partition: 7, Number: 3, Tallies: []bucket.Tally{tally}}}}
}

func TestMarshalDeliveryWritesOneNote(t *testing.T) {
	d := delivery(bucket.TokenBucket)
	d.Chunks = append(d.Chunks, delivery(bucket.Concurrency).Chunks[0], d.Chunks[0], delivery(bucket.SlidingLog).Chunks[0])
	b, err := MarshalDelivery(d)
	var got weirv1.Note
	if err != nil || proto.Unmarshal(b, &got) != nil || !proto.Equal(&got, Encode(d)) {
		t.Errorf("got %v, %v; want %v", &got, err, Encode(d))
	}
}

// FuzzDelivery gives an owner whatever reads as chunks. A chunk that is refused changes nothing, one
// that comes again changes nothing more, and a replica can follow whatever the owner has made of it.
func FuzzDelivery(f *testing.F) {
	for a := bucket.TokenBucket; a <= bucket.Concurrency; a++ {
		b, err := proto.Marshal(toDelivery(delivery(a)))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		var message weirv1.Delivery
		if proto.Unmarshal(b, &message) != nil {
			return
		}
		d, err := fromDelivery(&message)
		if err != nil {
			return
		}
		owner, replica := bucket.NewStore(bucket.Config{Memory: 16 << 20}), bucket.NewStore(bucket.Config{Memory: 32 << 20})
		for _, c := range d.Chunks {
			_, before := owner.Digest(c.Partition, sent)
			_, err := owner.Heal(sent, "n2#1", d.Sent, c)
			_, once := owner.Digest(c.Partition, sent)
			_, _ = owner.Heal(sent, "n2#1", d.Sent, c)
			if _, twice := owner.Digest(c.Partition, sent); twice != once || err != nil && once != before {
				t.Fatalf("digests %x, then %x and %x, with error %v", before, once, twice, err)
			}
			owner.Capture(c.Partition, 0, true)
			replica.SetState(c.Partition, bucket.Shadow)
			changes, _ := owner.Changes(sent, c.Partition, 0, nil, 1<<30)
			if err := replica.Import(c.Partition, changes); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestNotesOfNonMembersAreIgnored(t *testing.T) {
	store := bucket.NewStore(bucket.Config{Memory: 1 << 20})
	n := core.New(event.Process{ID: "n1", Boot: 1}, event.Defaults(), store, overlay.New(store, 1<<20))
	for i, m := range []core.Message{delivery(bucket.FixedWindow), &shares.Borrow{Round: 1}, &shares.Lent{Round: 1}, &reach.Report{Unleased: true}} {
		effects := n.Step(event.Time{Now: sent}, core.Received{From: event.Process{ID: "stranger", Boot: 1}, Message: m})
		if len(effects) > 0 || n.Ignored() != uint64(i+1) || store.Usage().Buckets > 0 {
			t.Errorf("%T: effects %v, %d ignored, %d buckets", m, effects, n.Ignored(), store.Usage().Buckets)
		}
	}
	if m, err := Decode(&weirv1.Note{Kind: &weirv1.Note_Lent{Lent: &weirv1.Loan{Rows: []uint64{1}}}}); !errtest.Contains(err, "a loan with 1 words") {
		t.Errorf("a loan of one word reads as %+v, or the error is wrong: %v", m, err)
	}
}
