package storage

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheMarkerExistsOnlyWhileTheNodeIsSafe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := safeMarker{path: filepath.Join(t.TempDir(), "safe"), bootID: []byte("boot")}
		var safe atomic.Bool
		var copyLag atomic.Int64
		m.start(safe.Load, func() time.Duration { return time.Duration(copyLag.Load()) })
		defer m.finish(t.Context())
		expect := func(when string, want bool) {
			t.Helper()
			if content, _ := os.ReadFile(m.path); (string(content) == "boot") != want {
				t.Fatalf("%s: the file has %q, want a marker: %t", when, content, want)
			}
		}
		time.Sleep(time.Minute)
		expect("while unsafe", false)
		safe.Store(true)
		copyLag.Store(int64(time.Hour))
		time.Sleep(time.Minute)
		expect("while the local copy is older", false)
		copyLag.Store(0)
		time.Sleep(time.Second)
		expect("while safe", true)
		for range 5 {
			m.withdraw()
			expect("right after a withdrawal", false)
			time.Sleep(2 * time.Second)
			expect("soon after a withdrawal", false)
		}
		time.Sleep(time.Minute)
		expect("when safe again", true)
		m.finish(t.Context())
		expect("after the stop", false)
	})
}

func TestOnlyOneCheckWaitsForADiskThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m safeMarker
		m.set.Store(&removal{ask: func() {}, done: make(chan struct{})})
		began := time.Now()
		m.withdraw()
		m.withdraw()
		if took := time.Since(began); took != removalWait {
			t.Errorf("two withdrawals took %v, want %v", took, removalWait)
		}
	})
}

func TestAMarkerCountsOnlyUntilTheMachineRestarts(t *testing.T) {
	bootID, err := os.ReadFile(bootIDFile)
	if err != nil {
		t.Skip(err)
	}
	for content, want := range map[string]bool{string(bootID): true, "another boot\n": false, "": false} {
		path := filepath.Join(t.TempDir(), "safe")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := new(safeMarker).open(path); got != want {
			t.Errorf("%q: got %t, want %t", content, got, want)
		}
		if new(safeMarker).open(path) {
			t.Errorf("%q counts at a second start", content)
		}
	}
}
