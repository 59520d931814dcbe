package node

import (
	"runtime/debug"
	"testing"
)

func TestConnectionsFollowTheMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	cfg := Default()
	for _, c := range []struct{ limit, buckets, want int64 }{
		{cfg.MemoryLimit(), 0, 1152 << 20},
		{cfg.MemoryLimit() + 100<<20, 1 << 30, 228 << 20},
		{200 << 20, 0, 136 << 20},
		{200 << 20, 300 << 20, 16 << 20},
	} {
		debug.SetMemoryLimit(c.limit)
		if got := cfg.memoryForConnections(c.buckets); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
