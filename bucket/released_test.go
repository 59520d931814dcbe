package bucket

import (
	"os"
	"testing"
	"time"
)

// testdata/v0.7.0 has two exports of a partition by that release. In "reserved", a key has used 40 hits and reserved 50.
// "owed" is the cold partition that settled the reservation for 20 two hours later, and so owes the key 30 hits.
func TestOwedHitsOfAReleaseAreGivenBack(t *testing.T) {
	open := func(name string) *testBooks {
		exported, err := os.ReadFile("testdata/v0.7.0/" + name)
		if err != nil {
			t.Fatal(err)
		}
		b := newBooks(t)
		b.SetState(0, Shadow)
		if err := b.Import(0, exported); err != nil {
			t.Fatal(err)
		}
		b.SetState(0, Serving)
		return b
	}
	reserved, b := open("reserved"), open("owed")
	coldSince := b.now + int64(time.Minute)
	b.now += int64(3 * time.Hour)
	b.SetHeader(0, Header{Time: b.now, ColdSince: coldSince})
	b.mergeCopy(Merge{From: reserved.Store})
	b.wantCounted("the merge", 60, 0)
}
