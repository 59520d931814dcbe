package note

import (
	"reflect"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/core"
	"github.com/weir-io/weir/internal/storage/recall"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

func TestNotesAboutCopies(t *testing.T) {
	stamp := recall.Stamp{Partition: 7, Since: 3, AsOf: sent, Size: 9, Outdated: true, Header: bucket.Header{ColdSince: 5, Replayed: true, Gap: 4}}
	for _, m := range []core.Message{
		&recall.Ask{Epoch: 8, Cold: ring.Set{1 << 7}, Busy: true, Fetch: []recall.Piece{{Of: stamp, Offset: 2}}},
		&recall.Answer{Rows: ring.Set{1 << 7}, Offers: []recall.Stamp{stamp}, Pieces: []recall.Piece{{Of: stamp, Offset: 2, Data: []byte("ab")}}},
	} {
		if got, err := Decode(Encode(m)); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v reads as %+v, %v", m, got, err)
		}
	}
	for name, m := range map[string]*recall.Answer{
		"no such partition": {Offers: []recall.Stamp{{Partition: ring.Partitions}}},
		"too large":         {Offers: []recall.Stamp{{Size: recall.MaxSize + 1}}},
		"too many":          {Offers: make([]recall.Stamp, maxCopies+1)},
		"beyond the end":    {Pieces: []recall.Piece{{Of: stamp, Offset: 10}}},
	} {
		if _, err := Decode(Encode(m)); err == nil {
			t.Errorf("%s: the note is read", name)
		}
	}
	if _, err := Decode(&weirv1.Note{Kind: &weirv1.Note_AskCopies{AskCopies: &weirv1.AskCopies{Cold: []uint64{1}}}}); err == nil {
		t.Error("a set of one word is read")
	}
}
