package geo_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/attribute/geo"
)

func TestLargeFilesAreNotRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "large.mmdb")
	for size, want := range map[int64]string{2<<30 - 1: "MaxMind's format", 2 << 30: "2 GiB", 8 << 30: "2 GiB"} {
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := geo.Open([]string{path}, slog.New(slog.DiscardHandler))
		runtime.ReadMemStats(&after)
		if spent := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), want) || spent > 1<<20 {
			t.Errorf("%d bytes: %v after %d bytes, want %q after at most 1 MiB", size, err, spent, want)
		}
	}
}
