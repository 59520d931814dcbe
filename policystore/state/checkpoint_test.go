package state

import (
	"testing"

	"github.com/weir-io/weir/internal/billing/spending"
	"github.com/weir-io/weir/internal/test/errtest"
	weirv1 "github.com/weir-io/weir/proto/weir/v1"
)

func TestACheckpointTakesNoVersionAndOutlastsASnapshot(t *testing.T) {
	bucket := spending.Bucket{Hi: 1, Lo: 2}
	entries := spending.Append(nil, []spending.Entry{{Bucket: bucket, Partition: 7, Hits: 900}})
	st := New()
	for i, encoded := range [][]byte{entries, entries[:20]} {
		entry, err := encode(&weirv1.Command{Kind: &weirv1.Command_Checkpoint{Checkpoint: &weirv1.Checkpoint{Entries: encoded}}})
		if err != nil {
			t.Fatal(err)
		}
		var res Result
		st, res = st.Apply(Position{Index: uint64(i + 1)}, entry)
		if cut := i == 1; !errtest.ContainsIf(cut, res.Err(), "is cut short") {
			t.Errorf("entry %d: got %v, want a refusal only of the one that is cut short", i+1, res.Err())
		}
	}
	saved, err := st.Encode()
	if err == nil {
		st, err = Decode(saved)
	}
	if err != nil {
		t.Fatal(err)
	}
	if spent, _ := st.Spending.Spent(7, bucket); spent != 900 || st.Version != 0 || len(st.History) != 0 || st.Audit != nil {
		t.Errorf("got %d spent, version %d, history %v and audit %v, want 900 and nothing else", spent, st.Version, st.History, st.Audit)
	}
}
