package location_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/internal/storage/snapshot/location"
)

func TestOversizedCredentialsAreNotRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secret")
	uses := map[string]func() error{"password": func() error { return new(location.Location).SetPasswordFile(path) }}
	for _, query := range []string{"ca=@", "cert=@&key=@", "master=m&sentinel_password_file=@"} {
		uses[query] = func() error {
			_, err := location.Parse("rediss://127.0.0.1:6379?" + strings.ReplaceAll(query, "@", path))
			return err
		}
	}
	for _, size := range []int64{4<<20 + 1, 64 << 20} {
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, size)); err != nil {
			t.Fatal(err)
		}
		for name, use := range uses {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			err := use()
			runtime.ReadMemStats(&after)
			if spent := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), "4 MiB") || spent > 32<<20 {
				t.Errorf("%s of %d bytes: %v after %d bytes were allocated, want an error with the bound", name, size, err, spent)
			}
		}
	}
}
