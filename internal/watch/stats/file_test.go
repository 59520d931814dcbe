package stats

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/security/keyring"
	"github.com/weir-io/weir/internal/security/seal"
	"github.com/weir-io/weir/policystore/datadir"
)

// life runs a process that makes one check after so long, and returns it once it has stopped.
func life(t *testing.T, dir string, keys *seal.Keys, after time.Duration) *world {
	t.Helper()
	w := newWorld(t, options{dir: dir, keys: keys}, shop, blog)
	w.wait(after)
	w.check(1, request("blog", "7"))
	w.begin()
	must(t, w.Close())
	return w
}

// begin starts the work on the file.
func (w *world) begin() {
	ended, end := context.WithCancel(w.t.Context())
	end()
	w.Run(ended)
}

func read(t *testing.T, dir string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(dir, "stats"))
	must(t, err)
	return b
}

func TestHistoryOutlastsAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, copied := t.TempDir(), t.TempDir()
		w := newWorld(t, options{dir: dir}, shop)
		w.begin()
		w.check(6, request("shop", "7"))
		time.Sleep(saveInterval + time.Second)
		synctest.Wait()
		must(t, os.WriteFile(filepath.Join(copied, "stats"), read(t, dir), 0o600))
		must(t, w.Close())

		w = life(t, copied, nil, time.Hour)
		equal(t, "hours", w.usage(t.Context(), "hour", ""), "[2027-01-04T10:00:00Z 6/1 2027-01-04T11:00:00Z 1/0]")
		equal(t, "policies", w.usage(t.Context(), "policy", "24h"), "[shop/live 6/1 shop/trial 6/0 blog/wide 1/0]")
		equal(t, "checks in a third life", life(t, copied, nil, 48*time.Hour).checks("7d"), 8)
		equal(t, "checks after a week", life(t, copied, nil, 8*24*time.Hour).checks("7d"), 2)
	})
}

func TestDamagedFile(t *testing.T) { synctest.Test(t, testDamagedFile) }

func testDamagedFile(t *testing.T) {
	dir := t.TempDir()
	life(t, dir, nil, 0)
	whole := read(t, dir)
	for i := range whole {
		changed := bytes.Clone(whole)
		changed[i] ^= 0x40
		for _, b := range [][]byte{changed, whole[:i]} {
			if _, err := readSaved(b); !errors.Is(err, errDamaged) {
				t.Errorf("damage at byte %d was not noticed, or the error is wrong: %v", i, err)
			}
		}
	}
	must(t, os.WriteFile(filepath.Join(dir, "stats"), whole[:len(whole)-1], 0o600))
	w := life(t, dir, nil, 0)
	equal(t, "checks", w.checks("7d"), 1)
	equal(t, "a warning", strings.Contains(w.log.String(), "it is damaged"), true)
	equal(t, "checks in the next life", life(t, dir, nil, 0).checks("7d"), 2)
}

func TestNewerFileIsLeft(t *testing.T) { synctest.Test(t, testNewerFileIsLeft) }

func testNewerFileIsLeft(t *testing.T) {
	dir, newer := t.TempDir(), "weir stats 2\nanything"
	must(t, os.WriteFile(filepath.Join(dir, "stats"), []byte(newer), 0o600))
	w := life(t, dir, nil, 0)
	equal(t, "the file", string(read(t, dir)), newer)
	equal(t, "a warning", strings.Contains(w.log.String(), "a newer release"), true)
}

func TestDataKeyIsTurnedOnAndChanged(t *testing.T) {
	synctest.Test(t, testDataKeyIsTurnedOnAndChanged)
}

func testDataKeyIsTurnedOnAndChanged(t *testing.T) {
	dir, first, second := t.TempDir(), keyring.New(), keyring.New()
	life(t, dir, nil, 0)
	for _, keys := range []*seal.Keys{seal.New("keys", first), seal.New("keys", second, first)} {
		d, err := datadir.OpenSealed(dir, "a", keys)
		must(t, err)
		must(t, d.BeginSealing())
		must(t, d.FinishSealing())
		must(t, d.Close())
		id, err := seal.KeyOf(read(t, dir))
		must(t, err)
		equal(t, "the key of the file", id, keys.First())
	}
	equal(t, "checks with the last key alone", life(t, dir, seal.New("keys", second), 0).checks("7d"), 2)
	sealed := read(t, dir)
	equal(t, "a name in the clear", bytes.Contains(sealed, []byte("blog")), false)
	life(t, dir, nil, 0)
	equal(t, "the file is left without its key", bytes.Equal(read(t, dir), sealed), true)
}

func TestFailedWriteIsReportedAndKeepsTheFile(t *testing.T) {
	synctest.Test(t, testFailedWriteIsReportedAndKeepsTheFile)
}

func testFailedWriteIsReportedAndKeepsTheFile(t *testing.T) {
	dir := t.TempDir()
	life(t, dir, nil, 0)
	before := read(t, dir)
	must(t, os.Mkdir(filepath.Join(dir, "stats.tmp"), 0o700))
	w := newWorld(t, options{dir: dir}, blog)
	w.begin()
	w.check(1, request("blog", "7"))
	equal(t, "Close fails", w.Close() != nil, true)
	equal(t, "the file is kept", bytes.Equal(read(t, dir), before), true)
}
