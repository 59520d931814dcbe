//go:build faultinject

package control

import (
	"os"

	"github.com/weir-io/weir/cluster/internal/core"
)

// protocolOff makes a process replicate no bucket and read no lease for local checks. It is the baseline of
// `make bench NAME=protocol`, and breaks every guarantee.
var protocolOff = os.Getenv("WEIR_PROTOCOL") == "off"

// replicated returns the store as the machines are to see it.
func replicated(s core.Store) core.Store {
	if protocolOff {
		return uncaptured{s}
	}
	return s
}

// An uncaptured is a store that never has changes for a replica.
type uncaptured struct{ core.Store }

func (uncaptured) Capture(int, int, bool) {}
