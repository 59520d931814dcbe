package file_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/weir-io/weir/internal/storage/snapshot/chunk"
	"github.com/weir-io/weir/internal/storage/snapshot/file"
)

func TestOversizedFilesAreNotRead(t *testing.T) {
	dir, id := t.TempDir(), chunk.ID{Since: 1, Copy: 1, Number: 1}.String()
	for _, tt := range []struct {
		name string
		size int64
		want error
	}{
		{id, 4 << 20, nil}, {id, 4<<20 + 1, chunk.ErrDamaged}, {id, 8 << 30, chunk.ErrDamaged},
		{"state", 4<<20 + 1, nil}, {"state", 2 << 30, chunk.ErrDamaged}, {"state", 8 << 30, chunk.ErrDamaged},
	} {
		path := filepath.Join(dir, tt.name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, tt.size)); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		data, err := file.Open(dir).Get(t.Context(), ".", tt.name)
		runtime.ReadMemStats(&after)
		spent := after.TotalAlloc - before.TotalAlloc
		if !errors.Is(err, tt.want) || err == nil && int64(len(data)) != tt.size || spent > 16<<20 {
			t.Errorf("%s of %d bytes: %d read, %d allocated, %v; want %v", tt.name, tt.size, len(data), spent, err, tt.want)
		}
	}
}
