package nodetest

import (
	"testing"

	"github.com/weir-io/weir/internal/test/bubble"
)

// InVirtualTime runs a test inside a bubble of [testing/synctest]. The clock advances only while all goroutines wait, so
// time.Sleep returns as soon as the nodes have done the work of that time, and a busy machine changes no result. The
// clock starts at 12:00 UTC on 13 March 2025.
//
// Nodes that start there have the timeouts of production, and listen on a network in memory. Package client, [Dial] and
// [net/http.DefaultTransport] reach them. No other process does, and neither does a bare net.Dial.
//
// That network serves the whole process, so InVirtualTime panics if t is parallel. Call t.Run outside of it.
func InVirtualTime(t *testing.T, test func(*testing.T)) {
	t.Helper()
	bubble.Run(t, test)
}
