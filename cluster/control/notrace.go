//go:build !faultinject

package control

import "github.com/weir-io/weir/cluster/internal/lease"

// A tracer does nothing in builds without the tag faultinject.
type tracer struct{}

func (*tracer) clock() int64                    { return 0 }
func (*tracer) note(int64, *Plane, lease.Lease) {}
