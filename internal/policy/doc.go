// Package policy finds the limits that apply to a request.
//
// [Compile] turns the documents of all domains (package document) into a [Snapshot]. A
// Snapshot is immutable and safe for concurrent use; its index makes 100,000 policies as
// cheap to match as 100. [Snapshot.Choose] decides the contest of the groups for one
// request and allocates nothing once its [Choice] is warm; [Snapshot.Explain] says why
// each policy won, lost or did not match.
//
// The package does no I/O, reads no clock and starts no goroutine. Package pattern says
// which values fit a condition.
package policy
