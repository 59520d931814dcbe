// Package follow keeps the domains of a set of policy files equal to those files.
//
// Each node reads its own files. Once they have stopped changing and differ from the log, it asks the members what
// they have, and proposes the difference as one change if most of those that follow have the same documents. Which
// node leads does not matter. The log stores nothing for this but the change, whose actor names the files.
//
// Stateless nodes vote on each domain separately, so that the policies depend only on the files of the nodes that run.
//
// A [Follower] is safe for concurrent use, and works in the goroutine of [Follower.Run]. It counts time in rounds,
// and reads no clock. A Follower that is not told to follow only warns of files that differ from the log.
package follow
