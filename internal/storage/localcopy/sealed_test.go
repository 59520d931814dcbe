package localcopy

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weir-io/weir/internal/base/format"
	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/security/seal"
)

var dataKeys = seal.New("data.key", keyring.Key{1})

func TestSealedFile(t *testing.T) { synctest.Test(t, testSealedFile) }

func testSealedFile(t *testing.T) {
	path := newPath(t)
	n := newNode(path, "c1", 1)
	n.cfg.Keys = dataKeys
	for range 3 {
		take(n.store, 0, 1)
		n.round(false)
	}
	intact, err := os.ReadFile(path)
	if err != nil || bytes.Contains(intact, []byte(firstLine(format.Counts, "c1"))) {
		t.Fatalf("the file is %q, %v; want it encrypted", intact, err)
	}
	last := len(intact) - 1
	for _, tt := range []struct {
		name     string
		content  []byte
		keys     *seal.Keys
		copies   int
		replaced bool
		log      string
	}{
		{"intact", intact, dataKeys, 1, true, ""},
		{"cut short", intact[:last], dataKeys, 1, true, ""},
		{"changed", append(intact[:last:last], ^intact[last]), dataKeys, 1, true, "is not read to its end"},
		{"without its key", intact, nil, 0, false, dataKeys.First()},
	} {
		if err := os.WriteFile(path, tt.content, 0o600); err != nil {
			t.Fatal(err)
		}
		next := newNode(path, "c1", 0)
		next.cfg.Keys = tt.keys
		replaced := next.load()
		if log := next.log.String(); replaced != tt.replaced || len(next.spares) != tt.copies || !strings.Contains(log, tt.log) || (log == "") != (tt.log == "") {
			t.Errorf("%s: %d copies, may be replaced: %v, log %q; want %d, %v, %q", tt.name, len(next.spares), replaced, log, tt.copies, tt.replaced, tt.log)
		}
	}
}

// BenchmarkWholeFile writes a new file of 100,000 keys, without the wait for the disk.
func BenchmarkWholeFile(b *testing.B) {
	for name, keys := range map[string]*seal.Keys{"plain": nil, "sealed": dataKeys} {
		b.Run(name, func(b *testing.B) {
			n := newNode(b.TempDir()+"/counts", "c1", 1)
			n.cfg.Keys = keys
			for key := range uint64(100_000) {
				take(n.store, key, 1)
			}
			for b.Loop() {
				if err := n.out.write(false); err != nil {
					b.Fatal(err)
				}
				b.SetBytes(n.out.size)
				n.out.abandon()
			}
		})
	}
}
