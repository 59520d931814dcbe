// Package losscause names the reasons why the ledger may lack hits. docs/billing.md explains them. The package is pure.
package losscause

// A Cause is the reason of a loss. Its number is stored, and is sent between nodes.
type Cause uint8

// The causes.
const (
	// Unknown is the cause of a loss that release v0.5.0 or an earlier one has recorded.
	Unknown Cause = iota
	// Failover means that a replica took over from an owner that had crashed or was cut off.
	Failover
	// Restore means that counts came back from a disk or a backup, which may lack the last hits.
	Restore
	// Crash means that a node ended without saving the hits that it may have admitted without their owners.
	Crash
	// Recovery means that a quorum was recovered, and members were left behind with their hits.
	Recovery
	// Removal means that a member that was out of reach was removed or came back empty, or that one keeps no ledger.
	Removal
	// Memory means that bookings found no room.
	Memory
	// NoCopy means that the counts of a partition are missing, and no copy has brought them back. It is never stored.
	NoCopy
	// Unnamed means that a row has no name, and may be one that a query asks for. It is never stored.
	Unnamed
	// Pending means that a member may still have hits. It is never stored.
	Pending
	// Client means that a client has admitted requests in an outage, and had no room for their reports. It is stored as a flag.
	Client
)

var names = [...]string{
	Unknown: "unknown", Failover: "failover", Restore: "restore", Crash: "crash", Recovery: "recovery", Removal: "removal",
	Memory: "memory", NoCopy: "no-copy", Unnamed: "unnamed", Pending: "pending", Client: "client",
}

// String returns the word that exports show. A cause of a later release is unknown.
func (c Cause) String() string {
	if int(c) >= len(names) {
		return names[Unknown]
	}
	return names[c]
}
