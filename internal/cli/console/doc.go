// Package console is how commands read, print and end: the same tables, numbers, warnings,
// JSON and exit codes everywhere.
//
// Text that comes from outside the program (names, keys, messages of a node, lines of a
// log) is shown as package printable has it, so that no byte of it is obeyed by a terminal.
// The result of a command is the text that it prints to [Streams.Out]; [Run] makes the
// command fail if that could not be written. Everything else goes to [Streams.Err].
//
// A [Streams] may be used by one goroutine at a time.
package console
