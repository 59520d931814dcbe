// Package errreason has the stable reasons of errors, by which clients decide what to do. It also has the phrases that
// clients of release v0.6.0 and earlier look for instead. Neither may change. The package is pure.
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

// The phrases that released clients read.
const (
	// OverloadedPrefix begins the message of an error with the reason Overloaded.
	OverloadedPrefix = "overloaded: "
	// UpgradeSuffix ends the message of an error with the reason UpgradePending.
	UpgradeSuffix = "finish the upgrade first"
	// UnknownFieldPrefix begins the message of an error with the reason UnknownField.
	UnknownFieldPrefix = "is not a field"
)
