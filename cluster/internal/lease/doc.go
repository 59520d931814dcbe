// Package lease makes sure that a row has at most one owner that decides.
//
// An owner decides only while its [Holder] has a lease: an answer of the leader to a
// renewal that was sent less than [event.Timings.Lease] ago, by the owner's own clocks.
// The leader's [Book] answers only after a majority of the voters confirmed its term, and
// records the time of each answer. Rows are taken from a node by force only when the Book reports
// the node as lost, that is after every lease of that node must have ended.
//
// Both are machines without I/O: they are handed the time, start no goroutine, and each
// is used by one goroutine at a time.
package lease
