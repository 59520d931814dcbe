// Package errreason has the stable reasons of errors, by which clients decide what to do.
// The reasons never change. The package is pure.
package errreason

// The reasons.
const (
	// Overloaded says that the call took no hits, and that the node needs a pause.
	Overloaded = "overloaded"
	// UpgradePending says that the same call succeeds once all members run a newer release.
	UpgradePending = "upgrade_pending"
	// UnknownField says that the node does not know the JSON field that the error names.
	UnknownField = "unknown_field"
)
