package node

import (
	"context"
	"math"
	"runtime/debug"
	"time"

	"github.com/weir-io/weir/internal/api/connections"
	"github.com/weir-io/weir/internal/attack/incidents"
	"github.com/weir-io/weir/node/internal/subsystem"
)

// What one connection of a client takes of the memory, in bytes, with TLS, its buffers and its goroutines.
const (
	httpConnectionBytes = 48 << 10
	grpcConnectionBytes = 96 << 10
	respConnectionBytes = 48 << 10
)

// A node needs baseMemory bytes besides its budgets. Connections may take connectionMemory of that, and
// leastConnectionMemory however low GOMEMLIMIT is.
const (
	baseMemory            = 192 << 20
	connectionMemory      = 128 << 20
	leastConnectionMemory = 16 << 20
)

// MemoryLimit returns the limit for Go's runtime, in bytes, within which a node with these settings stays. The program itself
// and what the garbage collector is late to free take another 64 MiB, which no limit of Go's counts.
func (c *Config) MemoryLimit() int64 {
	limit := c.BucketMemory + c.RequestMemory + baseMemory
	if c.Watch {
		limit += c.WatchMemory + incidents.Memory(c.WatchMemory)
	}
	return limit
}

// memoryForConnections returns how many bytes connections may take while buckets take so many: their own share, what the
// buckets leave free, and what GOMEMLIMIT allows beyond the node's settings. A lower GOMEMLIMIT lowers the result.
func (c *Config) memoryForConnections(buckets int64) int64 {
	bytes := connectionMemory + max(c.BucketMemory-buckets, 0)
	if limit := debug.SetMemoryLimit(-1); limit != math.MaxInt64 { // -1 only reads it
		bytes += max(limit-c.MemoryLimit(), 0)
		leftByLimit := limit - buckets - (baseMemory - connectionMemory)
		bytes = min(bytes, max(leftByLimit, leastConnectionMemory))
	}
	return bytes
}

// openConnections makes the pool of the clients' connections, and logs its bounds.
func (n *instance) openConnections() {
	descriptors := connections.Descriptors()
	n.connections = connections.New(connections.Config{
		Descriptors: descriptors, Memory: n.cfg.memoryForConnections(0), MaxAge: connections.MaxAge, Shed: &n.shed, Logger: n.log,
	})
	n.log.Info("connections of clients are bounded; buckets in use lower the bound", "file_descriptors", descriptors,
		"if_all_http", n.connections.Room(httpConnectionBytes), "if_all_grpc", n.connections.Room(grpcConnectionBytes))
}

// followBuckets gives connections the memory that buckets leave free, until ctx ends.
func (n *instance) followBuckets(ctx context.Context) {
	subsystem.Every(ctx, time.Second, func() {
		n.connections.SetMemory(n.cfg.memoryForConnections(n.member.Buckets.Usage().Bytes))
	})
}
