package bucket

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weir-io/weir/bucket/limit"
)

// Every kind of record has the bytes and the digest that release v0.4.0 gives it. That release printed the wanted line.
func TestRecordsKeepTheirBytes(t *testing.T) {
	here, there := newBooks(t), newBooks(t)
	window := here.rule
	tokens := window.With(Limit{Algorithm: TokenBucket, Count: 1, Period: time.Minute, Burst: 50})
	window.Global, tokens.Global, tokens.Hash = true, true, Hash{Hi: 1 << 40}
	global := map[Hash]*Rule{window.Hash: window, tokens.Hash: tokens}
	here.SetRegions([]RegionID{2}, global)
	there.SetRegions([]RegionID{1}, global)
	for _, b := range []*testBooks{here, there} {
		for _, b.rule = range []*Rule{tokens, window} {
			b.do(Ask, 45, nil)
			b.do(Ask, 60, nil)
		}
	}
	var w UpdateWriter
	update := Update{Series: 1}
	there.SendToRegion(there.now, 0, 1, true)
	there.ReadUpdate(there.now, 1, &w, &update)
	if _, err := here.TakeUpdates(here.now, 2, w.Limits, []Update{update}); err != nil {
		t.Fatal(err)
	}
	here.do(Report, 3, &Extra{Once: 7, Reservation: 1, Issued: here.now, Name: "a name that needs more than one record"})
	day := DayOf(time.Unix(0, here.now).UTC())
	if _, err := here.Heal(here.now, "b", here.now, &Chunk{Number: 4, Tallies: []Tally{{
		Hash: Hash{Hi: 7}, Rule: window, Tally: limit.Tally{Cells: []limit.Cell{{At: here.now, Val: 2}}},
		Deferred: &Deferred{Day: day, Used: 2, Denied: 1, LostSince: here.now},
	}}}); err != nil {
		t.Fatal(err)
	}

	buckets, sum := here.Digest(0, here.now)
	got := fmt.Sprintf("%d slots, digest %x, bytes %x, update %x", buckets, sum,
		sha256.Sum224(slices.Concat(here.Export(here.now, 0)...)), sha256.Sum224(update.States))
	const want = "22 slots, digest 905c4279bd3ff16c, " +
		"bytes cc094c9f816d1c0358c8a058a5138269b5560758392b9346dd920288, " +
		"update 13fa277752cc57b6a0b207aeff399680649b0af80045a7564a8a9df1"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
