// Package format holds the versions of what weir stores and of the protocol between its nodes.
//
// A release reads every format that an earlier one wrote, and refuses data of a newer one with a
// [NewerError]. docs/internals/formats.md says which release first wrote each version. The package is pure.
package format

import (
	"bytes"
	"fmt"
	"strconv"
)

// The versions that this release writes. One is raised if an earlier release would misread or lose
// something, and not for a field or record that it keeps or may ignore.
const (
	// DataDir is the version of a data directory as a whole, once all nodes of its cluster have spoken NewestProtocol. It
	// is raised with that, and with Log and State, so that an older node stops before it has written anything.
	DataDir = 3
	// PreviousDataDir is the version of a data directory until then. The previous release opens it.
	PreviousDataDir = 2
	// Log is the version of raft's entries, term and vote.
	Log = 2
	// State is the version of raft's snapshots, the last-good bundle and the policies of a cold snapshot.
	State = 1
	// Chunk is the version of a cold snapshot's counts. It is raised with the bucket sections in them too.
	Chunk = 4
	// Counts is the version of the local copy of counts. It is raised with the bucket sections in it too.
	Counts = 2
	// Stats is the version of the statistics of checks in a data directory.
	Stats = 1
	// Alerts is the version of the state of alerts and silences in a data directory.
	Alerts = 1
	// Feeds is the version of the record of feeds' downloads in a data directory.
	Feeds = 1
	// Unsent is the version of the hits in a data directory that no owner has counted.
	Unsent = 2
	// Heartbeat is the version of the last sign of life in a data directory.
	Heartbeat = 1
	// Starts is the version of the times of the latest starts in a data directory.
	Starts = 1
	// StatsGaps is the version of the list of spans of which a data directory lacks statistics.
	StatsGaps = 1
	// Replaced is the version of the list of replaced nodes in a data directory.
	Replaced = 1
	// PolicyDigests is the version of the digests of the policy files at a single node's last start.
	PolicyDigests = 1
	// Awaited is the version of the name of the cluster that a fresh node waits for.
	Awaited = 1
	// Envelope is the version of what a data key has encrypted, whatever that holds.
	Envelope = 1
)

// The oldest versions that a release has written. This release reads them, and writes the ones above.
const (
	OldestChunk  = 3
	OldestCounts = 1
)

// LogKey is the key under which raft's store keeps the version of the log, as a number with a checksum.
const LogKey = "WeirFormat"

// The peer protocols that this release speaks. Two nodes use the newest one that both speak.
const (
	OldestProtocol = 13
	NewestProtocol = 14
)

// OldestRelease is the oldest release whose nodes run beside those of this one.
const OldestRelease = "v0.11.0"

// MergedGrants is the first peer protocol whose nodes keep the grants of both records if a client's id and its digest have one each.
const MergedGrants = 14

// KeptBuckets is the first peer protocol whose nodes read from a stored document which buckets a renamed or moved limit has kept.
const KeptBuckets = 14

// KeptRevisions is the first peer protocol whose nodes keep a change in the history for as long as they keep its text.
const KeptRevisions = 14

// TiedExemptions is the first peer protocol whose nodes compile a document in which two exemptions tie.
const TiedExemptions = 14

// A NewerError is returned for data that a newer release wrote. The data must be left as it is.
type NewerError struct {
	Found, Known uint64 // the version of the data, and the newest that this release reads
}

func (e *NewerError) Error() string {
	return fmt.Sprintf("a newer release of weir wrote it, in format %d, and this one reads formats up to %d: "+
		"it is left as it is; run the newer release, or use a backup from before the upgrade", e.Found, e.Known)
}

// Check returns a [NewerError] if the version that was found is above the known one.
func Check(found, known uint64) error {
	if found > known {
		return &NewerError{Found: found, Known: known}
	}
	return nil
}

// A state of any version begins with a line of statePrefix and the version.
const statePrefix = "weir state "

// CheckState returns a [NewerError] if the first line of an encoded state names a newer version. It does
// not look for damage: a newer version may have another checksum.
func CheckState(state []byte) error {
	line, _, _ := bytes.Cut(state[:min(len(state), 32)], []byte("\n"))
	digits, named := bytes.CutPrefix(line, []byte(statePrefix))
	if version, err := strconv.ParseUint(string(digits), 10, 64); named && err == nil {
		return Check(version, State)
	}
	return nil
}
