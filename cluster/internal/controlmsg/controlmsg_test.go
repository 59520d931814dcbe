package controlmsg

import (
	"reflect"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/event"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/cluster/internal/heal"
	"github.com/weir-io/weir/cluster/internal/reach"
	"github.com/weir-io/weir/cluster/internal/replication"
	"github.com/weir-io/weir/cluster/internal/shares"
	"github.com/weir-io/weir/internal/test/errtest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

// notes has one message of each kind.
var notes = []core.Message{
	&core.Renew{Number: 3, Epoch: 9, Leased: true, Slow: []event.Process{{ID: "n2", Boot: 1}}, Lagging: []event.Process{{ID: "n3", Boot: 2}}},
	&core.Renewed{Number: 3, Epoch: 9, HandOver: []replication.RowAt{{Partition: 7, Epoch: 8}}},
	&core.Confirm{Round: 4},
	&core.Confirmed{Round: 4, Term: 2},
	&core.Moves{Moves: []replication.Move{{Partition: 7, From: 8, Owner: event.Process{ID: "n1", Boot: 1}, Replica: event.Process{ID: "n2", Boot: 1}}}},
	&replication.Flush{Session: 5, Number: 1, Frames: []replication.Frame{{
		Partition: 7, Owner: 8, Receiver: 8, Begin: true, Keep: true, Filled: true, Cut: 1, Header: bucket.Header{Time: 10, ColdSince: 5}, Offset: -7, Buckets: 1, Digest: 99, Entries: []byte{1, 2, 3},
	}}},
	&replication.Ack{Session: 5, Number: 1, Gap: true, Refused: []replication.Refusal{{Partition: 7, Owner: 8, Receiver: 8}}, Complete: []uint64{1}},
	&reach.Report{Silent: []string{"n3"}, Replaced: []string{"n4"}, Unleased: true},
	&shares.Borrow{Round: 2, Rows: ring.Set{0: 1 << 7, 15: 1 << 63}},
	&shares.Lent{Round: 2, Rows: ring.Set{0: 1 << 7}},
	delivery(bucket.FixedWindow),
	&heal.Delivered{Results: []heal.Result{{Partition: 7, Number: 3}, {Partition: 8, Number: 4, Owner: "n3"}}},
}

func TestNotesAreReadAsWritten(t *testing.T) {
	for _, m := range notes {
		got, err := Decode(Encode(m))
		if err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("got %+v, %v, want %+v", got, err, m)
		}
	}
	for _, p := range []uint32{ring.Partitions, 1 << 31} {
		if m, err := Decode(&weirv1.Note{Kind: &weirv1.Note_Flush{Flush: &weirv1.Flush{Parts: []*weirv1.RowPart{{Partition: p}}}}}); !errtest.Contains(err, "of 1024") {
			t.Errorf("partition %d: %+v, or the error is wrong: %v", p, m, err)
		}
	}
	if m, err := Decode(&weirv1.Note{}); !errtest.Contains(err, "unknown kind") {
		t.Errorf("an empty note: %+v, or the error is wrong: %v", m, err)
	}
}
