//go:build slow

package slow

// Enabled reports whether the tests are built with the tag slow.
const Enabled = true
