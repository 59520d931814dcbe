package statefile

import (
	"bytes"
	"log/slog"
	"os"
	"testing"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/internal/test/slow"
)

func loaded(f *File) (text string) {
	f.Load(func(content []byte) error {
		text = string(content)
		return nil
	})
	return text
}

func TestStateOutlastsNewKeys(t *testing.T) {
	d := Dir{Path: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	d.File("a", 1).Save([]byte("a secret"))
	first, second := keyring.New(), keyring.New()
	for i, keys := range [][]keyring.Key{{first}, {second, first}, {second}} {
		d.Keys = seal.New("keys", keys...)
		err := d.Reseal()
		stored, _ := os.ReadFile(d.File("a", 1).path())
		if got := loaded(d.File("a", 1)); err != nil || got != "a secret" || bytes.Contains(stored, []byte(got)) {
			t.Errorf("step %d: loaded %q from %q, %v; want the text from an encrypted file", i, got, stored, err)
		}
	}
}

func TestOnlyADamagedFileIsReplaced(t *testing.T) {
	plain := Dir{Path: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	sealed := plain
	sealed.Keys = seal.New("keys", keyring.New())
	sealed.File("sealed", 1).Save([]byte("text"))
	plain.File("newer", 2).Save([]byte("text"))
	plain.File("damaged", 1).Save([]byte("text"))
	if err := os.Truncate(plain.File("damaged", 1).path(), 85); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"sealed": "text", "newer": "text", "damaged": "other"} {
		f := plain.File(name, 1)
		if got := loaded(f); got != "" {
			t.Errorf("%s: loaded %q, want nothing", name, got)
		}
		f.Save([]byte("other"))
		if got := loaded(sealed.File(name, 2)); got != want {
			t.Errorf("%s: the file has %q, want %q", name, got, want)
		}
	}
}

// A node with the default memory may have the hits of 2.6 million buckets when it stops in a fault.
func TestTheHitsOfALargeFaultAreSaved(t *testing.T) {
	slow.Only(t)
	d, content := Dir{Path: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, bytes.Repeat([]byte{7}, 40*2_600_000)
	if saved := d.File("a", 1).Save(content); !saved || loaded(d.File("a", 1)) != string(content) {
		t.Errorf("%d bytes do not come back; saved: %v", len(content), saved)
	}
}
