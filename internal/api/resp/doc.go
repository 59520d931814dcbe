// Package resp answers clients of Redis: CL.THROTTLE as the module redis-cell has it, and
// WEIR.CHECK for policies.
//
// It speaks versions 2 and 3 of Redis' protocol. Commands that arrive together are decided as one
// batch, and answered in their order. Package limiter decides; this package translates.
//
// # Concurrency
//
// A [Server] is safe for concurrent use. Serve blocks until Shutdown, which ends every goroutine of
// the server and waits for it: one for each connection, and one more while its client does not
// read.
//
// # Bounds
//
// A command has at most 1,024 arguments and 64 KiB, a transaction 10,000 commands and 4 MiB. A client
// that does not read its answers is not read either once 1 MiB of them wait, and disconnected
// if it takes none for 30 s.
package resp
