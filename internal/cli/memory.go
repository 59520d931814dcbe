package cli

import (
	"fmt"
	"log/slog"
	"math"
	"runtime/debug"

	"github.com/weir-io/weir/internal/base/condition"
	"github.com/weir-io/weir/node"
)

const (
	// beyondHeap is the bytes that a node takes beside [node.Config.MemoryLimit].
	beyondHeap = 64 << 20
	// leastAdvised is the smallest memory setting that is proposed, in bytes.
	leastAdvised = 64 << 20
)

// limitHeap has the garbage collector keep the process within its settings, unless GOMEMLIMIT
// says otherwise. Without a limit the heap may grow to twice of what is in use.
func limitHeap(cfg node.Config, log *slog.Logger) {
	if debug.SetMemoryLimit(-1) != math.MaxInt64 { // -1 only reads it
		return
	}
	limit := cfg.MemoryLimit()
	debug.SetMemoryLimit(limit)
	log.Info("memory limit set; GOMEMLIMIT overrides it", "bytes", limit)
}

// fitMemory lowers bucket_memory and request_memory as far as a node needs to stay within its control group, whose limit is
// available bytes. They keep their ratio, and neither goes below leastAdvised.
func fitMemory(cfg *node.Config, available int64, log *slog.Logger) {
	excess := cfg.MemoryLimit() + beyondHeap - available
	if excess <= 0 {
		return
	}
	both := (cfg.BucketMemory + cfg.RequestMemory) >> 20
	left := both - (excess+1<<20-1)>>20
	cfg.RequestMemory = max((left*(cfg.RequestMemory>>20)/both)<<20, leastAdvised)
	cfg.BucketMemory = max(left<<20-cfg.RequestMemory, leastAdvised)
	log.Info("memory settings lowered to fit the cgroup's limit", "limit", fmt.Sprintf("%dMiB", available>>20),
		"bucket_memory", fmt.Sprintf("%dMiB", cfg.BucketMemory>>20), "request_memory", fmt.Sprintf("%dMiB", cfg.RequestMemory>>20))
}

// compareMemory logs if the settings allow more bytes than the process's control group does.
func compareMemory(cfg node.Config, available int64, log *slog.Logger) {
	needed := cfg.MemoryLimit() + beyondHeap
	if needed <= available {
		return
	}
	advice := fmt.Sprintf("raise the cgroup's limit to %dMiB", (needed+1<<20-1)>>20)
	left := cfg.BucketMemory + cfg.RequestMemory - (needed - available)
	switch {
	case left >= cfg.RequestMemory+leastAdvised:
		advice += fmt.Sprintf(", or set bucket_memory to %dMiB", (left-cfg.RequestMemory)>>20)
	case left >= 2*leastAdvised:
		advice += fmt.Sprintf(", or set bucket_memory and request_memory to %dMiB each", (left/2)>>20)
	}
	log.Warn("the memory settings exceed the cgroup's limit, so the kernel kills this node if they fill",
		"limit", fmt.Sprintf("%dMiB", available>>20), "advice", advice, condition.UntilRestart, condition.Note)
}
