package datadir_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/weir-io/weir/policystore/datadir"
)

func TestOversizedIdentityIsNotRead(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "node.json")
	if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 128<<20)); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := datadir.Open(dir, "a")
	runtime.ReadMemStats(&after)
	if mib := (after.TotalAlloc - before.TotalAlloc) >> 20; err == nil || !strings.Contains(err.Error(), "4 MiB") || mib > 64 {
		t.Errorf("%v after %d MiB, want an error with the bound after at most 64", err, mib)
	}
}
