// Package migrate brings a data directory of an earlier release to the formats of this one.
//
// Each file says which format it has, and is replaced as a whole by a rename. A process that is killed
// therefore leaves old and new files but no mixed one, and the next start goes on with the old ones.
// Nothing is replaced before the log was read to its end and its successor is on the disk.
//
// Nodes migrate alone and do not know which entries are committed. So every entry keeps its index and
// term, and raft settles the rest as after any total stop.
//
// The caller holds the lock of the directory. The package starts no goroutine.
package migrate
