//go:build unix

package geo_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/maxmind/mmdbwriter/mmdbtype"

	"github.com/weir-io/weir/internal/attribute/geo"
)

// Opening a pipe without a writer would block the poller, and Close with it.
func TestAPipeIsNotPolled(t *testing.T) {
	path := filepath.Join(t.TempDir(), "country.mmdb")
	write(t, path, map[string]mmdbtype.Map{"192.0.2.0/24": country("DE", "EU")})
	var log strings.Builder
	d, err := geo.Open([]string{path}, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(d.Close(), os.Remove(path), syscall.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	d.Refresh()
	if want := "not a regular file"; !strings.Contains(log.String(), want) {
		t.Errorf("the log is %q, want %q in it", log.String(), want)
	}
}
