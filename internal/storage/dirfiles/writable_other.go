//go:build !linux

package dirfiles

// writable returns nil: on this system, only a write that fails shows such a fault.
func writable(string) error { return nil }

// MayWrite finds no fault on this system.
func MayWrite(string) error { return nil }
