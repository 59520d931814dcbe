//go:build !unix

package volume

import "testing"

// InMemory returns an empty directory, which is removed when the test ends. This system has none in memory.
func InMemory(t testing.TB) string { return t.TempDir() }
