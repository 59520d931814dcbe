//go:build !faultinject

package control

import "github.com/weir-io/weir/cluster/internal/core"

// Only builds with the tag faultinject can switch the protocol off.
const protocolOff = false

func replicated(s core.Store) core.Store { return s }
