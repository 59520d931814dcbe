// Package slots keeps the buckets of one partition in a [Table], and does the accounting for them: the memory of each
// domain, the rules in use, and the changes that copies have yet to read. It also writes and reads those copies.
//
// # Slots have names, not places
//
// Adding a slot may move the others, and may free those that say nothing. So only [Table.Numbers] returns a
// pointer to a slot, which is valid until the next slot is added or freed.
// [Table.Get] and [Table.All] return copies, and [Table.Change] lends a slot to a function and then does the accounting.
// That function, and the body of a loop over All, must not add or free a slot of the same table. The table panics if
// one does.
//
// # Concurrency and time
//
// The caller holds the table's lock, unless a method says that it takes the lock or needs none. Times are arguments, in
// nanoseconds since the Unix epoch. They are the partition's own, which [Table.Time] returns, unless a method says
// otherwise. The package does not decide limits, and does not know what a slot stands for.
package slots
