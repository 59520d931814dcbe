package controlmsg

import (
	"reflect"
	"testing"

	"github.com/weir-io/weir/bucket"
	"github.com/weir-io/weir/cluster/internal/core"
	"github.com/weir-io/weir/internal/storage/recovery"
	"github.com/weir-io/weir/internal/test/errtest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
	"github.com/weir-io/weir/ring"
)

func TestNotesAboutCopies(t *testing.T) {
	stamp := recovery.Stamp{Partition: 7, Since: 3, AsOf: sent, Size: 9, Outdated: true, Header: bucket.Header{ColdSince: 5, Replayed: true, Gap: 4}}
	for _, m := range []core.Message{
		&recovery.Ask{Epoch: 8, Cold: ring.Set{1 << 7}, Busy: true, Fetch: []recovery.Piece{{Of: stamp, Offset: 2}}},
		&recovery.Answer{Rows: ring.Set{1 << 7}, Offers: []recovery.Stamp{stamp}, Pieces: []recovery.Piece{{Of: stamp, Offset: 2, Data: []byte("ab")}}},
	} {
		if got, err := Decode(Encode(m)); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v reads as %+v, %v", m, got, err)
		}
	}
	for want, m := range map[string]*recovery.Answer{
		"partition 1024 of":    {Offers: []recovery.Stamp{{Partition: ring.Partitions}}},
		"bytes, want at most":  {Offers: []recovery.Stamp{{Size: recovery.MaxSize + 1}}},
		"copies, want at most": {Offers: make([]recovery.Stamp, maxCopies+1)},
		"a piece at byte 10":   {Pieces: []recovery.Piece{{Of: stamp, Offset: 10}}},
	} {
		if _, err := Decode(Encode(m)); !errtest.Contains(err, want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	if _, err := Decode(&weirv1.Note{Kind: &weirv1.Note_AskCopies{AskCopies: &weirv1.AskCopies{Cold: []uint64{1}}}}); !errtest.Contains(err, "with 1 words") {
		t.Errorf("a set of one word is read, or the error is wrong: %v", err)
	}
}
