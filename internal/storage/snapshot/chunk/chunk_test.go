package chunk

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/weir-io/weir/internal/test/errtest"
	_ "github.com/weir-io/weir/internal/test/testenv"
	"github.com/weir-io/weir/ring"
)

func example() *Chunk {
	return &Chunk{Cluster: "1f2e3d4c5b6a7988", Partition: 1023, ID: ID{Since: 1 << 40, Copy: 3, Number: 7}, Whole: true, Time: 1_700_000_000_000_000_000, Lost: 5, Buckets: []byte("buckets")}
}

// Any bytes are refused or read as a chunk, which is the same after it is written and
// read again.
func FuzzRead(f *testing.F) {
	f.Add(Append(nil, example()), false)
	f.Add(Append(nil, &Chunk{}), true)
	f.Add([]byte(magic), true)
	f.Fuzz(func(t *testing.T, b []byte, seal bool) {
		if seal { // random bytes never get past the checksum
			b = binary.BigEndian.AppendUint32(slices.Clone(b), crc32.Checksum(b, castagnoli))
		}
		c, err := Read(b)
		if err != nil {
			if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrVersion) {
				t.Errorf("refused by %v", err)
			}
			return
		}
		if again, err := Read(Append(nil, c)); err != nil || !reflect.DeepEqual(c, again) {
			t.Errorf("%+v is written and read as %+v, %v", c, again, err)
		}
	})
}

// One changed or missing byte anywhere is noticed.
func TestEveryByteCounts(t *testing.T) {
	b := Append(nil, example())
	for i := range b {
		changed := slices.Clone(b)
		changed[i] ^= 0x20
		if _, err := Read(changed); !errtest.Contains(err, "damaged or cut short") {
			t.Errorf("byte %d was changed, or the error is wrong: %v", i, err)
		}
		if _, err := Read(b[:i]); !errtest.Contains(err, "damaged or cut short") {
			t.Errorf("cut at %d, or the error is wrong: %v", i, err)
		}
	}
}

func TestIDsSortAsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		id := rapid.Custom(func(t *rapid.T) ID {
			return ID{ring.Epoch(rapid.Uint64().Draw(t, "since")), rapid.Uint32().Draw(t, "copy"), rapid.Uint32().Draw(t, "number")}
		})
		a, b := id.Draw(t, "a"), id.Draw(t, "b")
		if back, ok := ParseID(a.String()); !ok || back != a {
			t.Errorf("%v is read as %v", a, back)
		}
		if got, want := a.Compare(b), strings.Compare(a.String(), b.String()); got != want {
			t.Errorf("%v and %v compare as %d, want %d", a, b, got, want)
		}
	})
	for _, bad := range []string{"", "x", ".writing-1", "0000000000000001-00000001-0000000G", example().ID.String() + "0"} {
		if id, ok := ParseID(bad); ok {
			t.Errorf("%q is read as %v", bad, id)
		}
	}
}

// Copies are written as digits of their chunks, W being the one that makes a copy whole; a
// dot is a chunk that is missing.
func TestNewest(t *testing.T) {
	for copies, want := range map[string]string{
		"":            "",
		"12":          "", // never finished
		"1W3":         "1.1 1.2 1.3",
		"1W3 12":      "1.1 1.2 1.3 2.1 2.2", // the next one has only begun
		"1W3 1W":      "2.1 2.2",
		".W3 1W":      "2.1 2.2", // the old one is being removed
		"1W3 .2":      "",
		"1W.4":        "",
		".W":          "",
		"1W 1.W":      "",
		"1W 12 W 1.3": "",
	} {
		var chunks []*Chunk
		for c, copied := range strings.Fields(copies) {
			for n, mark := range copied {
				if mark != '.' {
					chunks = append(chunks, &Chunk{ID: ID{1, uint32(c) + 1, uint32(n) + 1}, Whole: mark == 'W'})
				}
			}
		}
		slices.Reverse(chunks)
		got, err := Newest(chunks)
		var names []string
		for _, c := range got {
			names = append(names, string('0'+rune(c.ID.Copy))+"."+string('0'+rune(c.ID.Number)))
		}
		if s := strings.Join(names, " "); s != want || !errtest.ContainsIf(want == "", err, "chunks are missing") {
			t.Errorf("%q: %q, %v; want %q", copies, s, err, want)
		}
	}
}
