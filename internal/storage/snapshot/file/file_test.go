package file_test

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weir-io/weir/internal/storage/snapshot"
	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
	"github.com/weir-io/weir/internal/storage/snapshot/snapshottest"
	"github.com/weir-io/weir/internal/test/process"
	"github.com/weir-io/weir/internal/test/volume"
	"github.com/weir-io/weir/ring"
)

func TestContract(t *testing.T) {
	snapshottest.Contract(t, file.Open(filepath.Join(volume.InMemory(t), "new")))
}

// A directory that cannot be written is an error that names it, and no value appears.
func TestUnwritable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	value := []snapshot.Value{{Group: "a/b", Name: "c", Data: []byte("d")}}
	for _, dir := range []string{path, "/proc/weir"} {
		if err := file.Open(dir).Put(t.Context(), value); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("%s: %v", dir, err)
		}
	}
}

var kills = flag.Int("kills", 20, "how many writers TestKilledWriter kills")

// A process that is killed while it writes leaves no value that is not whole.
func TestKilledWriter(t *testing.T) {
	if dir := os.Getenv("WEIR_TEST_WRITE"); dir != "" {
		write(dir)
		return
	}
	dir := volume.InMemory(t)
	store, chunks := file.Open(dir), 0
	for range *kills {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestKilledWriter$")
		cmd.Env = append(os.Environ(), "WEIR_TEST_WRITE="+dir)
		writer := process.Launch(t, cmd)
		writer.Await(t, "the process to write", func() error {
			if len(names(t, store)) > 0 {
				return nil
			}
			return os.ErrNotExist
		})
		writer.Kill()
		for _, name := range names(t, store) {
			data, err := store.Get(t.Context(), "c/1", name)
			if err != nil {
				t.Fatal(err)
			}
			id, _ := chunk.ParseID(name)
			if _, err := chunk.Expect(data, "c", 1, id); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			chunks++
		}
		if err := os.RemoveAll(filepath.Join(dir, "c")); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("%d chunks read after %d kills", chunks, *kills)
}

func names(t *testing.T, s *file.Store) []string {
	t.Helper()
	all, err := s.List(t.Context(), "c/1")
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// write stores chunks of 64 KiB until the process is killed.
func write(dir string) {
	store, buckets := file.Open(dir), make([]byte, 64<<10)
	for n := uint32(1); ; n++ {
		id := chunk.ID{Since: ring.Epoch(time.Now().UnixNano()), Copy: 1, Number: n}
		value := snapshot.Value{Group: "c/1", Name: id.String(), Data: chunk.Append(nil, &chunk.Chunk{Cluster: "c", Partition: 1, ID: id, Buckets: buckets})}
		if err := store.Put(context.Background(), []snapshot.Value{value}); err != nil {
			panic(err)
		}
	}
}
