package spending

import (
	"slices"
	"testing"

	"github.com/weir-io/weir/internal/test/errtest"
)

func entry(bucket, region uint64, hits int64) Entry {
	return Entry{Bucket: Bucket{Hi: bucket}, Region: region, Hits: hits, Limit: 9, Partition: 3}
}

func TestATableKeepsTheNewestEntries(t *testing.T) {
	older := (*Table)(nil).With([]Entry{entry(2, 0, 20), entry(1, 7, 5), entry(1, 0, 10), entry(1, 8, 1)})
	newer := older.With([]Entry{entry(1, 0, 4), entry(2, 0, 0)})
	if here, elsewhere := newer.Spent(3, Bucket{Hi: 1}); here != 4 || elsewhere != 6 {
		t.Errorf("bucket 1 has spent %d here and %d elsewhere, want 4 and 6", here, elsewhere)
	}
	all := func(uint64) bool { return true }
	if was, is := older.Sum(9, all), newer.Sum(9, all); was != 36 || is != 10 {
		t.Errorf("the older table adds up to %d and the newer to %d, want 36 and 10", was, is)
	}
}

func TestOnlyACompleteOwnerRemovesEntries(t *testing.T) {
	known := (*Table)(nil).With([]Entry{entry(1, 0, 10), entry(2, 0, 20), entry(3, 0, 30)})
	owners := []Entry{entry(1, 0, 10), entry(2, 0, 25), entry(4, 0, 0), entry(5, 0, 50)}
	want := []Entry{entry(3, 0, 0), entry(2, 0, 25), entry(5, 0, 50)}
	if got := known.Changes(3, owners, true); !slices.Equal(got, want) {
		t.Errorf("of a complete owner: got %v, want %v", got, want)
	}
	if got := known.Changes(3, owners, false); !slices.Equal(got, want[1:]) {
		t.Errorf("after a loss: got %v, want %v", got, want[1:])
	}
}

func TestReadRefusesWhatIsCutShortOrOutOfRange(t *testing.T) {
	want := []Entry{entry(1, 1<<63, 1<<50)}
	b := Append(nil, want)
	if got, err := Read(b); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	bad := [][]byte{Append(nil, []Entry{{Partition: Partitions}}), Append(nil, []Entry{{Hits: -1}})}
	for n := 1; n < len(b); n++ {
		bad = append(bad, b[:n])
	}
	for _, b := range bad {
		if got, err := Read(b); !errtest.Contains(err, "is cut short") {
			t.Errorf("Read(%x) = %v, %v, want it refused as invalid", b, got, err)
		}
	}
}
