//go:build unix

package nodes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// piped returns the name of a pipe that holds a text, as a shell does for <(echo text).
func piped(t *testing.T, text string) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	_, err = w.WriteString(text)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("/dev/fd/%d", r.Fd())
}

// wantKey loads all flags at once.
func wantKey(t *testing.T, want string, all ...*Security) {
	t.Helper()
	var wg sync.WaitGroup
	for _, s := range all {
		wg.Go(func() {
			if err := s.Load(); err != nil {
				t.Error(err)
			} else if s.loaded.key != want {
				t.Errorf("key %q, want %q", s.loaded.key, want)
			}
		})
	}
	wg.Wait()
}

func TestConcurrentCallsShareAKeyFromAPipe(t *testing.T) {
	for i := 0; i < 200 && !t.Failed(); i++ {
		s := &Security{KeyFile: piped(t, "secret")}
		wantKey(t, "secret", s, s, s, s)
	}
}

func TestRegionsShareAKeyFromAPipe(t *testing.T) {
	flags := RegionFlags{AllRegions: true, Regions: filepath.Join(t.TempDir(), "regions.yaml")}
	write(t, flags.Regions, "regions: [{name: eu, addr: a}, {name: us, addr: b, tls: true}, {name: ap, addr: c, key_file: ap.key}]")
	write(t, filepath.Join(filepath.Dir(flags.Regions), "ap.key"), "own")
	all, err := flags.ReadRegions(Flags{Security: Security{KeyFile: piped(t, "secret")}})
	if err != nil {
		t.Fatal(err)
	}
	wantKey(t, "secret", &all[0].Security, &all[1].Security)
	wantKey(t, "own", &all[2].Security)
}
