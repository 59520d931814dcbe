package gossipkeys

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weir-io/weir/internal/security/keyring"
)

var quiet = slog.New(slog.DiscardHandler)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// members are the files of nodes by their ids.
type members map[string]*File

// start returns nodes n1, n2 ... with one key. Nodes with the same name of a file share it.
func start(t *testing.T, names ...string) (members, keyring.Key) {
	t.Helper()
	all, dir, key := members{}, t.TempDir(), keyring.New()
	for i, name := range names {
		path := filepath.Join(dir, name)
		must(t, os.WriteFile(path, keyring.Text(key), 0o600))
		f, err := Open(path, quiet)
		must(t, err)
		all[fmt.Sprint("n", i+1)] = f
	}
	return all, key
}

func (m members) answer(id string, question []byte) []byte {
	var ids []string
	for id := range m {
		ids = append(ids, id)
	}
	return m[id].Answer(question, id, ids)
}

func (m members) gather(_ context.Context, question []byte) (map[string][]byte, map[string]error) {
	answers := map[string][]byte{}
	for id := range m {
		answers[id] = m.answer(id, question)
	}
	return answers, nil
}

// split returns an error unless every node decrypts what every other encrypts, also after restarts.
func (m members) split() error {
	var rings [][]keyring.Key
	for _, f := range m {
		stored, err := keyring.Read(f.path)
		if err != nil {
			return err
		}
		rings = append(rings, f.Keys(), stored)
	}
	for _, sender := range rings {
		for _, receiver := range rings {
			if !slices.Contains(receiver, sender[0]) {
				return errors.New("a node encrypts with a key that another lacks")
			}
		}
	}
	return nil
}

func TestWatchKeepsTheLastGoodKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path, one, two := filepath.Join(t.TempDir(), "keys"), keyring.New(), keyring.New()
		must(t, os.WriteFile(path, keyring.Text(one), 0o600))
		var said bytes.Buffer
		f, err := Open(path, slog.New(slog.NewTextHandler(&said, nil)))
		must(t, err)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go f.Watch(ctx)
		for i, c := range []struct {
			text []byte
			want []keyring.Key
		}{
			{keyring.Text(two, one), []keyring.Key{two, one}},
			{[]byte("marker!\n"), []keyring.Key{two, one}},
			{nil, []keyring.Key{two, one}},
			{keyring.Text(one), []keyring.Key{one}},
		} {
			must(t, os.WriteFile(path, c.text, 0o600))
			time.Sleep(2 * time.Second)
			synctest.Wait()
			if !slices.Equal(f.Keys(), c.want) {
				t.Errorf("step %d: the %d keys in force are not the %d wanted", i, len(f.Keys()), len(c.want))
			}
		}
		if log := said.String(); strings.Count(log, "last good keys") != 2 || strings.Contains(log, "marker") {
			t.Errorf("want one line for each bad file, without its text; got\n%s", log)
		}
	})
}

func TestRotateRewritesEveryFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, old := start(t, "shared", "shared", "own")
		target := m["n3"].path
		m["n3"].path += ".link"
		must(t, os.Symlink(target, m["n3"].path))
		ids, err := Rotate(t.Context(), m.gather)
		if err != nil || !slices.Equal(ids, []string{"n1", "n2", "n3"}) {
			t.Fatalf("Rotate = %v, %v; want all three", ids, err)
		}
		must(t, m.split())
		for _, path := range []string{m["n1"].path, target} {
			keys, err := keyring.Read(path)
			must(t, err)
			info, err := os.Stat(path)
			must(t, err)
			if len(keys) != 1 || keys[0] == old || info.Mode() != 0o600 {
				t.Errorf("%s has %d keys and mode %v, want one new key and 0600", path, len(keys), info.Mode())
			}
		}
		if left, _ := os.ReadDir(filepath.Dir(target)); len(left) != 3 {
			t.Errorf("the directory has %v, want two files and the link", left)
		}
	})
}

func TestRefusalsChangeNothing(t *testing.T) {
	full := make([]keyring.Key, keyring.MaxKeys)
	for i := range full {
		full[i] = keyring.New()
	}
	for want, spoil := range map[string]func(path string) error{
		"rotate by editing the files": func(path string) error { return os.Chmod(path, 0o400) },
		"is not a key":                func(path string) error { return os.WriteFile(path, []byte("?"), 0o600) },
		"no room for another":         func(path string) error { return os.WriteFile(path, keyring.Text(full...), 0o600) },
		"no such file":                os.Remove,
	} {
		m, old := start(t, "a", "b")
		must(t, spoil(m["n2"].path))
		_, err := Rotate(t.Context(), m.gather)
		stopped, ok := errors.AsType[*Stopped](err)
		if !ok || stopped.step != claim || !strings.Contains(err.Error(), "n2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("Rotate = %v, want a refusal of n2 with %q", err, want)
		}
		if keys, _ := keyring.Read(m["n1"].path); !slices.Equal(keys, []keyring.Key{old}) {
			t.Errorf("%s: the file of n1 has changed", want)
		}
	}
}

func TestNoMemberIsLeftOut(t *testing.T) {
	m, old := start(t, "a", "b")
	for want, table := range map[string][]string{"would leave out": {"n1", "n2"}, "not in its own table": nil} {
		_, err := Rotate(t.Context(), func(_ context.Context, question []byte) (map[string][]byte, map[string]error) {
			return map[string][]byte{"n1": m["n1"].Answer(question, "n1", table)}, nil
		})
		if err == nil || !strings.Contains(err.Error(), want) || !slices.Equal(m["n1"].Keys(), []keyring.Key{old}) {
			t.Errorf("Rotate = %v, want %q and no change", err, want)
		}
	}
}

// Three rotations overlap in virtual time. Their orders are delayed or lost, and answers are lost.
func TestRotationsNeverSplitTheCluster(t *testing.T) {
	t.Parallel()
	ends := map[step]int{} // how many rotations stopped at a step; "" = finished
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			m, _ := start(t, "shared", "shared", "own")
			var mu sync.Mutex                   // guards r and ends, and keeps files still while they are compared
			r := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // a repeatable schedule
			draw := func(n int) int {
				mu.Lock()
				defer mu.Unlock()
				return r.IntN(n)
			}
			gather := func(_ context.Context, question []byte) (map[string][]byte, map[string]error) {
				answers, failed := map[string][]byte{}, map[string]error{}
				for _, id := range []string{"n1", "n2", "n3"} {
					time.Sleep(time.Millisecond << draw(11))
					fate := draw(60) // 0 loses the order, 1 the answer
					mu.Lock()
					if fate != 0 {
						answers[id] = m.answer(id, question)
					}
					if err := m.split(); err != nil {
						t.Errorf("seed %d: %v", seed, err)
					}
					mu.Unlock()
					if fate <= 1 {
						delete(answers, id)
						failed[id] = errors.New("lost")
					}
				}
				return answers, failed
			}
			var wg sync.WaitGroup
			for range 3 {
				wg.Go(func() {
					time.Sleep(time.Duration(draw(5000)) * time.Millisecond)
					_, err := Rotate(t.Context(), gather)
					var at step
					if stopped, ok := errors.AsType[*Stopped](err); ok {
						at = stopped.step
					}
					mu.Lock()
					defer mu.Unlock()
					ends[at]++
				})
			}
			wg.Wait()
			if _, err := Rotate(t.Context(), m.gather); err != nil || m.split() != nil || len(m["n1"].Keys()) != 1 {
				t.Errorf("seed %d: a rotation after them: %v, %v", seed, err, m.split())
			}
		})
	}
	for _, at := range []step{install, use, drop, ""} {
		if ends[at] == 0 {
			t.Errorf("no rotation ended at %q: %v", at, ends)
		}
	}
}
