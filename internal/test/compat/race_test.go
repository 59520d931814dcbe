//go:build slow && race

package compat

// With the race detector a few clusters already use all processors.
func init() { sideBySide = 2 }
