// Package localcopy keeps the counts of a node in one file of its data directory, so that they outlast a stop
// of the whole cluster. The file has the partitions that the node owns or replicates. At the next start they go
// to package recovery, which hands them to their owners of that time.
//
// The file begins with every bucket, and each round appends what changed. Once it has doubled, a new file is
// written beside it and takes its place. A record that is cut short or damaged ends the file: the records before
// it are an older copy.
//
// No check waits for the disk. A [Writer] has one goroutine, which Start begins and Close ends. A system call
// cannot be cancelled, so that goroutine is left behind if the disk hangs.
package localcopy
