// Package reallog gives tests a real site's access log, which is not in the repository.
// docs/internals/testing.md says where to get it. The package is safe for concurrent use.
package reallog

import (
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"
)

// variable holds the log's absolute path. It does not begin with WEIR_, since nodes warn of unknown names that do.
const variable = "REAL_ACCESS_LOG"

// Open returns the text of the log, which is compressed if its name ends in .gz. It skips the test if no log is
// named, and fails it if the named one cannot be opened.
func Open(t testing.TB) io.Reader {
	t.Helper()
	path := os.Getenv(variable)
	if path == "" {
		t.Skipf("%s is not set: see \"The real access log\" in docs/internals/testing.md for where to get the file", variable)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatalf("%s must be the absolute path of the log: %v", variable, err)
	}
	t.Cleanup(func() { _ = f.Close() })
	if !strings.HasSuffix(path, ".gz") {
		return f
	}
	text, err := gzip.NewReader(f)
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return text
}
